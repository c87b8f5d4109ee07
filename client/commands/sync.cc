// SYNC: two trees made the same, whichever way.
#include "client/commands/last_copies.h"
#include "client/files/quick_check.h"
#include "common/env/aside.h"

namespace understudy::client {
namespace {

// Compares what it is given with a local file, and takes no more behind the first difference. The file is
// opened when the first answer is here: far more are asked for than may be open.
class ComparingSink : public Sink {
 public:
  ComparingSink(Tree* tree, std::string local)
      : tree_(tree), local_(std::move(local)), key_(tree->hash_key()) {}
  Task<Result<FileSource*>> source() {
    if (!turn_) {
      co_await tree_->open_files.acquire(1);
      turn_.emplace(&tree_->open_files);
      source_ = FileSource::open(tree_->shell->env, local_);
    }
    if (!source_) co_return std::unexpected(source_.error());
    co_return source_->get();
  }
  bool takes_hashes() const override { return true; }
  Task<Status> write_hashed(HashedRange range) override {
    CO_ASSIGN_OR_RETURN(Bytes here, co_await next(range.size));
    co_return compared(co_await hash_aside(tree_->shell->env, std::move(here)) == range.hash);
  }
  std::optional<HashKey> hash_key() const override { return key_; }
  Task<Status> write_keyed(KeyedRange range) override {
    if (!key_) co_return std::unexpected(garbled());
    CO_ASSIGN_OR_RETURN(const Bytes here, co_await next(range.size));
    co_return compared(here.size() == range.size && key_->hash(here) == range.hash);
  }
  Task<Status> write(Bytes bytes) override {
    CO_ASSIGN_OR_RETURN(const Bytes here, co_await next(static_cast<uint32_t>(bytes.size())));
    co_return compared(here == bytes);
  }
  Task<Status> write_zeros(uint64_t size) override {
    CO_ASSIGN_OR_RETURN(const auto* from, co_await source());
    for (const uint64_t end = at_ + size; at_ < end;) {
      at_ += std::min(from->hole_at(at_), end - at_);
      if (at_ < end)
        CO_RETURN_IF_ERROR(co_await Sink::write_zeros(std::min<uint64_t>(end - at_, kChunkSizeMax)));
    }
    co_return Status{};
  }
  Status restart() override {
    at_ = 0;
    return {};
  }
  bool differs() const { return differs_; }

 private:
  Task<Result<Bytes>> next(uint32_t size) {
    CO_ASSIGN_OR_RETURN(auto* from, co_await source());
    co_return co_await from->read(std::exchange(at_, at_ + size), size);
  }
  Status compared(bool same) {
    differs_ = !same;
    return same ? Status{} : fail(Code::kConflict, "the contents differ");
  }

  Tree* tree_;
  std::string local_;
  const std::optional<HashKey> key_;
  std::optional<SemaphoreTurn> turn_;
  Result<std::unique_ptr<FileSource>> source_;
  uint64_t at_ = 0;
  bool differs_ = false;
};

}  // namespace

Task<Result<ReadAnswer>> download_listed(Shell* shell, std::string path, ListedFile listed, Sink* sink) {
  Session& session = shell->session;
  const auto expected = session.expect_at(path, listed.pair);
  auto reading = session.download(path, {.listed_bytes = listed.size_bytes}, sink);
  auto read = co_await reading;
  if (!read || read->linearizable || read->file != listed.file || read->version >= listed.version)
    co_return read;
  auto looking = session.look_up(path, true);
  const auto location = co_await looking;
  if (location && location->epoch() != 0 && session.options().read_from == ReadFrom::kPrimary) {
    // The listed one may have gone with its server by now: then whatever is the newest.
    for (const Version version : {listed.version, Version{}}) {
      // It may be a checkpoint of the content before the missing one, and a read of it would not say so.
      if (version && location->has_lacked() && from_wire(location->lacked()) < version) continue;
      CO_RETURN_IF_ERROR(sink->restart());
      auto again = session.download(path, {.version = version, .file = listed.file}, sink);
      read = co_await again;
      if (read && version) co_return read;
      if (!read && read.error().code != Code::kNotFound) break;
    }
  }
  if (read && read->version < listed.version) {
    shell->out.urgent_note("note: " + printable_whole(path) + ": " + read->server +
                           " answered with version " + read->version.to_string() +
                           ", which may not be the newest");
  }
  co_return read;
}

Task<Result<bool>> same_content(Tree* tree, std::string local, std::string path, ListedFile listed,
                                uint32_t mode_bits) {
  ComparingSink sink(tree, std::move(local));
  auto reading = download_listed(tree->shell, path, listed, &sink);
  auto read = co_await reading;
  if (sink.differs()) co_return false;
  if (!read) co_return std::unexpected(std::move(read).error());
  CO_ASSIGN_OR_RETURN(const auto* source, co_await sink.source());
  const auto& mode = read->attributes.mode;
  if (mode && ((*mode ^ source->info().mode) & mode_bits) != 0) co_return false;
  if (read->size_bytes != source->info().size_bytes) co_return false;
  if (read->file == listed.file && lacks_listed(*read, listed.version)) {
    ++tree->outdated;
    if (!read->newer_away) read->newer_away = listed.version;
    tree->shell->out.urgent_note("note: " + printable_whole(path) + ": " + missing_words(*read) +
                                 "; the local file equals version " + read->version.to_string());
  }
  co_return true;
}

Task<Result<bool>> same_on_server(Shell* shell, FileInfo here, DiskTraits traits, std::string path,
                                  uint32_t mode_bits, Version listed) {
  auto asking = shell->session.stat(path, false);
  auto stat = co_await asking;
  if (!stat && stat.error().code == Code::kNotFound) co_return false;
  if (!stat) co_return std::unexpected(std::move(stat).error());
  TreeEntry there{
      .kind = FileInfo::Kind::kFile, .size_bytes = stat->size_bytes(), .attributes = attributes_of(*stat)};
  if (there.attributes.mode) *there.attributes.mode &= mode_bits;
  here.mode &= mode_bits;
  if (difference(entry_of(traits.completed(here, there.attributes)), there) != Difference::kNone)
    co_return false;
  if (from_wire(stat->version()) >= listed) co_return true;
  // The listed version is a checkpoint, or it is missing. Only a read tells which.
  auto reading = shell->session.read(std::move(path), {});
  const auto read = co_await reading;
  co_return read && !read->lost && !lacks_listed(*read, listed) &&
      read->version == from_wire(stat->version());
}

Task<Status> run_sync(Shell* shell, Command command) {
  const bool back = command.has("--back");
  const std::string local = command.arguments[back ? 1 : 0];
  if (local == "-") co_return fail(Code::kInvalid, "SYNC compares folders; - is none");
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[back ? 0 : 1]));
  const SyncOptions options{.replace = true,
                            .remove = command.has("--delete"),
                            .dry_run = command.has("--dry-run"),
                            .checksum = command.has("--checksum"),
                            .renames = command.has("--renames")};
  if (options.renames && !options.remove)
    co_return fail(Code::kInvalid, "--renames takes old names away, so it needs --delete");
  auto running = back ? sync_back(shell, path, local, options) : put_tree(shell, local, path, options);
  co_return co_await running;
}

}  // namespace understudy::client
