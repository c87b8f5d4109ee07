// PROMOTE --force: an operator has a half act that lacks something, or that nobody knows to have everything.
// It is the half that is here and holds more, and the answer says what may be lost.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/progress.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;
class HintDelivery;

class ForcedPromotion {
 public:
  // All pointers outlive it.
  ForcedPromotion(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                  FailoverDriver* failover, HintDelivery* delivery)
      : env_(env),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        failover_(failover),
        delivery_(delivery),
        tasks_(env.executor) {}

  // With many hints it takes minutes. Who asks for the same pair meanwhile gets the same answer.
  Task<Result<wire::PromoteReply>> promote(wire::PromoteRequest request, std::string user, Progress progress);

 private:
  struct UnderWay {
    Notifier ended;
    std::optional<Result<wire::PromoteReply>> outcome;
  };
  Task<void> carry_out(wire::PromoteRequest request, std::string user, std::shared_ptr<UnderWay> under_way);
  Task<Result<wire::PromoteReply>> force(wire::PromoteRequest request, std::string user);
  // To a repeat of a request that another leader has carried out.
  std::optional<wire::PromoteReply> answer_again(const wire::PromoteRequest& request,
                                                 const std::string& user) const;
  // Who it is to be, by name.
  Task<Result<std::string>> choose(std::string pair);
  Result<const Server*> half_to_force(const Pair& pair) const;
  bool is_set_back(const Server* half) const;
  // What is kept for it goes to it first: one that acts takes no hints.
  Task<Status> bring_hints(std::string server);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  HintDelivery* delivery_;
  std::map<std::string, std::shared_ptr<UnderWay>> under_way_;  // By pair.
  TaskGroup tasks_;                                             // Last: its tasks use the rest.
};

}  // namespace understudy
