// Where files are: asked of the name nodes, and known for a while (docs/decisions/0005-location-cache.md).
//
// What is known is good for a second. Behind that a name node is asked again; while none answers, what was
// known is used for some seconds more, because its servers know themselves whether they still hold their
// leases.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "client/session/account.h"
#include "client/session/known_folders.h"
#include "client/session/name_nodes.h"
#include "client/session/shared_looks.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

// A storage server's words, with the path in place of the id.
std::string with_path(std::string refusal, uint64_t file_id, const std::string& path);

// A call not answered for so long: is that server still the acting primary?
inline constexpr Duration kLookAgain = std::chrono::milliseconds(200);

class Locations {
 public:
  using Create = wire::LocateRequest::Create;

  // All outlive it. `note` hears what the user is to be told.
  Locations(Env& env, Account* account, NameNodes* name_nodes, std::function<void(std::string)> note)
      : env_(env),
        account_(account),
        name_nodes_(name_nodes),
        note_(std::move(note)),
        folders_(env),
        tasks_(env.executor) {}

  // A file's, from what is known if that gives `right`. `request`: of a create. by_name: for a request that
  // describe() fills, which may name the file by its folder.
  Task<Result<wire::Location>> find(std::string path, Create create, wire::RequestNumber request,
                                    wire::Right right, bool by_name = false);
  Task<Result<wire::Location>> find(std::string path, wire::Right right, bool by_name = false) {
    return find(std::move(path), wire::LocateRequest::LOOK_UP, {}, right, by_name);
  }
  // Of the file that had `*path` when a transfer began, wherever it is now; `*path` is set to that, and
  // outlives the call. NOT_FOUND: it was deleted.
  Task<Result<wire::Location>> follow(std::string* path, uint64_t file_id, wire::Right right,
                                      bool by_name = false);
  // Tells the user if `path` does not lead to that file any more; one quick question.
  Task<void> note_if_moved(std::string path, uint64_t file_id);
  // Like follow() for a writer, but it asks once and waits only a moment: the lease of its server may be
  // running out. Without an answer it gives `before`, and tells the user.
  Task<Result<wire::Location>> glance(std::string path, wire::Location before);
  void note_no_answer(const std::string& path);
  // Never from what is known; of folders and links too.
  Task<Result<wire::Location>> look_up(std::string path, bool follow_link, bool behind_own = false);
  // Whether another server serves the file now than `known` says, or others are to be `asked`; one quick
  // question.
  enum class Asked : uint8_t { kPrimary, kBoth, kOther };
  Task<bool> has_moved(std::string path, wire::Location known, Asked asked = Asked::kPrimary);
  SharedLooks* looks() { return &looks_; }

  // How the halves of its pair stand with a file; nothing if no name node says it quickly.
  Task<std::optional<wire::ExplainReply>> explain(std::string path, uint64_t file_id);
  // A storage server's refusal in the asker's words. Servers know a file by its id, the
  // asker by its path; and a half that has no version of a file that the name node
  // knows one of does not make it a missing file: its versions are on the other half, or were.
  Task<Error> refusal(Error error, std::string path, wire::Location location);

  bool knows(const std::string& path) const { return known_.contains(path); }
  // So well that no name node is asked.
  bool knows_now(const std::string& path) const {
    auto known = known_.find(path);
    return known != known_.end() && env_.clock.now() < known->second.until;
  }
  // Sent with each question for a file, while a command writes a tree. Otherwise it has no path.
  wire::InTree& tree() { return tree_; }
  KnownFolders* folders() { return &folders_; }
  // Its server refused with this: asked again before it is used, unless nobody answers and it may still be
  // right.
  void doubt(const std::string& path, Code refusal);
  void forget_all() {
    std::exchange(known_, {});  // clear() would keep its buckets, and go through them each time.
    folders_.forget_all();
  }

 private:
  // One about a file whose location is known.
  struct Question;
  struct Known {
    wire::Location& location();
    Bytes told;                              // A LocateReply: most are never looked at again.
    std::unique_ptr<wire::Location> parsed;  // From then on.
    Instant until{};
    Instant alone_until{};               // With no name node in reach.
    Instant told_at{};                   // When the user was told that none is.
    std::shared_ptr<Question> question;  // Under way.
  };
  Instant good_until(const wire::LocateReply& reply, Instant asked) const;
  void keep(const std::string& path, Bytes reply, Instant until);
  Task<void> ask_again(std::string path, wire::Right right, std::shared_ptr<Question> question);
  Task<bool> confirmed(std::string path, wire::Right right);
  wire::Location use_alone(const std::string& path);

  Env& env_;
  Account* account_;
  NameNodes* name_nodes_;
  std::function<void(std::string)> note_;
  wire::InTree tree_;
  std::unordered_map<std::string, Known> known_;
  std::unordered_map<uint64_t, std::string> moved_;  // Where follow() found a file last.
  KnownFolders folders_;
  SharedLooks looks_{kLookAgain, std::chrono::seconds(5)};
  Instant alone_since_{};  // When the last question was given up.
  TaskGroup tasks_;        // Last: its tasks use the rest.
};

}  // namespace understudy::client
