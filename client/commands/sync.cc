// SYNC: two trees made the same, whichever way.
#include "client/commands/tree.h"
#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

// Compares what it is given with a local file, and takes no more behind the first difference.
class ComparingSink : public Sink {
 public:
  explicit ComparingSink(Source* local) : local_(local) {}
  Task<Status> write(Bytes bytes) override {
    auto reading = local_->read(at_, static_cast<uint32_t>(bytes.size()));
    CO_ASSIGN_OR_RETURN(Bytes here, co_await reading);
    at_ += bytes.size();
    differs_ = here != bytes;
    if (differs_) co_return fail(Code::kConflict, "the contents differ");
    co_return Status{};
  }
  Status restart() override {
    at_ = 0;
    return {};
  }
  bool differs() const { return differs_; }

 private:
  Source* local_;
  uint64_t at_ = 0;
  bool differs_ = false;
};

}  // namespace

Task<Result<ReadAnswer>> download_listed(Shell* shell, std::string path, Version listed, Sink* sink) {
  Session& session = shell->session;
  auto reading = session.download(path, {}, sink);
  auto read = co_await reading;
  if (!read || read->linearizable || read->version >= listed) co_return read;
  auto looking = session.look_up(path, true);
  const auto location = co_await looking;
  if (location && location->epoch() != 0 && session.options().read_from == ReadFrom::kPrimary) {
    // The listed one may have gone with its server by now: then whatever is the newest.
    for (const Version version : {listed, Version{}}) {
      CO_RETURN_IF_ERROR(sink->restart());
      auto again = session.download(path, {.version = version}, sink);
      read = co_await again;
      if (read && version) co_return read;
      if (!read && read.error().code != Code::kNotFound) break;
    }
  }
  if (read && read->version < listed) {
    shell->out.note("note: " + printable_whole(path) + ": " + read->server + " answered with version " +
                    read->version.to_string() + ", which may not be the newest");
  }
  co_return read;
}

Task<Result<bool>> same_content(Shell* shell, std::string local, std::string path, Version listed,
                                uint32_t mode_bits) {
  CO_ASSIGN_OR_RETURN(auto source, FileSource::open(shell->env, local));
  ComparingSink sink(source.get());
  auto reading = download_listed(shell, path, listed, &sink);
  auto read = co_await reading;
  if (sink.differs()) co_return false;
  if (!read) co_return std::unexpected(std::move(read).error());
  const auto& mode = read->attributes.mode;
  if (mode && ((*mode ^ source->info().mode) & mode_bits) != 0) co_return false;
  co_return read->size_bytes == source->info().size_bytes;
}

Task<Result<bool>> same_on_server(Shell* shell, FileInfo here, std::string path, uint32_t mode_bits) {
  auto asking = shell->session.stat(std::move(path), false);
  auto stat = co_await asking;
  if (!stat && stat.error().code == Code::kNotFound) co_return false;
  if (!stat) co_return std::unexpected(std::move(stat).error());
  TreeEntry there{
      .kind = FileInfo::Kind::kFile, .size_bytes = stat->size_bytes(), .attributes = attributes_of(*stat)};
  if (there.attributes.mode) *there.attributes.mode &= mode_bits;
  here.mode &= mode_bits;
  co_return difference(entry_of(here), there) == Difference::kNone;
}

Task<Status> run_sync(Shell* shell, Command command) {
  const bool back = command.has("--back");
  const std::string local = command.arguments[back ? 1 : 0];
  if (local == "-") co_return fail(Code::kInvalid, "SYNC compares folders; - is none");
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[back ? 0 : 1]));
  const SyncOptions options{.replace = true,
                            .remove = command.has("--delete"),
                            .dry_run = command.has("--dry-run"),
                            .checksum = command.has("--checksum")};
  auto running = back ? sync_back(shell, path, local, options) : put_tree(shell, local, path, options);
  co_return co_await running;
}

}  // namespace understudy::client
