#include "ss/store/replica_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "ss/store/enclosure.h"
#include "ss/store/repair.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// On a disk that users keep busy each read waits for all of theirs. So behind a slow one several go together,
// and a batch ends before who asked for it gives up.
constexpr Duration kSlowFetch = 20ms;
constexpr int kFetchedAhead = 32;
constexpr Duration kFetchTimeMax = 5s;

// Of versions in one reply, about; a single one may be larger.
constexpr uint64_t kFetchBytesMax = 4 << 20;
// Of one file's new chunks, which all travel before any of its versions counts: the other half may have room
// only while retention takes the older ones.
constexpr uint64_t kPartBytes = 16 << 20;
constexpr size_t kLinksAtOnce = 256;  // Of a file's history, looked up in a row.

// Who asks measures `bytes_max` on its line. In memory a small version takes several times as much, and all
// together no more than kFetchBytesMax.
uint64_t share_of(uint64_t bytes_max, const StoredVersion& version) {
  return std::max<uint64_t>(version.record().ByteSizeLong() + version.inline_content.size(),
                            version.memory_bytes() * bytes_max / kFetchBytesMax);
}

// Of a version whose record is damaged.
StoredVersionRef without_content(const VersionRow& row) {
  auto version = std::make_shared<StoredVersion>();
  version->lsn = row.lsn;
  version->end = row.end;
  *version->local.mutable_version() = what_the_index_knows(row);
  return version;
}

}  // namespace

// A version that is empty here may be whole at the partner, which will let go of it too.
Task<Status> ReplicaSource::fill_for_move(VersionRow* outliving) {
  if (!co_await empty_versions_->is_owed(*outliving)) co_return Status{};
  const Status filled = co_await empty_versions_->fill(*outliving);
  if (!filled && filled.error().code == Code::kNoSpace) co_return filled;
  if (!filled) co_return unreadable_.may_come_from_partner(filled.error()) ? filled : Status{};
  CO_ASSIGN_OR_RETURN(auto whole, core_.index().version(outliving->file, outliving->version));
  if (whole) *outliving = *std::move(whole);
  co_return Status{};
}

// Versions (from, to] of one file, parents first, until `bytes_max` is reached; at least one, so that
// whoever asks again comes to an end.
Task<Result<wire::FetchedFile>> ReplicaSource::fetch_file(wire::FetchItem item, Fetching* fetching) {
  const FileId file{item.file_id()};
  const Version from = from_wire(item.from());
  wire::FetchedFile fetched;
  fetched.set_file_id(item.file_id());
  CO_ASSIGN_OR_RETURN(auto head, core_.index().head(file));
  if (head) *fetched.mutable_head() = to_wire(head->version);
  const Version to = from_wire(item.to());
  auto row = head;
  if (to && (!head || head->version != to)) {
    CO_ASSIGN_OR_RETURN(row, core_.index().version(file, to));
  }
  fetched.set_set_aside(row && row->aside);
  if (!row) {
    fetched.set_outcome(wire::FetchedFile::GONE);
  } else if (item.alone() && fetching->bytes_used > fetching->bytes_max && !fetching->headers_only) {
    fetched.set_outcome(wire::FetchedFile::NOT_YET);
  } else if (item.alone()) {
    CO_RETURN_IF_ERROR(co_await add_fetched(*row, {}, &fetched, fetching));
  } else if (row->version != from) {
    auto outcome = row->aside || fetching->for_repair ? fetch_back(from, *row, &fetched, fetching)
                                                      : fetch_line(from, *row, &fetched, fetching);
    CO_ASSIGN_OR_RETURN(auto ended, co_await outcome);
    // What was found stays good; whoever asks for the rest is told then.
    fetched.set_outcome(
        ended != wire::FetchedFile::OK && fetched.versions_size() > 0 ? wire::FetchedFile::NOT_YET : ended);
  }
  // Retention waits for the other half, but not for a move, which asks for all up to the newest.
  const auto& versions = fetched.versions();
  if (!to && !fetching->headers_only && std::ranges::any_of(versions, is_big))
    pins_.pin_moving(file, from_wire(versions.begin()->version()), from_wire(versions.rbegin()->version()));
  co_return fetched;
}

// In the file's line, where the numbers tell the order: forward from `from`, some at a time, so that each
// page of a long history costs what is in it.
Task<Result<wire::FetchedFile::Outcome>> ReplicaSource::fetch_line(Version from, VersionRow to,
                                                                   wire::FetchedFile* fetched,
                                                                   Fetching* fetching) {
  bool from_has_gone = false;  // By retention, or where the log was damaged.
  if (from) {
    CO_ASSIGN_OR_RETURN(auto base, core_.index().version(to.file, from));
    if ((base && base->aside) || from > to.version) co_return wire::FetchedFile::NOT_A_DESCENDANT;
    if (!base) {
      CO_ASSIGN_OR_RETURN(from_has_gone, core_.index().was_in_line(to.file, from));
    }
    if (!base && !from_has_gone) {
      // It may have been there before the oldest one of which anything is left.
      CO_ASSIGN_OR_RETURN(auto next, core_.index().newer(to.file, from, to.version, 1));
      if (next.empty() || !next[0].parent) co_return wire::FetchedFile::NOT_A_DESCENDANT;
      CO_ASSIGN_OR_RETURN(auto parent, core_.index().version(to.file, next[0].parent));
      co_return parent ? wire::FetchedFile::NOT_A_DESCENDANT : wire::FetchedFile::GONE;
    }
  }
  if (to.parent == from && fetching->bytes_used < fetching->bytes_max) {
    CO_RETURN_IF_ERROR(co_await add_fetched(std::move(to), {}, fetched, fetching));
    co_return wire::FetchedFile::OK;
  }
  uint64_t content_bytes = 0;  // Without what is trimmed: a purged file's tombstone has to come with that.
  for (Version at = from; at != to.version;) {
    CO_ASSIGN_OR_RETURN(auto rows, core_.index().newer(to.file, at, to.version, kLinksAtOnce));
    if (rows.empty()) co_return wire::FetchedFile::GONE;  // Set aside, or trimmed, meanwhile.
    // In a copy the first one names what is left before the gap.
    CO_ASSIGN_OR_RETURN(bool linked, are_linked(from_has_gone && at == from ? rows[0].parent : at, rows));
    if (!linked) {
      if (at != from) co_return wire::FetchedFile::NOT_YET;
      auto back = fetch_back(from, to, fetched, fetching);
      co_return co_await back;
    }
    for (const VersionRow& row : rows) {
      const bool enough = !fetching->headers_only && content_bytes >= kPartBytes;
      if (enough || fetching->bytes_used >= fetching->bytes_max) co_return wire::FetchedFile::NOT_YET;
      std::optional<Version> onto;
      if (row.parent != at) onto = at;
      CO_RETURN_IF_ERROR(co_await add_fetched(row, onto, fetched, fetching));
      at = row.version;
      if (!row.trimmed) content_bytes += row.new_bytes;
      wire::FetchedPart* part = fetched->mutable_part();
      part->set_bytes(part->bytes() + row.new_bytes);
      part->set_lsn(row.originated && at.epoch == to.version.epoch ? number(row.end) : 0);
    }
    auto turn = yield_now(env_);
    co_await turn;
  }
  co_return wire::FetchedFile::OK;
}

// Whether each goes onto the one before it (the first onto `at`), or onto one that retention has taken. It is
// so, unless a record that set some of them aside was lost.
Result<bool> ReplicaSource::are_linked(Version at, const std::vector<VersionRow>& rows) {
  for (const VersionRow& row : rows) {
    if (row.parent != at) {
      ASSIGN_OR_RETURN(auto parent, core_.index().version(row.file, row.parent));
      if (parent || !row.parent) return false;
    }
    at = row.version;
  }
  return true;
}

// From `to` back, link by link: what was set aside stands in no line.
Task<Result<wire::FetchedFile::Outcome>> ReplicaSource::fetch_back(Version from, VersionRow to,
                                                                   wire::FetchedFile* fetched,
                                                                   Fetching* fetching) {
  struct Link {
    VersionRow row;
    std::optional<Version> onto;  // Of one whose parent is gone: what is left before it.
  };
  std::vector<Link> chain;
  bool reached = false;
  std::optional<VersionRow> row = to;
  while (row && row->version != from && !reached) {
    chain.push_back({*row, {}});
    reached = !from && !row->parent;
    if (!row->parent) break;
    if (fetching->for_repair && row->parent == from) {
      // Whether the parent itself is still here does not matter.
      reached = true;
      break;
    }
    CO_ASSIGN_OR_RETURN(auto parent, core_.index().version(to.file, row->parent));
    if (!parent) {
      CO_ASSIGN_OR_RETURN(parent, core_.index().older(to.file, row->version));
      // What a half may lack is never taken from between, so this goes to one that has nothing.
      chain.back().onto = parent ? parent->version : Version{};
      if (from && parent && parent->version < from) parent.reset();
      reached = !from && !parent;
    }
    row = std::move(parent);
    if (chain.size() % kLinksAtOnce != 0) continue;
    auto turn = yield_now(env_);
    co_await turn;
  }
  reached = reached || (row && row->version == from);
  if (!reached) co_return row ? wire::FetchedFile::NOT_A_DESCENDANT : wire::FetchedFile::GONE;
  for (auto link = chain.rbegin(); link != chain.rend(); ++link) {
    if (fetching->bytes_used >= fetching->bytes_max) co_return wire::FetchedFile::NOT_YET;
    CO_RETURN_IF_ERROR(co_await add_fetched(link->row, link->onto, fetched, fetching));
  }
  co_return wire::FetchedFile::OK;
}

// `onto`: in the place of its parent, which is gone.
Task<Status> ReplicaSource::add_fetched(VersionRow row, std::optional<Version> onto,
                                        wire::FetchedFile* fetched, Fetching* fetching) {
  if (fetching->moves && row.trimmed) CO_RETURN_IF_ERROR(co_await fill_for_move(&row));
  Result<StoredVersionRef> loaded;
  if (const auto ahead = fetching->ahead.find(row.lsn); ahead != fetching->ahead.end()) {
    loaded = ahead->second;
  } else {
    auto loading = fetching->for_repair ? contents_.load_here(row.lsn, row.size_bytes)
                                        : contents_.load(row.lsn, row.size_bytes);
    loaded = co_await loading;
  }
  if (!loaded) co_await unreadable_.tell_if_disk_fails(row.lsn, fetching->for_repair, &loaded.error());
  const bool for_copy = !fetching->for_repair && !fetching->headers_only && !fetching->alone;
  if (for_copy && !loaded && loaded.error().code == Code::kCorrupt)
    unreadable_.note(row.file, row.version, {}, loaded.error());
  if (fetching->moves && !unreadable_.empty()) co_await unreadable_.spare_for_partner(row);
  const bool given_up = for_copy && !row.trimmed && unreadable_.is_given_up(row, fetching->moves);
  // One that cannot be read does not hide those around it from a partner that looks for its past.
  const bool is_listed =
      fetching->for_repair && fetching->headers_only && !loaded && loaded.error().code == Code::kCorrupt;
  if ((given_up || is_listed) && !loaded) {
    loaded = without_content(row);
    row.trimmed = true;
  }
  CO_ASSIGN_OR_RETURN(StoredVersionRef version, std::move(loaded));
  row.trimmed = row.trimmed || given_up;
  const bool header = row.trimmed || fetching->headers_only;
  const uint64_t listed = row.trimmed ? 0 : static_cast<uint64_t>(version->record().chunks_size());
  fetching->bytes_used += header ? 1024 + 48 * listed : share_of(fetching->bytes_max, *version);
  if (auto& chunks = fetching->enclosing; chunks && !header && !version->is_inline()) {
    chunks->bytes += row.new_bytes;
    chunks->few_bytes += few_bytes_for(version->record(), fetching->moves);
    if (chunks->bytes <= chunks->few_bytes)
      fetching->bytes_used += chunks->bytes - std::exchange(chunks->counted_bytes, chunks->bytes);
  }
  auto* record = fetched->add_versions();
  *record = fetching->headers_only ? version->record() : version->to_wire();
  if (row.trimmed) {
    strip_content(*record);
    *record = wire::VersionRecord(*record);  // What was cleared has kept its memory.
    record->set_given_up(given_up);
    record->set_edit_record(version->record().edit_record());  // An open sentence is found again by it.
  }
  if (is_lost(record->name())) record->clear_name();
  if (onto) {
    *record->mutable_parent() = to_wire(*onto);
    record->set_parent_trimmed(true);
  }
  co_return Status{};
}

// What goes wrong is met again by who needs it.
Task<void> ReplicaSource::load_ahead(FileId file, Fetching* fetching) {
  const auto head = core_.head_of(file);
  if (!head || !head->version || head->loaded) co_return;
  if (auto loaded = co_await contents_.load_here(head->lsn, head->size_bytes))
    fetching->ahead[head->lsn] = *std::move(loaded);
}

Task<Result<wire::FetchReply>> ReplicaSource::fetch(wire::FetchRequest request) {
  wire::FetchReply reply;
  Fetching fetching{.for_repair = request.for_repair(), .headers_only = request.headers_only()};
  fetching.bytes_max = std::min(request.bytes_max() ? request.bytes_max() : kFetchBytesMax, kFetchBytesMax);
  const bool for_copy = !request.for_repair() && !request.headers_only();
  const Instant began = env_.clock.now();
  for (int i = 0, loaded_upto = 0; i < request.items_size(); ++i) {
    const auto& item = request.items(i);
    const Instant before = env_.clock.now();
    if (for_copy && before >= began + kFetchTimeMax) fetching.bytes_max = 0;
    fetching.alone = item.alone() && !item.for_copy();
    fetching.moves = for_copy && (item.for_copy() || !from_wire(item.to()));
    fetching.enclosing = item.enclose() ? std::optional(Enclosing{}) : std::nullopt;
    auto file = co_await fetch_file(item, &fetching);
    const Instant now = env_.clock.now();
    const bool goes_on = now < began + kFetchTimeMax && fetching.bytes_used < fetching.bytes_max;
    if (for_copy && !item.alone() && goes_on && i + 1 >= loaded_upto && now >= before + kSlowFetch) {
      fetching.ahead.clear();
      loaded_upto = std::min(i + 1 + kFetchedAhead, request.items_size());
      TaskGroup ahead(env_.executor);
      for (int next = i + 1; next < loaded_upto; ++next)
        ahead.spawn(load_ahead(FileId{request.items(next).file_id()}, &fetching));
      co_await ahead.join();
    }
    const bool one_of_many = !file && file.error().code == Code::kCorrupt && request.items_size() > 1;
    if (one_of_many) {
      // It holds up no other file.
      file = wire::FetchedFile();
      file->set_file_id(item.file_id());
      file->set_outcome(wire::FetchedFile::NOT_YET);
    }
    CO_ASSIGN_OR_RETURN(*reply.add_files(), std::move(file));
  }
  co_return reply;
}

Task<Result<Bytes>> ReplicaSource::fetch_chunk(wire::FetchChunkRequest request) {
  const FileId file{request.file_id()};
  ChunkHash hash;
  if (!parse_chunk_hash(request.hash(), hash)) co_return fail(Code::kInvalid, "no chunk hash");
  const Version version = from_wire(request.version());
  pins_.renew_moving(file, version);
  CO_ASSIGN_OR_RETURN(auto place, contents_.place_of(file, hash));
  if (!place && !request.for_repair()) {
    // Lost where the log was damaged. Another pair may be asking, while the other half has it.
    CO_ASSIGN_OR_RETURN(const auto row, core_.index().version(file, version));
    if (row && !row->trimmed) {
      auto brought = co_await contents_.read_chunk(file, ChunkRefInfo{hash, 0});
      if (brought) co_return brought;
    }
  }
  if (!place) {
    const Error lacks{Code::kNotFound, fmt::format("{}: no chunk {}", name_of(file), hash.to_hex())};
    if (!request.for_repair()) unreadable_.note(file, version, hash, lacks);
    co_return std::unexpected(lacks);
  }
  const ChunkRefInfo ref{hash, place->size};
  // Whoever asks has it from then on.
  auto reading = request.for_repair() ? contents_.read_chunk_here(file, ref, Through::kForCopy)
                                      : contents_.read_chunk(file, ref, Through::kForCopy);
  auto bytes = co_await reading;
  if (!bytes) co_await unreadable_.tell_if_disk_fails(place->lsn, request.for_repair(), &bytes.error());
  if (request.for_repair()) co_return bytes;
  if (!bytes && bytes.error().code == Code::kCorrupt) unreadable_.note(file, version, hash, bytes.error());
  if (bytes) unreadable_.chunk_was_read(file, hash);
  co_return bytes;
}

}  // namespace understudy
