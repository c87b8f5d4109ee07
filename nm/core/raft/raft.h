// One member of a Raft group: events and the time in, effects out. No clock, disk or socket.
//
// How to drive it. Call one event or several, then effects(), and carry out what that says; call timer() at
// deadline(), which may move with every event. What was submitted or received between two calls of effects()
// shares one write and one message.
//
// What has to be observed; all else may happen in any order, at any pace, and side by side:
//  - `save` is durable before saved() is called. Until then effects() gives no writes, messages, reads or
//  entries to
//    apply: the order "term before entries and messages" is kept in here.
//  - Writes reach the log in the order of their numbers, several may be under way. Each replaces the entry at
//  its first
//    index and all behind it; it is durable before written(number), and so is then each one before it.
//    Messages need not wait.
//  - A full disk: the write waits and is tried again, for ever, and room() is told; nothing is taken back.
//  Any other
//    failure of a write or a save: no event; the process ends, and starts from what its disk has.
//  - `apply` is carried out in order, before `reads`, `take` and `leadership` of the same effects are looked
//  at. It is in the
//    log here, durable. The database need not be durable before a snapshot is taken.
//  - `rest`: more is to be applied. Call rested() once what has come meanwhile was handled.
//  - `take`: the database is made durable at `snapshot.index` or behind it, then the descriptor, then the log
//  may lose what
//    stands before `keep_from`; then taken(). Applying goes on meanwhile. Everything in one step or in this
//    order.
//  - `fetch_from`: get a whole catalogue from that member, in any number of chunks, with the Snapshot that
//  snapshot_at() gave there
//    when the copy began, and call fetched(). If that says true, then install: wait for a snapshot that is
//    being taken (and call taken()) and for the writes given so far, put database, descriptor and an empty
//    log behind snapshot.index into the place of the old ones in one step that is whole after a crash, drop
//    all that was derived from the old database, and call installed(). effects() may be called meanwhile, and
//    gives no writes and nothing to apply. If fetched() says false, throw the copy away. fetch_failed(): the
//    leader offers it again with its next heartbeat.
//  - Whoever waits for a submitted entry knows its index and term (those that submit() gave): an entry
//  applied at that index in
//    that term is his; another term there means that his was never done. On a `leadership` that is not
//    `leads` in the same term, the outcome of all that was submitted and not applied is unknown, and all
//    unanswered reads failed.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "nm/core/raft/entry.h"
#include "nm/core/raft/log.h"
#include "nm/core/raft/message.h"
#include "nm/core/raft/pace.h"
#include "nm/core/raft/slack.h"

namespace understudy::raft {

struct Settings {
  Duration heartbeat = std::chrono::milliseconds(100);
  // Silence of this to twice this long makes a member ask for votes, and a leader without a majority step
  // down. Longer than the longest turn of the process's loop. On slow lines the Slack comes on top.
  Duration election = std::chrono::milliseconds(400);
  uint64_t snapshot_entries = 10'000;  // Applied since the last one: the next is taken.
  uint64_t snapshot_bytes = 64 << 20;
  // On a nearly full disk: until a snapshot the database takes more space with each commit.
  uint64_t snapshot_entries_low = 200;
  // Kept in front of a snapshot, so that who is a little late needs none; nothing is kept for a member that
  // is alone.
  uint64_t trailing_entries = 10'000;
  uint64_t trailing_bytes = 16 << 20;
  // Kept for a member that is far behind, or fetches a snapshot, so that it finds what follows.
  uint64_t fetching_bytes = 256 << 20;
  // Of one message, and at most four of these are on the way to a member before it answers (pace.h).
  uint64_t message_entries = 1'000;
  uint64_t message_bytes = 4 << 20;
  // Who does not lead applies so much at once. A slow machine then still stores and answers in time.
  uint64_t slice_entries = 8;
  uint64_t slice_bytes = 16 << 10;
  // With more than this to apply, a member leaves the lead to others.
  uint64_t applying_bytes = 1 << 20;
  // Beyond this it applies before it answers, which bounds its memory.
  uint64_t unapplied_bytes = 64 << 20;
};

// The term, and who got this member's vote in it. A small file of its own.
struct Vote {
  uint64_t term = 0;
  MemberId voted_for = kNobody;
  bool operator==(const Vote&) const = default;
};

// What the disk had. A member that joins begins with nothing and is filled; a new group's first member
// begins with one entry {1, 1, kMembership} that names it as the only voter.
struct Start {
  MemberId id = kNobody;
  Vote vote;
  Snapshot snapshot;
  uint64_t applied =
      0;  // The database has everything up to here: at least snapshot.index, at most the log's end.
  std::vector<Entry>
      entries;        // Without gaps up to the log's end; may begin before or just behind snapshot.index.
  uint64_t seed = 0;  // For the spread of election timeouts; another one at each start.
};

struct Write {
  uint64_t number = 0;
  std::vector<Entry> entries;  // At least one.
};

struct TakeSnapshot {
  Snapshot snapshot;
  uint64_t keep_from = 0;  // The log's first entry that is still needed; it may be the next one.
};

struct Leadership {
  uint64_t term = 0;
  MemberId leader = kNobody;  // As far as is known here.
  // This member leads, and has applied its own first entry, so everything that any leader before it had
  // committed.
  bool leads = false;
  bool operator==(const Leadership&) const = default;
};

struct Effects {
  std::optional<Vote> save;
  std::vector<Write> writes;
  std::vector<Message> messages;
  std::vector<Entry> apply;
  bool rest = false;
  uint64_t reads = 0;  // All reads up to this ticket are to be answered now; 0: none.
  std::optional<Leadership>
      leadership;  // It changed. A leads in another term is another leadership, also without a pause between.
  std::optional<Membership>
      membership;  // It changed: whom to be connected to. May be taken back until it is committed.
  std::optional<TakeSnapshot> take;
  MemberId fetch_from = kNobody;
  bool removed = false;  // This member is none any more: it may stop.
};

// An entry's place in the log: whoever waits for it compares both when something is applied there.
struct Place {
  uint64_t index = 0;  // Of the first of several.
  uint64_t term = 0;
};

class Raft {
 public:
  Raft(Settings settings, Start start, Instant now);

  [[nodiscard]] Effects effects();
  // When timer() is to be called next; Instant::max(): not before another event.
  Instant deadline() const;

  // ---- Events: what was asked for is done ----
  void timer(Instant now);
  void it_is(Instant now) { now_ = std::max(now_, now); }  // What is sent next is timed from then.
  void received(Message message, Instant now);
  // That member's process has ended, as far as its connections tell. Where it led, another one is sought at
  // once.
  void lost(MemberId id, Instant now);
  void saved(Instant now);
  void written(uint64_t number, Instant now);
  // Leadership goes to a member that has enough, if this one has not.
  void room(Room room) { room_ = room; }
  Room room() const { return room_; }
  void rested() { resting_ = false; }
  void taken(bool ok);
  [[nodiscard]] bool fetched(const Snapshot& snapshot);
  void fetch_failed();
  void installed(Instant now);

  // ---- Wishes. An error changed nothing: UNAVAILABLE (not the leader), NO_SPACE (most voters lack the
  // room), or as told ---- kFreeing: taken on low disks too. kUrgent: on spent ones too.
  enum class Need : uint8_t { kNormal, kFreeing, kUrgent };
  Result<Place> submit(std::vector<std::shared_ptr<const Bytes>> commands, Need need = Need::kNormal);
  // Adds a member or changes its role or address. One change at a time (UNAVAILABLE). A voter is a standby
  // first, until it has nearly everything (UNAVAILABLE). The leader stays a voter: it hands over first
  // (CONFLICT).
  Result<Place> change(Member member);
  Result<Place> remove(MemberId id);
  // Hands over to that voter, by transfer_until() or not at all. Nothing is submitted meanwhile.
  Status transfer(MemberId to, Instant now, bool chosen = false);
  Instant transfer_until() const { return transfer_until_; }
  // It has the lead by a transfer() that said so.
  bool was_chosen() const { return chosen_in_ == vote_.term; }
  // A ticket: when it comes back in `reads`, this member was the leader at some time after the call, and has
  // applied all that was committed then. Alone, it needs neither disk nor network.
  Result<uint64_t> read(Instant now);
  // A snapshot is to be taken as soon as what the log has now is applied, and behind it none of that is
  // needed.
  void snapshot_soon() { snapshot_wanted_ = log_.last_index(); }

  // ---- What it knows ----
  MemberId id() const { return id_; }
  uint64_t term() const { return vote_.term; }
  MemberId leader() const { return leader_; }
  bool leads() const { return leads_; }  // As in Leadership.
  // That entry was made by the member that leads now, which is not this one.
  bool is_from_other_leader(uint64_t index) const {
    return leader_ != kNobody && leader_ != id_ && log_.term_at(index) == vote_.term;
  }
  uint64_t last_index() const { return log_.last_index(); }
  uint64_t commit_index() const { return commit_; }
  // Up to here its disk has what is committed.
  uint64_t stored_commit_index() const { return std::min(commit_, durable_); }
  // It has applied all that was committed at some time since it was made.
  bool has_caught_up() const { return leads_ || applied_ >= caught_up_at_; }
  uint64_t applied_index() const { return applied_; }
  const Membership& membership() const { return log_.membership(); }
  const Log& log() const { return log_; }
  // Who is silent for longer counts as gone.
  Duration silence_max() const { return settings_.election + slack_.get(); }
  // Of the state that has applied `index`: from the last snapshot to applied_index().
  Snapshot snapshot_at(uint64_t index) const;
  struct Progress {
    Member member;
    uint64_t match = 0;     // It has everything up to here, durably.
    Instant answered_at{};  // A message sent then was answered.
    bool fetching = false;
    bool applying = false;  // As in AppendAnswer.
    Room room = Room::kEnough;
    Pace pace{};
    bool low() const { return room != Room::kEnough; }
  };
  // At the leader: of all members, itself too. Elsewhere empty.
  std::vector<Progress> progress() const;
  // All that decides what happens next, but for times: for logs, and to tell states apart in tests.
  std::string describe() const;

 private:
  static constexpr uint64_t kNever = ~uint64_t{0};
  enum class State : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };
  // What a leader knows of another member. Of this term only: a match of an earlier one may be gone.
  struct Peer {
    uint64_t match = 0;
    uint64_t next = 1;      // The first entry that was not sent yet.
    bool probing = true;    // Where the logs part is not known: one message at a time.
    bool waiting = false;   // That one is on its way.
    bool due = true;        // It is to get a message, entries or not.
    uint64_t round = 0;     // The last that it answered,
    Instant answered_at{};  // and when that one began.
    std::optional<uint64_t>
        fetches_behind;  // The snapshot that it was offered first, and fetches, has at least this.
    bool fetching = false;
    bool applying = true;  // Until it has answered: it may be dead.
    Room room = Room::kEnough;
    Pace pace{};
  };
  struct Writing {
    uint64_t number;
    uint64_t last;  // What is durable once it is written; less than it held, where the log was cut meanwhile.
  };
  struct Round {
    uint64_t number;
    Instant began;
  };
  struct Reading {
    uint64_t ticket;  // All up to this one.
    uint64_t index;
    uint64_t round;
  };
  struct Refused {
    uint64_t previous_index;
    uint64_t hint_index;
    uint64_t hint_term;
  };

  void on(const Message& message, VoteRequest& request);
  void on(const Message& message, VoteAnswer& answer);
  void on(const Message& message, Append& append);
  void on(const Message& message, AppendAnswer& answer);
  void on(const Message& message, SnapshotOffer& offer);
  void on(const Message& message, TimeoutNow& order);
  void answer(const Message& message, decltype(Message::body) body);
  void heard(MemberId leader, uint64_t round);
  bool was_removed(MemberId id, const VoteRequest& request) const;

  void enter(Vote vote);
  void follow(MemberId leader, Instant now);
  void stand(bool pre, Instant now);
  bool is_majority(const std::set<MemberId>& members) const;
  void count_votes(Instant now);
  void lead(Instant now);
  void meet_peers();
  void begin_round();
  void beat(Instant now);
  MemberId heir() const;
  void begin_transfer(MemberId to, bool chosen);
  Duration spread();
  Duration patience() { return silence_max() + spread(); }
  // The latest round that a majority has answered began then.
  Instant confirmed_at() const;
  bool is_voter() const { return raft::is_voter(log_.membership(), id_); }
  // What a majority of the voters has reached: `of` tells it of another member, `own` is this one's.
  template <class T, class Of>
  T majority(T own, Of of) const;

  Place append(EntryKind kind, std::shared_ptr<const Bytes> bytes);
  void cut_from(uint64_t index);
  Room room_of_most() const;
  Status may_submit(Need need) const;
  Result<Place> change_to(Membership membership);
  // The first entry that is kept in front of a snapshot in any case.
  uint64_t trailing_from(uint64_t snapshot_index) const;
  // The first one that a member which is behind still needs.
  uint64_t needed_from(uint64_t snapshot_index) const;

  // As Log::bytes_between(), with a share for each entry.
  uint64_t weight_between(uint64_t after, uint64_t last) const;
  bool is_applying() const { return weight_between(applied_, log_.last_index()) > settings_.applying_bytes; }

  void give_to_apply(Effects& effects);
  void take_snapshot(Effects& effects);
  void answer_reads(Effects& effects);
  void ask_for_votes(Effects& effects);
  void tell_leader(Effects& effects);
  void tell_peers(Effects& effects);
  void tell_peer(MemberId id, Peer& peer, Effects& effects);
  void send(Effects& effects, MemberId to, decltype(Message::body) body) const;

  Settings settings_;
  MemberId id_ = kNobody;
  uint64_t random_ = 0;
  Instant now_{};  // Of the last event.

  // The disk.
  Vote vote_;
  Vote saved_;
  std::optional<Vote> saving_;
  Log log_;
  uint64_t given_ = 0;    // Writes were given up to here,
  uint64_t durable_ = 0;  // and are durable up to here.
  uint64_t writes_ = 0;
  std::deque<Writing> writing_;
  Room room_ = Room::kEnough;

  uint64_t commit_ = 0;
  uint64_t caught_up_at_ = kNever;
  uint64_t applied_ = 0;
  bool resting_ = false;
  uint64_t snapshot_index_ = 0;
  uint64_t spared_before_ = 0;  // The entries before this one are only kept for members that are behind.
  std::optional<TakeSnapshot> taking_;
  bool taking_wanted_ = false;               // By snapshot_soon().
  std::optional<uint64_t> snapshot_wanted_;  // From that index on.
  uint64_t snapshot_failed_at_ = kNever;     // It is tried again once more is applied.
  bool fetching_ = false;
  std::optional<Snapshot> installing_;

  State state_ = State::kFollower;
  MemberId leader_ = kNobody;
  bool leads_ = false;
  bool removed_ = false;
  Instant election_at_{};  // Silence until then: this member stands for election.
  Instant heard_at_{};     // From the leader.
  Slack slack_;
  std::vector<Message> answers_;  // To who asked for a vote, or speaks in an earlier term.

  // As a follower.
  uint64_t verified_ =
      0;  // Up to here the log is as the leader's: it said so in this term, or it is committed.
  uint64_t heard_round_ = 0;
  uint64_t told_match_ = 0;
  bool answer_due_ = false;
  std::optional<Refused> refused_;
  MemberId fetch_from_ = kNobody;

  // As a candidate, and as a leader when to send next.
  std::set<MemberId> votes_;
  // Of this term, while it asks for the next one already: a vote takes as long as the voter's disk. Empty
  // once it has led or followed, for nobody leads twice in a term.
  std::set<MemberId> late_votes_;
  uint64_t chosen_in_ = kNever;  // A term.
  bool ask_ = false;
  uint64_t gave_way_in_ = kNever;  // A term.
  Instant beat_at_{};
  Instant stood_at_{};

  // As a leader.
  std::map<MemberId, Peer> peers_;
  uint64_t first_own_ = 0;  // The first entry of its term.
  Instant leads_until_{};   // At least: the first answers may take as long as the votes did.
  uint64_t round_ = 0;
  std::deque<Round> rounds_;
  uint64_t tickets_ = 0;
  uint64_t tickets_asked_ = 0;  // Up to here a round has begun.
  std::optional<Reading> reading_;
  MemberId transfer_to_ = kNobody;
  Instant transfer_until_{};
  bool transfer_told_ = false;
  bool transfer_chosen_ = false;
  Instant disk_kept_up_at_{};
  uint64_t due_on_disk_ = 0;  // What was committed then. A busy disk is always a little behind.

  Leadership told_leadership_;
  Membership told_membership_;
  bool told_removed_ = false;
};

}  // namespace understudy::raft
