#include "nm/rebuild/rebuild.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/wire/call.h"
#include "nm/access/authority.h"
#include "nm/core/name_node_member.h"
#include "nm/raft/member_file.h"
#include "nm/raft/raft_node.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kPage = 1000;
constexpr char kNewCatalogue[] = "catalogue.new";
constexpr char kScratch[] = "rebuild.db";
constexpr int64_t kHeartbeatMs = 1000;
constexpr auto kLookAgain = std::chrono::milliseconds(100);
constexpr auto kTokenLifetime = std::chrono::hours(24);

}  // namespace

class Rebuild::Session : public PeerHandler {
 public:
  explicit Session(Rebuild* rebuild) : rebuild_(rebuild) {}

  Task<Result<Reply>> handle(Peer*, uint16_t type, Bytes message, Bytes) override {
    switch (type) {
      case wire::HELLO: {
        CO_ASSIGN_OR_RETURN(auto hello, parse_message<wire::HelloRequest>(message));
        if (hello.has_name_node()) CO_RETURN_IF_ERROR(give_way());
        wire::HelloReply reply;
        reply.set_protocol_version(1);
        reply.set_cluster_id(rebuild_->catalogue_->cluster_id());
        reply.set_name("nm" + std::to_string(rebuild_->options_.id));
        co_return make_reply(reply);
      }
      case wire::REGISTER: {
        CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::RegisterRequest>(message));
        if (!peer->identity().may_be(PeerIdentity::Role::kStorageServer, request.server())) {
          co_return fail(Code::kDenied, printable(request.server()) + ": its certificate does not say so; let it join with --join-token");
        }
        co_return rebuild_->register_server(this, request);
      }
      case wire::ENROLL: {
        CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::EnrollRequest>(message));
        co_return rebuild_->enroll(request);
      }
      // Nobody serves before the name node itself says who.
      case wire::HEARTBEAT: co_return make_reply(wire::HeartbeatReply());
      default:
        co_return fail(Code::kUnavailable,
                       (rebuild_->options_.onto ? "the name node's folder is a copy, and gets from the storage servers what it lacks; waiting for "
                                                : "the name node's catalogue is being rebuilt from its storage servers; waiting for ") +
                           rebuild_->waiting_for());
    }
  }

  std::shared_ptr<Peer> peer;

 private:
  // Another name node looks for a member here: its group goes on, and this one would found a second one beside it. A folder
  // that says which member it is has left that group, by --alone or by found_group().
  Status give_way() {
    if (!peer->identity().may_be(PeerIdentity::Role::kNameNode)) return {};
    if (rebuild_->env_.disk.info(rebuild_->options_.folder + "/" + kMemberFile)) return {};
    rebuild_->failure_ = fail(Code::kConflict, "another name node is there, and has the names: start this one with an empty --data and --join, "
                                               "or, if no majority is left, that one with --alone");
    rebuild_->changed_.notify_all();
    return rebuild_->failure_;
  }

  Rebuild* rebuild_;
};

Rebuild::Rebuild(Env& env, RebuildOptions options)
    : env_(env), options_(std::move(options)), changed_(env.executor), crowd_(env, 8000), tasks_(env.executor) {}

Rebuild::~Rebuild() { tasks_.cancel(); }

std::string Rebuild::waiting_for() const {
  std::string names;
  for (const auto& name : options_.servers) {
    if (!listed_.contains(name)) names += (names.empty() ? "" : ", ") + name;
  }
  if (names.empty() && !being_listed_.empty()) return *being_listed_.begin();
  return names.empty() ? "the disk" : names;
}

Status remove_raft_log(Env& env, const std::string& folder, bool vote_too) {
  const std::string raft = folder + "/raft";
  std::vector<std::string> paths;
  if (auto segments = env.disk.list(raft + "/log")) {
    for (const auto& name : *segments) paths.push_back(raft + "/log/" + name);
  }
  for (const char* name : {"/log", "/snapshot", "/snapshot.new"}) paths.push_back(raft + name);
  if (vote_too) paths.insert(paths.end(), {raft + "/term", raft + "/term.new", raft});
  for (const auto& path : paths) {
    auto removed = env.disk.remove(path);
    if (!removed && removed.error().code != Code::kNotFound) return removed;
  }
  return env.disk.sync_folder(folder);
}

// What an earlier rebuilding left that did not come to its end.
Task<Status> Rebuild::clear_folder() {
  remove_scratch();
  if (options_.onto) co_return Status{};
  for (const char* part : {"", "-wal", "-shm", "-journal"}) (void)env_.disk.remove(options_.folder + "/" + kNewCatalogue + part);
  co_return remove_raft_log(env_, options_.folder);
}

void Rebuild::remove_scratch() {
  for (const char* part : {"", "-wal", "-shm", "-journal"}) (void)env_.disk.remove(options_.folder + "/" + kScratch + part);
}

void Rebuild::stop() {
  if (failure_) failure_ = fail(Code::kUnavailable, "stopped");
  changed_.notify_all();
}

bool Rebuild::complete() const {
  const bool all = std::ranges::all_of(options_.servers, [this](auto& name) { return listed_.contains(name); });
  if (!options_.onto) return all;
  return !listed_.empty() && being_listed_.empty() && (all || env_.clock.now() >= progress_at_ + options_.patience);
}

Task<void> Rebuild::look_again() {
  while (true) {
    auto pause = sleep_for(env_, kLookAgain);
    co_await pause;
    changed_.notify_all();
  }
}

Task<Status> Rebuild::run() {
  CO_RETURN_IF_ERROR(co_await clear_folder());
  const std::string scratch = options_.folder + "/" + kScratch;
  if (options_.onto) {
    CO_ASSIGN_OR_RETURN(catalogue_, CatalogueRebuild::begin_onto(env_, options_.folder + "/catalogue.db", scratch));
    for (std::string& name : catalogue_->known_servers()) {
      if (std::ranges::find(options_.servers, name) == options_.servers.end()) options_.servers.push_back(std::move(name));
    }
  } else {
    CO_ASSIGN_OR_RETURN(catalogue_, CatalogueRebuild::begin(env_, options_.folder + "/" + kNewCatalogue, scratch));
  }
  for (const auto& name : options_.without) CO_RETURN_IF_ERROR(catalogue_->add_absent(name));
  CO_ASSIGN_OR_RETURN(listener_, env_.net.listen(options_.listen));
  address_ = listener_->local();
  if (options_.authority && !options_.onto) CO_RETURN_IF_ERROR(co_await hand_out_token());
  log_info((options_.onto ? "this folder is a copy; taking over what it lacks, at " : "rebuilding the catalogue at ") + address_ +
           "; waiting for " + waiting_for());
  if (options_.listening) options_.listening(address_);
  progress_at_ = env_.clock.now();
  tasks_.spawn(accept());
  if (options_.onto) tasks_.spawn(look_again());
  while (failure_ && !complete()) {
    // The servers' certificates may be of an authority that is newer than the copy.
    const bool nobody_comes = listed_.empty() && being_listed_.empty() && env_.clock.now() >= progress_at_ + options_.patience;
    if (options_.authority && !token_ && nobody_comes) {
      CO_RETURN_IF_ERROR(co_await hand_out_token());
      log_info("no storage server comes; if their authority is newer than this copy, let them join with " + options_.folder + kJoinTokenFile);
    }
    auto changed = changed_.wait();
    co_await changed;
  }
  CO_RETURN_IF_ERROR(failure_);
  finishing_ = true;
  CO_RETURN_IF_ERROR(co_await found_group());
  if (options_.onto) CO_RETURN_IF_ERROR(catalogue_->keep_only(listed_));
  CO_ASSIGN_OR_RETURN(auto summary, co_await catalogue_->finish(env_.clock.wall().time_since_epoch().count()));
  if (!options_.onto) {
    // The log's beginning first: the catalogue's name makes the folder a name node's.
    RaftNodeOptions raft;
    raft.folder = options_.folder + "/raft";
    raft.id = options_.id;
    raft.database_id = summary.database_id;
    CO_RETURN_IF_ERROR(co_await RaftNode::begin_behind(env_, raft, {.index = summary.index}));
  }
  catalogue_.reset();  // Closes the databases.
  listener_->close();
  tasks_.cancel();
  remove_scratch();
  if (!options_.onto) CO_RETURN_IF_ERROR(put_in_place());
  log_info((options_.onto ? "" : "the catalogue is rebuilt: ") + summary.to_string());
  co_return Status{};
}

// Name nodes that were thought lost may return, and are not to go on beside this one. It comes before the catalogue is
// finished, because a start after that does not come here again.
Task<Status> Rebuild::found_group() {
  if (env_.disk.info(options_.folder + "/" + kMemberFile)) co_return Status{};
  co_return co_await write_member_file(env_, options_.folder, {.group = restored_group(env_.clock.wall())});
}

Status Rebuild::put_in_place() {
  const std::string path = options_.folder + "/" + kNewCatalogue;
  for (const char* part : {"-wal", "-shm"}) (void)env_.disk.remove(path + part);
  RETURN_IF_ERROR(env_.disk.rename(path, options_.folder + "/catalogue.db"));
  return env_.disk.sync_folder(options_.folder);
}

Task<void> Rebuild::accept() {
  while (true) {
    auto accepted = listener_->accept();
    auto connection = co_await accepted;
    if (!connection) {
      auto pause = sleep_for(env_, std::chrono::milliseconds(100));
      co_await pause;
      continue;
    }
    if (!crowd_.complete()) tasks_.spawn(serve(*std::move(connection)));
  }
}

Task<void> Rebuild::serve(std::unique_ptr<Connection> connection) {
  Session session(this);
  session.peer = std::make_shared<Peer>(env_, std::move(connection), &session, PeerOptions{.crowd = &crowd_});
  std::shared_ptr<Peer> peer = session.peer;
  co_await peer->run();
  session.peer.reset();
  co_await peer->join_handlers();
}

// With the catalogue went the tokens that it knew; the authority may be new too.
Task<Status> Rebuild::hand_out_token() {
  token_ = make_join_token(options_.authority->fingerprint(), env_.clock.wall() + kTokenLifetime);
  co_return co_await replace_small_file(env_, options_.folder + kJoinTokenFile, join_token_text(*token_) + "\n", kSecretFileMode);
}

Result<Reply> Rebuild::enroll(const wire::EnrollRequest& request) const {
  if (options_.onto && !token_) return fail(Code::kUnavailable, "the name node's folder is a copy, and gets from the storage servers what it lacks");
  if (!token_ || request.token_id() != token_->id || !same_secret(request.token_secret(), token_->secret)) {
    return fail(Code::kUnauthenticated, "a storage server joins a rebuilding with the join token that it wrote: --join-token");
  }
  ASSIGN_OR_RETURN(auto issued, options_.authority->issue(request.request(), PeerIdentity::Role::kStorageServer, request.server()));
  wire::EnrollReply reply;
  for (Bytes& certificate : issued.certificates) reply.add_certificates(std::move(certificate));
  for (Bytes& certificate : options_.authority->believed()) reply.add_authorities(std::move(certificate));
  reply.set_trust_generation(options_.authority->generation());
  return make_reply(reply);
}

Result<Reply> Rebuild::register_server(Session* session, const wire::RegisterRequest& request) {
  const std::string& name = request.server();
  if (options_.onto && request.cluster_id().empty()) {
    return fail(Code::kUnavailable, printable(name) + ": its data folder is empty; it can join when the name node has its names again");
  }
  if (!options_.onto && std::ranges::find(options_.servers, name) == options_.servers.end()) {
    return fail(Code::kUnavailable, "the catalogue is being rebuilt, and " + printable(name) +
                                        " is not named in --rebuild-from-servers: name it there, or wait");
  }
  if (finishing_) return fail(Code::kUnavailable, "the name node is about to start; try again");
  if (listed_.contains(name)) {
    ASSIGN_OR_RETURN(const bool changed, catalogue_->forget_if_changed(request));
    if (changed) listed_.erase(name);
  }
  RETURN_IF_ERROR(catalogue_->add_server(request, session->peer->identity().key));
  progress_at_ = env_.clock.now();
  wire::RegisterReply reply;
  reply.set_cluster_id(request.cluster_id());
  reply.set_announced_lsn(request.log_end_lsn());
  reply.set_heartbeat_interval_ms(kHeartbeatMs);
  reply.set_retain_deleted_ms(-1);  // Everything is kept, until the name node itself says for how long.
  if (session->peer && !listed_.contains(name) && being_listed_.insert(name).second) {
    tasks_.spawn(list(session->peer, name));
  }
  return make_reply(reply);
}

Task<void> Rebuild::list(std::shared_ptr<Peer> peer, std::string server) {
  struct Ended {
    std::set<std::string>* under_way;
    std::string server;
    ~Ended() { under_way->erase(server); }
  } ended{&being_listed_, server};
  wire::KeepMarkRequest remembered;
  remembered.set_tell_people(true);
  auto kept = co_await call<wire::KeepMarkReply>(peer.get(), wire::KEEP_MARK, remembered, kServerCallTimeout);
  if (!kept && kept.error().code != Code::kInvalid) co_return;
  if (kept) catalogue_->add_mark(server, *kept);
  wire::ListObjectsRequest request;
  request.set_limit(kPage);
  uint64_t objects = 0;
  while (true) {
    auto page = co_await call<wire::ListObjectsReply>(peer.get(), wire::LIST_OBJECTS, request, kServerCallTimeout);
    if (!page) {
      // It registers again, and is listed from the start.
      log_warning(server + " was not listed to its end: " + page.error().to_string());
      co_return;
    }
    objects += static_cast<uint64_t>(page->objects_size());
    if (auto added = catalogue_->add_objects(server, *page); !added) {
      failure_ = added;
      break;
    }
    if (!page->more()) {
      listed_.insert(server);
      progress_at_ = env_.clock.now();
      log_info(fmt::format("{} told of {} names; waiting for {}", server, objects, waiting_for()));
      break;
    }
    request.set_after(page->next_after());
  }
  changed_.notify_all();
}

}  // namespace understudy
