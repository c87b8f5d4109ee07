#include "nm/replication/hinted_repair.h"

#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/replication/remote_hints.h"

namespace understudy {
namespace {

constexpr size_t kHintsAtOnce = 256;
constexpr Duration kSoughtFor = std::chrono::seconds(5);  // Half of what the one that asks waits.

Task<std::optional<Reply>> version_from_hints(Catalogue* catalogue, HintPlaces* places, ServerId partner,
                                              wire::FetchItem item) {
  const Version wanted = from_wire(item.to());
  const std::vector<Hint> hints = catalogue->hints(partner, FileId{item.file_id()}, wanted, 1);
  if (hints.empty() || hints.front().version != wanted) co_return std::nullopt;
  auto record = co_await places->record_of(hints.front());
  if (!record || record->version().trimmed()) co_return std::nullopt;
  wire::PartnerFetchReply answer;
  wire::FetchedFile* file = answer.mutable_versions()->add_files();
  file->set_file_id(item.file_id());
  *file->add_versions() = std::move(*record->mutable_version());
  co_return make_reply(answer);
}

Task<std::optional<Reply>> chunk_from_hints(Env& env, Catalogue* catalogue, HintPlaces* places,
                                            ServerId partner, FileId file, Bytes hash) {
  const Instant end = env.clock.now() + kSoughtFor;
  for (Version from;;) {
    const std::vector<Hint> page = catalogue->hints(partner, file, from, kHintsAtOnce);
    for (const Hint& hint : page) {
      if (env.clock.now() >= end) co_return std::nullopt;
      const auto record = co_await places->record_of(hint);
      HintReader* keeper = places->reader(hint.name_node);
      if (!record || keeper == nullptr) continue;
      const auto top = chunks_of(record->version());
      if (!top) continue;
      HintedChunks chunks;
      chunks.add(keeper, hint.sync, *record);
      auto chunk = co_await chunks.find(*top, record->version().list_level(), hash);
      if (chunk) co_return make_reply(wire::PartnerFetchReply(), *std::move(chunk));
    }
    if (page.size() < kHintsAtOnce) co_return std::nullopt;
    from = {page.back().version.epoch, page.back().version.counter + 1};
  }
}

}  // namespace

Task<std::optional<Reply>> fetch_from_hints(Env& env, Catalogue* catalogue, HintPlaces* places,
                                            ServerId partner, wire::PartnerFetchRequest request) {
  if (request.has_chunk()) {
    const FileId file{request.chunk().file_id()};
    co_return co_await chunk_from_hints(env, catalogue, places, partner, file, request.chunk().hash());
  }
  if (request.versions().items_size() != 1 || request.versions().headers_only()) co_return std::nullopt;
  co_return co_await version_from_hints(catalogue, places, partner, request.versions().items(0));
}

}  // namespace understudy
