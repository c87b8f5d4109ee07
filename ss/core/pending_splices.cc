#include "ss/core/pending_splices.h"

#include <algorithm>

namespace understudy {

PendingSplices::Ticket PendingSplices::appended(FileId file, WriteId writer, Version version,
                                                const Splice& splice) {
  const Ticket ticket{++tickets_};
  files_[file].push_back({ticket, writer, version, splice});
  return ticket;
}

std::optional<SentencePlace> PendingSplices::place_in(FileId file, Version newest, WriteId writer,
                                                      SentencePlace locked) {
  const auto at = files_.find(file);
  if (at == files_.end()) return locked;
  std::erase_if(at->second, [newest](const Commit& commit) { return commit.version > newest; });
  for (const Commit& commit : at->second) {
    if (commit.writer == writer) return std::nullopt;
    (void)follow(locked, commit.splice);  // As SentenceLocks::on_commit() will.
  }
  if (at->second.empty()) files_.erase(at);
  return locked;
}

std::vector<PendingSplices::Commit> PendingSplices::durable(FileId file, Ticket ticket) {
  const auto at = files_.find(file);
  if (at == files_.end()) return {};
  auto& commits = at->second;
  const auto own = std::ranges::find(commits, ticket, &Commit::ticket);
  if (own == commits.end()) return {};
  std::vector<Commit> done(commits.begin(), own + 1);
  commits.erase(commits.begin(), own + 1);
  if (commits.empty()) files_.erase(at);
  return done;
}

void PendingSplices::refused(FileId file, Ticket ticket) {
  const auto at = files_.find(file);
  if (at == files_.end()) return;
  std::erase_if(at->second, [ticket](const Commit& commit) { return commit.ticket == ticket; });
  if (at->second.empty()) files_.erase(at);
}

}  // namespace understudy
