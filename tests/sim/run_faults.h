// Does to a simulated cluster what a run's script says, and undoes it: each fault repairs
// itself after its time, and heal() ends all of them. A line is "at TIME", one of these, and
// perhaps "for TIME" (1s if not said):
//
//   kill|pause|stop NAME                stop: as SIGTERM does
//   pause-at NAME N                     at its disk's N-th crash point from then
//   restart-nm HEARTBEAT                the name node, with that heartbeat interval
//   clock-rate NAME PPM, clock-jump NAME TIME, wall-jump NAME forth|back TIME
//   partition A B, partition-one-way FROM TO, isolate NAME, cut-clients NAME to|from|both
//   reset A B, lossy A B PERCENT, delay A B TIME, narrow A B BYTES_A_SECOND, lag A B ENDS (as SimNet::back_off), replay CLIENT SERVER
//   power-cut NAME, power-cut-at NAME N, slow-disk NAME, full-disk NAME
//   failing-sync|failing-write NAME N   the N-th call from then
//   bit-rot NAME PLACE, lose-disk NAME
//   unreadable NAME PLACE               its segments, or a part of each; nothing in them is harmed
//   copy-folder NAME                    a snapshot of a storage server's folder is taken
//   put-back NAME                       it is killed and gets that snapshot, if it has nothing of its own
//   catalogue-rot NAME PLACE            one of several name nodes is killed, and a bit of its catalogue turns
//   hanging-disk NAME                   syncs that begin within half a second take that long
//   move PAIR, hand-back PAIR, drain SERVER      planned moves, which are no faults
//   move-partition N PAIR               that of the N-th file that there is, to that pair
//   lead NAME                           that name node is to lead
//   take-out NAME                       that name node; when it has ended, it joins again with an empty disk
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/run_clients.h"
#include "tests/sim/run_script.h"

namespace understudy::sim {

class RunFaults {
 public:
  RunFaults(Cluster& cluster, const Scene& scene, RunRecord* record, std::vector<Step> steps);

  void start_all();
  // To be called often: does what is due, counted from the first call.
  void pass();
  // Everything runs, everybody hears everybody.
  void heal();
  // Whoever begins with a new disk may be refused until REPLACE was said: it is begun again.
  void keep_lost_ones_running();
  // How often each kind struck.
  const std::map<std::string, uint64_t>& counts() const { return counts_; }

 private:
  using Words = std::vector<std::string>;

  // False if it could not be done now.
  bool strike(const Words& words);
  bool is_undecided() const;
  void note_silence(const Words& words);
  bool strike_process(const Words& words, Duration time);
  bool strike_net(const Words& words, Duration time);
  bool strike_disk(const Words& words, Duration time);
  void start(const std::string& name);
  bool strike_planned(const Words& words);
  bool strike_authority(const Words& words);
  bool strike_group(const Words& words);
  static Task<void> change_group(client::Session* session, Words words);
  Words arguments_of(const std::string& name);
  void renew_taken_out();
  std::string nth_file(uint64_t n);
  bool lose_disk(const std::string& name, Duration time);
  bool put_back(const std::string& name, Duration time);
  bool rot(const std::string& name, uint64_t place);
  std::optional<std::vector<std::pair<FileId, Version>>> held_by_other_half(const std::string& name);
  bool replay(const std::string& client, const std::string& server);
  void later(Duration after, std::function<void()> action);
  void start_later(const std::string& name, Duration after);
  void tell(const std::string& what);
  SimHost& host(const std::string& name) { return cluster_.world().host(name); }
  SimProcess* running(const std::string& name);
  static Task<void> send_again(Env& env, Address address, Bytes bytes);
  // For the checkers: whose newest announced version goes with that disk.
  void note_given_up(const std::string& server);
  void force_who_is_left(const std::string& lost);
  Task<Status> say_replace(client::Session* session, std::string server);
  Task<void> replace(client::Session* session, std::string server);
  void set_name_node_arguments(const std::string& heartbeat);

  Cluster& cluster_;
  Scene scene_;
  RunRecord* record_;
  std::vector<std::string> servers_;
  std::vector<Step> steps_;
  size_t next_ = 0;
  Instant silent_until_{};  // Until then somebody may be taken for failed.
  std::optional<Instant> begun_;
  std::vector<std::string> name_node_arguments_;
  std::multimap<Instant, std::function<void()>> repairs_;
  std::map<std::string, bool> lost_disks_;  // And whether REPLACE was said: no new one is begun before.
  std::set<std::string> renewed_;           // Name nodes that were taken out.
  const CommandRun* rotation_ = nullptr;    // The last ROTATEAUTHORITY.
  std::map<std::string, uint64_t> counts_;
};

}  // namespace understudy::sim
