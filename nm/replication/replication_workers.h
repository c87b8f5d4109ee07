// The replication worker of each storage server, begun when somebody asks for it first.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/server_links.h"

namespace understudy {

class ReplicationWorkers {
 public:
  // All pointers outlive it.
  ReplicationWorkers(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                     HintDelivery* delivery, ReplicationWorker::MayHaveLost may_have_lost, bool direct)
      : env_(env),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        delivery_(delivery),
        may_have_lost_(std::move(may_have_lost)),
        direct_(direct),
        tasks_(env.executor) {}

  // For the bytes that go to a half that is not in sync; 0: no limit. Before the first worker is begun.
  void set_resync_rate(uint64_t bytes_per_s) { resync_rate_ = bytes_per_s; }

  ReplicationWorker* of(const std::string& server) {
    auto& worker = workers_[server];
    if (!worker) {
      worker = std::make_unique<ReplicationWorker>(env_, server, catalogue_, proposer_, links_, delivery_,
                                                   std::bind_front(&ReplicationWorkers::of, this),
                                                   may_have_lost_, direct_);
      worker->set_resync_rate(resync_rate_);
      tasks_.spawn(worker->run());
    }
    return worker.get();
  }
  void wake_all() {
    for (auto& [name, worker] : workers_) worker->wake();
  }

 private:
  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  HintDelivery* delivery_;
  ReplicationWorker::MayHaveLost may_have_lost_;
  bool direct_;  // The replication path.
  uint64_t resync_rate_ = 0;
  std::map<std::string, std::unique_ptr<ReplicationWorker>> workers_;
  TaskGroup tasks_;
};

}  // namespace understudy
