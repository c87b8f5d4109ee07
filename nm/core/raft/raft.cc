#include "nm/core/raft/raft.h"

#include <algorithm>
#include <tuple>

namespace understudy::raft {
namespace {

constexpr uint64_t kMessagesUnderWay = 4;
constexpr int kSilencesAway = 5;           // A follower that is merely held up makes nothing be refused.
constexpr uint64_t kBytesOfAnEntry = 256;  // In memory, and as work, beside its own.
constexpr auto kInstallsWithin = std::chrono::minutes(1);  // A member is silent while it starts from a copy.
constexpr const char* kNotLeader = "this name node is not the leader";

// Entries that follow each other, and memberships that can be read.
bool is_sound(const Append& append) {
  uint64_t index = append.previous_index, term = append.previous_term;
  for (const Entry& entry : append.entries) {
    if (entry.index != ++index || entry.term < term || !entry.bytes) return false;
    if (entry.kind == EntryKind::kMembership && !decode_membership(*entry.bytes)) return false;
    term = entry.term;
  }
  return true;
}

const char* words_of(Room room) {
  return room == Room::kEnough ? "" : room == Room::kLow ? " low" : " spent";
}

}  // namespace

Raft::Raft(Settings settings, Start start, Instant now)
    : settings_(settings),
      id_(start.id),
      random_(start.seed),
      now_(now),
      vote_(start.vote),
      saved_(start.vote),
      log_(start.snapshot, std::move(start.entries)),
      applied_(start.applied),
      snapshot_index_(start.snapshot.index),
      heard_at_(now) {
  CHECK(id_ != kNobody && applied_ >= snapshot_index_ && applied_ <= log_.last_index());
  // A vote is durable before it leaves: in a term that only the log tells of there was none.
  if (log_.last_term() > vote_.term) vote_ = {log_.last_term(), kNobody};
  given_ = durable_ = log_.last_index();
  commit_ = verified_ = applied_;
  election_at_ = now + patience();
  // Alone, it has nobody to wait for. Its new term keeps what it may have lost apart from what it writes now.
  if (is_voter() && majority<uint64_t>(1, [](const Peer&) { return 0; }) == 1) stand(false, now);
}

// ---- Effects ----------------------------------------------------------------------------

Effects Raft::effects() {
  Effects effects;
  if (vote_ != saved_) {
    if (!saving_) effects.save = saving_ = vote_;
  } else {
    if (!installing_ && given_ < log_.last_index()) {
      Write write{.number = ++writes_, .entries = {}};
      while (given_ < log_.last_index()) write.entries.push_back(log_.at(++given_));
      writing_.push_back({write.number, given_});
      effects.writes.push_back(std::move(write));
    }
    if (state_ == State::kLeader) {
      // Entries of earlier terms are committed with the first own one: counting their copies proves nothing.
      uint64_t reached = majority(durable_, [](const Peer& peer) { return peer.match; });
      if (reached > commit_ && log_.term_at(reached) == vote_.term) commit_ = reached;
    }
    if (!installing_) give_to_apply(effects);
    if (state_ == State::kLeader && applied_ >= first_own_) leads_ = true;
    answer_reads(effects);
    for (Message& answer : answers_) effects.messages.push_back(std::move(answer));
    answers_.clear();
    if (ask_) ask_for_votes(effects);
    if (state_ == State::kLeader) tell_peers(effects);
    if (leader_ != kNobody && leader_ != id_) tell_leader(effects);
    effects.fetch_from = std::exchange(fetch_from_, kNobody);
    take_snapshot(effects);
  }
  Leadership leadership{.term = vote_.term, .leader = leader_, .leads = leads_};
  if (leadership != told_leadership_) effects.leadership = told_leadership_ = leadership;
  if (log_.membership() != told_membership_) effects.membership = told_membership_ = log_.membership();
  effects.removed = removed_ && !told_removed_;
  told_removed_ = removed_;
  return effects;
}

uint64_t Raft::weight_between(uint64_t after, uint64_t last) const {
  return log_.bytes_between(after, last) + (last - after) * kBytesOfAnEntry;
}

void Raft::give_to_apply(Effects& effects) {
  const uint64_t from = applied_, upto = stored_commit_index();
  const bool all_at_once = leads_ || log_.membership().size() == 1;
  while (applied_ < upto) {
    const bool in_slice = !resting_ && applied_ - from < settings_.slice_entries &&
                          log_.bytes_between(from, applied_) < settings_.slice_bytes;
    if (!all_at_once && !in_slice && weight_between(applied_, upto) <= settings_.unapplied_bytes) {
      effects.rest = !std::exchange(resting_, true);
      return;
    }
    effects.apply.push_back(log_.at(++applied_));
  }
}

void Raft::take_snapshot(Effects& effects) {
  if (taking_ || installing_ || applied_ == snapshot_failed_at_) return;
  const bool wanted = snapshot_wanted_ && applied_ >= *snapshot_wanted_;
  const uint64_t entries = applied_ - snapshot_index_;
  const uint64_t since_tried =
      snapshot_failed_at_ < applied_ ? std::min(entries, applied_ - snapshot_failed_at_) : entries;
  const bool due = entries >= settings_.snapshot_entries ||
                   (room_ != Room::kEnough && since_tried >= settings_.snapshot_entries_low) ||
                   log_.bytes_between(snapshot_index_, applied_) >= settings_.snapshot_bytes;
  const bool frees = spared_before_ != 0 && needed_from(snapshot_index_) >= spared_before_;
  if (!wanted && (entries == 0 || !(due || frees))) return;
  if (wanted) snapshot_wanted_.reset();
  const uint64_t trailing = wanted ? applied_ + 1 : trailing_from(applied_);
  const uint64_t keep_from = wanted ? trailing : std::min(trailing, needed_from(applied_));
  // A little more is not worth a snapshot of its own.
  spared_before_ = trailing - keep_from > settings_.trailing_entries ||
                           log_.bytes_between(keep_from - 1, trailing - 1) > settings_.trailing_bytes
                       ? trailing
                       : 0;
  taking_ = {.snapshot = snapshot_at(applied_), .keep_from = keep_from};
  taking_wanted_ = wanted;
  effects.take = taking_;
}

uint64_t Raft::trailing_from(uint64_t snapshot_index) const {
  uint64_t from = snapshot_index + 1;
  if (log_.membership().size() <= 1) return from;
  const uint64_t first = log_.base_index() + 1;
  while (from > first && snapshot_index + 1 - from < settings_.trailing_entries &&
         log_.bytes_between(from - 2, snapshot_index) <= settings_.trailing_bytes) {
    --from;
  }
  return from;
}

uint64_t Raft::needed_from(uint64_t snapshot_index) const {
  uint64_t from = snapshot_index + 1;
  const uint64_t first = log_.base_index() + 1;
  for (const auto& [id, peer] : peers_) {
    const Duration silent = now_ - peer.answered_at;
    const bool may_install = peer.fetching && room_ == Room::kEnough && silent <= kInstallsWithin;
    const bool gets_copy = peer.fetches_behind && (silent <= silence_max() || may_install);
    const bool catches_up = !peer.probing && peer.match + 1 >= first &&
                            silent <= kSilencesAway * silence_max() && peer.room == Room::kEnough &&
                            room_ == Room::kEnough;
    if (!gets_copy && !catches_up) continue;
    const uint64_t wanted = std::max((gets_copy ? *peer.fetches_behind : peer.match) + 1, first);
    if (wanted < from && weight_between(wanted - 1, snapshot_index) <= settings_.fetching_bytes)
      from = wanted;
  }
  return from;
}

void Raft::answer_reads(Effects& effects) {
  while (leads_) {
    // Who asks while a round is under way shares the next one.
    if (!reading_ && tickets_ > tickets_asked_) {
      begin_round();
      tickets_asked_ = tickets_;
      reading_ = {.ticket = tickets_, .index = commit_, .round = round_};
    }
    if (!reading_ || reading_->index > applied_) return;
    if (majority(round_, [](const Peer& peer) { return peer.round; }) < reading_->round) return;
    effects.reads = reading_->ticket;
    reading_.reset();
  }
}

void Raft::ask_for_votes(Effects& effects) {
  ask_ = false;
  for (const Member& member : log_.membership()) {
    if (member.role != Role::kVoter || votes_.contains(member.id)) continue;
    send(effects, member.id,
         VoteRequest{.pre = state_ == State::kPreCandidate,
                     .last_index = log_.last_index(),
                     .last_term = log_.last_term()});
  }
}

void Raft::tell_leader(Effects& effects) {
  const uint64_t match = std::min(verified_, durable_);
  if (!answer_due_ && match <= told_match_) return;
  AppendAnswer answer{.round = heard_round_,
                      .match = match,
                      .fetching = fetching_ || installing_,
                      .room = room_,
                      .applying = is_applying()};
  if (refused_) {
    answer.refused = true;
    answer.previous_index = refused_->previous_index;
    answer.hint_index = refused_->hint_index;
    answer.hint_term = refused_->hint_term;
  }
  send(effects, leader_, answer);
  told_match_ = match;
  answer_due_ = false;
  refused_.reset();
}

void Raft::tell_peers(Effects& effects) {
  for (auto& [id, peer] : peers_) tell_peer(id, peer, effects);
  if (transfer_to_ == kNobody || transfer_told_) return;
  auto heir = peers_.find(transfer_to_);
  if (heir == peers_.end() || heir->second.match < log_.last_index() || heir->second.applying) return;
  send(effects, transfer_to_, TimeoutNow{transfer_chosen_});
  transfer_told_ = true;
}

void Raft::tell_peer(MemberId id, Peer& peer, Effects& effects) {
  if (peer.next <= log_.base_index()) {
    if (!peer.due) return;
    peer.due = false;
    if (!peer.fetches_behind) peer.fetches_behind = applied_;
    send(effects, id, SnapshotOffer{.round = round_, .log_begins_behind = log_.base_index()});
    return;
  }
  while (true) {
    const uint64_t acknowledged = std::max(peer.match, log_.base_index());
    const uint64_t under_way = peer.probing ? 0 : log_.bytes_between(acknowledged, peer.next - 1);
    const uint64_t window = std::min(peer.pace.window_bytes(), kMessagesUnderWay * settings_.message_bytes);
    peer.pace.under_way(under_way, round_);
    const bool fits = under_way == 0 || peer.next > log_.last_index() ||
                      under_way + log_.at(peer.next).bytes->size() <= window;
    if (!fits) peer.pace.window_was_full(round_);
    const bool has_room =
        peer.probing ? !peer.waiting
                     : peer.next - 1 - acknowledged < kMessagesUnderWay * settings_.message_entries && fits;
    const bool has_more = has_room && peer.next <= log_.last_index();
    if (!has_more && !peer.due) return;
    Append append{.round = round_,
                  .previous_index = peer.next - 1,
                  .previous_term = log_.term_at(peer.next - 1),
                  .commit = commit_,
                  .entries = {},
                  .slack = slack_.get()};
    for (uint64_t bytes = 0;
         has_more && peer.next <= log_.last_index() && append.entries.size() < settings_.message_entries;
         ++peer.next) {
      bytes += log_.at(peer.next).bytes->size();
      if (bytes > std::min(settings_.message_bytes, window - under_way) && !append.entries.empty()) break;
      append.entries.push_back(log_.at(peer.next));
    }
    peer.due = false;
    if (has_more) {
      peer.waiting = true;
      peer.pace.sent(append.previous_index + 1, now_);
    }
    send(effects, id, std::move(append));
  }
}

void Raft::send(Effects& effects, MemberId to, decltype(Message::body) body) const {
  effects.messages.push_back({.from = id_, .to = to, .term = vote_.term, .body = std::move(body)});
}

// ---- Terms and elections ------------------------------------------------------------------

Duration Raft::spread() {
  random_ += 0x9e3779b97f4a7c15u;  // splitmix64
  uint64_t mixed = (random_ ^ (random_ >> 30)) * 0xbf58476d1ce4e5b9u;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebu;
  return Duration((mixed ^ (mixed >> 31)) % static_cast<uint64_t>(settings_.election.count()));
}

template <class T, class Of>
T Raft::majority(T own, Of of) const {
  std::vector<T> reached;
  for (const Member& member : log_.membership()) {
    if (member.role != Role::kVoter) continue;
    auto peer = peers_.find(member.id);
    reached.push_back(member.id == id_ ? own : peer == peers_.end() ? T{} : static_cast<T>(of(peer->second)));
  }
  if (reached.empty()) return T{};
  auto middle = reached.begin() + static_cast<long>(reached.size() / 2);
  std::nth_element(reached.begin(), middle, reached.end(), std::greater<>());
  return *middle;
}

Instant Raft::confirmed_at() const {
  return majority(now_, [](const Peer& peer) { return peer.answered_at; });
}

void Raft::enter(Vote vote) {
  vote_ = vote;
  answers_.clear();
  // What an earlier leader's log had beyond the commit index says nothing of the next one's.
  verified_ = commit_;
  told_match_ = heard_round_ = 0;
  answer_due_ = false;
  refused_.reset();
}

void Raft::follow(MemberId leader, Instant now) {
  if (state_ == State::kLeader) {
    peers_.clear();
    reading_.reset();
    transfer_to_ = kNobody;
    leads_ = false;
    election_at_ = now + patience();
  }
  state_ = State::kFollower;
  leader_ = leader;
  votes_.clear();
  late_votes_.clear();
  ask_ = false;
}

void Raft::stand(bool pre, Instant now) {
  std::set<MemberId> of_term = state_ == State::kCandidate ? votes_ : late_votes_;
  follow(kNobody, now);
  if (pre) late_votes_ = std::move(of_term);
  if (!pre) enter({.term = vote_.term + 1, .voted_for = id_});
  state_ = pre ? State::kPreCandidate : State::kCandidate;
  votes_ = {id_};
  ask_ = true;
  if (!pre) stood_at_ = now;
  election_at_ = now + patience();
  beat_at_ = now + settings_.heartbeat;
  count_votes(now);
}

bool Raft::is_majority(const std::set<MemberId>& members) const {
  long voters = 0, votes = 0;
  for (const Member& member : log_.membership()) {
    if (member.role != Role::kVoter) continue;
    ++voters;
    votes += members.contains(member.id);
  }
  return votes > voters / 2;
}

void Raft::count_votes(Instant now) {
  // A standby asks too, to hear whether it was removed.
  if (!is_voter()) return;
  if (is_majority(late_votes_)) return lead(now);
  if (!is_majority(votes_)) return;
  if (state_ == State::kPreCandidate) return stand(false, now);
  lead(now);
}

void Raft::lead(Instant now) {
  state_ = State::kLeader;
  leader_ = id_;
  votes_.clear();
  late_votes_.clear();
  ask_ = false;
  rounds_.clear();
  tickets_asked_ = tickets_;
  beat_at_ = now + settings_.heartbeat;
  disk_kept_up_at_ = now;
  leads_until_ = now + 2 * std::min(now - stood_at_, 2 * Slack::kMax);
  meet_peers();
  for (auto& [id, peer] : peers_) peer.answered_at = now;
  first_own_ = append(EntryKind::kBarrier, std::make_shared<const Bytes>()).index;
  begin_round();
}

// Peers are those that get something; a new one is first asked whether it has all.
void Raft::meet_peers() {
  for (const Member& member : log_.membership()) {
    if (member.id != id_ && member.role != Role::kSpare)
      peers_.try_emplace(member.id, Peer{.next = log_.last_index() + 1});
  }
  std::erase_if(peers_, [&](const auto& peer) {
    const Member* member = find(log_.membership(), peer.first);
    return member == nullptr || member->role == Role::kSpare;
  });
}

void Raft::begin_round() {
  while (!rounds_.empty() && rounds_.front().began + 2 * silence_max() < now_) rounds_.pop_front();
  rounds_.push_back({++round_, now_});
  for (auto& [id, peer] : peers_) peer.due = true;
}

// ---- Time -----------------------------------------------------------------------------------

Instant Raft::deadline() const {
  if (state_ == State::kLeader) return peers_.empty() ? Instant::max() : beat_at_;
  if (removed_ || find(log_.membership(), id_) == nullptr) return Instant::max();
  return state_ == State::kFollower ? election_at_ : std::min(election_at_, beat_at_);
}

void Raft::timer(Instant now) {
  now_ = std::max(now_, now);
  if (now_ < deadline()) return;
  if (state_ == State::kLeader) return beat(now_);
  beat_at_ = now_ + settings_.heartbeat;
  if (now_ < election_at_) {
    ask_ = true;  // A request may have been lost, or came too early.
  } else if (installing_ || vote_ != saved_) {
    election_at_ = now_ + patience();
  } else {
    stand(true, now_);
  }
}

void Raft::beat(Instant now) {
  beat_at_ = now + settings_.heartbeat;
  if (std::max(confirmed_at() + silence_max(), leads_until_) < now) return follow(kNobody, now);
  if (now >= transfer_until_) transfer_to_ = kNobody;
  transfer_told_ = false;
  // A leader whose disk is full or hangs cannot apply, and answers nobody.
  if (durable_ >= due_on_disk_) {
    disk_kept_up_at_ = now;
    due_on_disk_ = commit_;
  }
  if (transfer_to_ == kNobody && (room_ != Room::kEnough || disk_kept_up_at_ + settings_.election < now)) {
    begin_transfer(heir(), /*chosen=*/false);
  }
  // It was elected for its log, and nobody is served until it has applied that.
  if (transfer_to_ == kNobody && !leads_ && is_applying()) {
    if (const MemberId to = heir(); to != kNobody && !peers_.at(to).applying)
      begin_transfer(to, /*chosen=*/false);
  }
  begin_round();
}

// The voter that can take over soonest; of two, the one with the quicker line and disk.
MemberId Raft::heir() const {
  MemberId best = kNobody;
  std::tuple<bool, uint64_t, Duration> least{true, kNever, {}};
  for (const auto& [id, peer] : peers_) {
    const bool is_ready = !peer.applying && peer.match >= log_.base_index() &&
                          weight_between(peer.match, log_.last_index()) <= settings_.applying_bytes / 4;
    const std::tuple wait(!is_ready, log_.last_index() - peer.match, peer.pace.delay());
    if (!raft::is_voter(log_.membership(), id) || peer.room != Room::kEnough ||
        peer.answered_at + silence_max() < now_ || wait > least)
      continue;
    best = id;
    least = wait;
  }
  return best;
}

// The heir has to store the last entries and its vote, and loses if the log grows meanwhile.
void Raft::begin_transfer(MemberId to, bool chosen) {
  constexpr int kSyncs = 4;
  const auto peer = peers_.find(to);
  transfer_to_ = to;
  transfer_chosen_ = chosen;
  transfer_until_ =
      now_ + silence_max() + (peer == peers_.end() ? Duration{} : kSyncs * peer->second.pace.disk_delay());
  transfer_told_ = false;
}

// ---- Messages -------------------------------------------------------------------------------

void Raft::received(Message message, Instant now) {
  now_ = std::max(now_, now);
  if (message.to != id_ || message.from == id_ || message.from == kNobody) return;
  if (message.term > vote_.term) {
    follow(kNobody, now_);
    enter({.term = message.term, .voted_for = kNobody});
  }
  if (message.term < vote_.term) {
    // Who is behind hears of the term by the answer, or would ask in vain for ever.
    const auto* request = std::get_if<VoteRequest>(&message.body);
    const bool leads =
        std::holds_alternative<Append>(message.body) || std::holds_alternative<SnapshotOffer>(message.body);
    if (request)
      answer(message, VoteAnswer{.pre = request->pre, .removed = was_removed(message.from, *request)});
    if (leads) answer(message, AppendAnswer{});
    return;
  }
  std::visit([&](auto& body) { on(message, body); }, message.body);
}

void Raft::lost(MemberId id, Instant now) {
  now_ = std::max(now_, now);
  if (state_ != State::kFollower || id != leader_) return;
  heard_at_ = now_ - silence_max();
  // One that is still applying, or has no room, lets the others go first: it would only pass the lead on.
  const Duration modesty = room_ == Room::kEnough && !is_applying() ? Duration{} : settings_.election / 2;
  election_at_ = std::min(election_at_, now_ + modesty + spread() / 4);
}

void Raft::answer(const Message& message, decltype(Message::body) body) {
  answers_.push_back({.from = id_, .to = message.from, .term = vote_.term, .body = std::move(body)});
}

bool Raft::was_removed(MemberId id, const VoteRequest& request) const {
  const Membership& membership = log_.membership_at(commit_).second;
  return !membership.empty() && find(membership, id) == nullptr &&
         std::pair(request.last_term, request.last_index) < std::pair(log_.term_at(commit_), commit_);
}

// Whether this member takes itself for a voter does not matter: who asks may know better.
void Raft::on(const Message& message, VoteRequest& request) {
  const bool has_all =
      std::pair(request.last_term, request.last_index) >= std::pair(log_.last_term(), log_.last_index());
  const bool has_leader = state_ == State::kLeader || now_ < heard_at_ + silence_max();
  const bool is_free = vote_.voted_for == kNobody || vote_.voted_for == message.from;
  const bool granted = has_all && (request.pre ? !has_leader : is_free);
  if (granted && !request.pre) {
    vote_.voted_for = message.from;
    election_at_ = now_ + patience();
  }
  // Two that ask within a round trip would split the vote. Once only: the other may not hear its answers.
  if (granted && state_ == State::kPreCandidate && message.from < id_ && gave_way_in_ != vote_.term) {
    gave_way_in_ = vote_.term;
    follow(kNobody, now_);
    election_at_ = now_ + patience();
  }
  answer(message,
         VoteAnswer{.pre = request.pre, .granted = granted, .removed = was_removed(message.from, request)});
}

void Raft::on(const Message& message, VoteAnswer& answer) {
  if (state_ != State::kPreCandidate && state_ != State::kCandidate) return;
  if (answer.removed) {
    removed_ = true;
    return follow(kNobody, now_);
  }
  if (!answer.granted) return;
  if (answer.pre == (state_ == State::kPreCandidate)) votes_.insert(message.from);
  if (!answer.pre && !late_votes_.empty()) late_votes_.insert(message.from);
  count_votes(now_);
}

void Raft::heard(MemberId leader, uint64_t round) {
  if (state_ != State::kFollower || leader_ != leader) follow(leader, now_);
  removed_ = false;
  heard_at_ = now_;
  election_at_ = now_ + patience();
  if (round > heard_round_) answer_due_ = true;
  heard_round_ = std::max(heard_round_, round);
}

void Raft::on(const Message& message, Append& append) {
  if (state_ == State::kLeader || !is_sound(append)) return;
  slack_.told(append.slack, now_);
  heard(message.from, append.round);
  if (installing_) return;
  // What is committed here is alike, wherever the log begins.
  const uint64_t previous = append.previous_index;
  if (previous > log_.last_index() ||
      (previous > commit_ && log_.term_at(previous) != append.previous_term)) {
    uint64_t hint = std::min(previous, log_.last_index());
    while (hint > commit_ && log_.term_at(hint) > append.previous_term) --hint;
    refused_ = {.previous_index = previous, .hint_index = hint, .hint_term = log_.term_at(hint)};
    answer_due_ = true;
    return;
  }
  for (Entry& entry : append.entries) {
    if (entry.index <= commit_) continue;
    if (entry.index <= log_.last_index()) {
      if (log_.term_at(entry.index) == entry.term) continue;
      cut_from(entry.index);
    }
    log_.append(std::move(entry));
  }
  verified_ = std::max(verified_, previous + append.entries.size());
  commit_ = std::max(commit_, std::min(append.commit, verified_));
  // A leader knows all that is committed only with an entry of its own.
  if (caught_up_at_ == kNever && append.commit == commit_ && log_.term_at(commit_) == vote_.term)
    caught_up_at_ = commit_;
  if (refused_ && refused_->previous_index <= verified_) refused_.reset();
  if (append.entries.empty() || verified_ <= durable_) answer_due_ = true;
}

void Raft::on(const Message& message, SnapshotOffer& offer) {
  if (state_ == State::kLeader) return;
  heard(message.from, offer.round);
  answer_due_ = true;
  // A late offer is of no use to who has what it was for.
  if (fetching_ || installing_ || commit_ >= offer.log_begins_behind) return;
  fetching_ = true;
  fetch_from_ = message.from;
}

void Raft::on(const Message& message, AppendAnswer& answer) {
  auto at = peers_.find(message.from);
  if (state_ != State::kLeader || at == peers_.end() || answer.match > log_.last_index()) return;
  Peer& peer = at->second;
  peer.room = answer.room;
  peer.fetching = answer.fetching;
  peer.applying = answer.applying;
  if (answer.round > peer.round) {
    peer.round = answer.round;
    const uint64_t first = rounds_.front().number;  // They are numbered without gaps.
    const Instant before = confirmed_at();
    const bool is_known = answer.round >= first && answer.round <= round_;
    const Instant asked = rounds_[is_known ? answer.round - first : 0].began;
    if (is_known) peer.answered_at = std::max(peer.answered_at, asked);
    peer.pace.answered(answer.round, now_ - asked, round_);
    if (const Instant began = confirmed_at(); began > before) slack_.measured(now_ - began, now_);
  }
  peer.match = std::max(peer.match, answer.match);
  peer.next = std::max(peer.next, peer.match + 1);
  if (!answer.refused) {
    peer.pace.has(peer.match, now_);
    peer.probing = peer.waiting = false;
  } else if (answer.previous_index > peer.match) {  // Else it is late: what it lacked then it has now.
    uint64_t hint = std::min(answer.hint_index, log_.last_index());
    while (hint > peer.match && hint >= log_.base_index() && log_.term_at(hint) > answer.hint_term) --hint;
    peer.next = std::max(hint, peer.match) + 1;
    peer.pace.refused();
    peer.probing = true;
    peer.waiting = false;
    if (peer.next <= log_.base_index()) peer.due = true;  // For an offer.
  }
  if (!peer.fetching && peer.next > log_.base_index()) peer.fetches_behind.reset();
}

void Raft::on(const Message& message, TimeoutNow& order) {
  if (message.from != leader_ || !is_voter() || installing_) return;
  stand(false, now_);
  if (order.chosen) chosen_in_ = vote_.term;
}

// ---- The disk -------------------------------------------------------------------------------

void Raft::saved(Instant now) {
  now_ = std::max(now_, now);
  CHECK(saving_);
  saved_ = *saving_;
  saving_.reset();
  // Only now does the vote, or the request for votes, leave.
  if (saved_.voted_for != kNobody && election_at_ < now_ + silence_max()) election_at_ = now_ + patience();
}

void Raft::written(uint64_t number, Instant now) {
  now_ = std::max(now_, now);
  while (!writing_.empty() && writing_.front().number <= number) {
    durable_ = std::max(durable_, writing_.front().last);
    writing_.pop_front();
  }
}

void Raft::cut_from(uint64_t index) {
  CHECK(index > commit_ && index > verified_);
  log_.cut_from(index);
  given_ = std::min(given_, index - 1);
  durable_ = std::min(durable_, index - 1);
  for (Writing& writing : writing_) writing.last = std::min(writing.last, index - 1);
}

void Raft::taken(bool ok) {
  CHECK(taking_);
  TakeSnapshot taken = *std::exchange(taking_, std::nullopt);
  snapshot_failed_at_ = ok ? kNever : applied_;
  if (ok) {
    snapshot_index_ = taken.snapshot.index;
    log_.snapshot_taken(snapshot_index_);
    log_.forget_before(taken.keep_from);
  } else if (taking_wanted_) {
    snapshot_wanted_ = taken.snapshot.index;
  }
}

bool Raft::fetched(const Snapshot& snapshot) {
  CHECK(std::exchange(fetching_, false));
  answer_due_ = true;
  if (snapshot.index <= commit_) return false;
  // It was removed meanwhile. Only while it takes itself for a member does it ask, and hear so.
  const Membership& before = log_.membership_at(std::min(snapshot.index, log_.last_index())).second;
  if (find(before, id_) != nullptr && find(snapshot.membership, id_) == nullptr) return false;
  if (snapshot.index <= log_.last_index() && log_.term_at(snapshot.index) == snapshot.term) {
    // The log has it all: what it holds behind that may count already, and stays.
    commit_ = snapshot.index;
    verified_ = std::max(verified_, commit_);
    return false;
  }
  CHECK(state_ != State::kLeader);
  if (state_ != State::kFollower) follow(kNobody, now_);
  installing_ = snapshot;
  return true;
}

void Raft::fetch_failed() {
  CHECK(std::exchange(fetching_, false));
  answer_due_ = true;
}

void Raft::installed(Instant now) {
  now_ = std::max(now_, now);
  CHECK(installing_ && !taking_);
  log_.begin_behind(*installing_);
  commit_ = applied_ = verified_ = given_ = durable_ = snapshot_index_ = installing_->index;
  writing_.clear();
  installing_.reset();
  answer_due_ = true;
}

// ---- Wishes ---------------------------------------------------------------------------------

Place Raft::append(EntryKind kind, std::shared_ptr<const Bytes> bytes) {
  Place place{.index = log_.last_index() + 1, .term = vote_.term};
  log_.append({.index = place.index, .term = place.term, .kind = kind, .bytes = std::move(bytes)});
  return place;
}

// What a voter that is away would have written is written by the others, so it counts as the fullest of them.
Room Raft::room_of_most() const {
  auto is_away = [this](const Peer& peer) { return peer.answered_at + kSilencesAway * silence_max() < now_; };
  Room least = room_;
  for (const auto& [id, peer] : peers_) {
    if (peer.room < least && !is_away(peer) && raft::is_voter(log_.membership(), id)) least = peer.room;
  }
  return majority(room_, [&](const Peer& peer) { return is_away(peer) ? least : peer.room; });
}

Status Raft::may_submit(Need need) const {
  if (!leads_) return fail(Code::kUnavailable, kNotLeader);
  if (transfer_to_ != kNobody) return fail(Code::kUnavailable, "another name node takes over; try again");
  const Room wanted = need == Need::kNormal    ? Room::kEnough
                      : need == Need::kFreeing ? Room::kLow
                                               : Room::kSpent;
  if (room_of_most() >= wanted) return {};
  if (majority(room_, [](const Peer& peer) { return peer.room; }) >= wanted)
    return fail(Code::kNoSpace,
                "a name node's disk is full, and another one is away; free some space or start that one");
  return fail(Code::kNoSpace, peers_.empty()
                                  ? "the name node's disk is full; free some space and try again"
                                  : "the disks of most name nodes are full; free some space and try again");
}

Result<Place> Raft::submit(std::vector<std::shared_ptr<const Bytes>> commands, Need need) {
  RETURN_IF_ERROR(may_submit(need));
  CHECK(!commands.empty());
  Place first{.index = log_.last_index() + 1, .term = vote_.term};
  for (auto& command : commands) append(EntryKind::kCommand, std::move(command));
  return first;
}

// Any majority of before and any of after share a member, as long as they differ by one and the change before
// is committed; that this leader's first entry is too (leads_) keeps two leaders from changing different
// things.
Result<Place> Raft::change_to(Membership membership) {
  RETURN_IF_ERROR(may_submit(Need::kUrgent));
  if (log_.membership_index() > commit_)
    return fail(Code::kUnavailable, "another change of the name nodes is under way; try again");
  Place place = append(EntryKind::kMembership, std::make_shared<const Bytes>(encode(membership)));
  meet_peers();
  return place;
}

Result<Place> Raft::change(Member member) {
  if (!leads_) return fail(Code::kUnavailable, kNotLeader);
  if (member.id == kNobody || member.address.find('\0') != std::string::npos)
    return fail(Code::kInvalid, "no such member can be");
  if (member.id == id_ && member.role != Role::kVoter)
    return fail(Code::kConflict, "this name node leads; let another one lead first");
  if (member.role == Role::kVoter && !raft::is_voter(log_.membership(), member.id)) {
    auto peer = peers_.find(member.id);
    // In a short log even one that waits for its snapshot is few entries behind.
    const bool filled = peer != peers_.end() && !peer->second.probing && !peer->second.fetching &&
                        peer->second.next > log_.base_index() &&
                        peer->second.match + settings_.message_entries >= log_.last_index();
    if (!filled) return fail(Code::kUnavailable, "it has not got everything yet; try again");
    if (peer->second.room < room_) return fail(Code::kNoSpace, "its disk is full");
  }
  Membership membership = log_.membership();
  auto at = std::ranges::find(membership, member.id, &Member::id);
  if (at == membership.end()) {
    membership.push_back(std::move(member));
  } else {
    *at = std::move(member);
  }
  return change_to(std::move(membership));
}

Result<Place> Raft::remove(MemberId id) {
  if (!leads_) return fail(Code::kUnavailable, kNotLeader);
  if (id == id_) return fail(Code::kConflict, "this name node leads; let another one lead first");
  Membership membership = log_.membership();
  if (std::erase_if(membership, [&](const Member& member) { return member.id == id; }) == 0)
    return fail(Code::kNotFound, "no such name node");
  return change_to(std::move(membership));
}

Status Raft::transfer(MemberId to, Instant now, bool chosen) {
  now_ = std::max(now_, now);
  if (state_ != State::kLeader) return fail(Code::kUnavailable, kNotLeader);
  if (to == id_ && chosen) chosen_in_ = vote_.term;
  if (to == id_) return {};
  if (to == kNobody) to = heir();
  if (to == kNobody) return fail(Code::kUnavailable, "no other name node can lead now");
  if (!raft::is_voter(log_.membership(), to))
    return fail(Code::kInvalid, "it has no vote, so it cannot lead");
  begin_transfer(to, chosen);
  return {};
}

Result<uint64_t> Raft::read(Instant now) {
  now_ = std::max(now_, now);
  if (!leads_) return fail(Code::kUnavailable, kNotLeader);
  return ++tickets_;
}

// ---- What it knows --------------------------------------------------------------------------

Snapshot Raft::snapshot_at(uint64_t index) const {
  CHECK(index >= snapshot_index_ && index <= applied_);
  return {.index = index, .term = log_.term_at(index), .membership = log_.membership_at(index).second};
}

std::vector<Raft::Progress> Raft::progress() const {
  std::vector<Progress> all;
  if (state_ != State::kLeader) return all;
  for (const Member& member : log_.membership()) {
    auto peer = peers_.find(member.id);
    if (member.id == id_) {
      all.push_back({.member = member, .match = durable_, .answered_at = now_, .room = room_});
    } else if (peer == peers_.end()) {
      all.push_back({.member = member});
    } else {
      const Peer& known = peer->second;
      all.push_back({.member = member,
                     .match = known.match,
                     .answered_at = known.answered_at,
                     .fetching = known.fetching,
                     .applying = known.applying && known.match > 0,
                     .room = known.room,
                     .pace = known.pace});
    }
  }
  return all;
}

std::string Raft::describe() const {
  std::string text;
  auto add = [&text](const char* name, uint64_t value) {
    text += std::string(" ") + name + " " + std::to_string(value);
  };
  const char* states[] = {"follower", "pre-candidate", "candidate", "leader"};
  text = std::to_string(id_) + " " + states[static_cast<int>(state_)];
  add("term", vote_.term), add("voted-for", vote_.voted_for), add("saved", saved_.term),
      add("saved-for", saved_.voted_for);
  add("leader", leader_), add("commit", commit_), add("applied", applied_), add("given", given_),
      add("durable", durable_);
  add("snapshot", snapshot_index_), add("verified", verified_);
  text += "\n log";
  for (uint64_t index = log_.base_index(); index <= log_.last_index(); ++index) {
    if (index == log_.base_index() || log_.term_at(index) != log_.term_at(index - 1))
      text += " " + std::to_string(index) + ":" + std::to_string(log_.term_at(index));
  }
  add("to", log_.last_index());
  for (const Member& member : log_.membership())
    add(member.role == Role::kVoter ? "voter" : member.role == Role::kSpare ? "spare" : "standby", member.id);
  add("since", log_.membership_index());
  for (const Writing& writing : writing_) add("writing", writing.last);
  text += saving_ ? " saving" : "";
  text += resting_ ? " resting" : "";
  text += taking_ ? " taking" : "";
  text += fetching_ ? " fetching" : "";
  text += installing_ ? " installing" : "";
  text += removed_ ? " removed" : "";
  text += words_of(room_);
  text += gave_way_in_ == vote_.term ? " gave-way" : "";
  if (state_ != State::kLeader && now_ < heard_at_ + silence_max()) text += " hears";
  for (MemberId id : votes_) add("vote", id);
  for (MemberId id : late_votes_) add("late-vote", id);
  for (const auto& [id, peer] : peers_) {
    text += "\n";
    add("peer", id), add("match", peer.match), add("next", peer.next), add("behind", round_ - peer.round);
    text += peer.probing ? " probing" : "";
    text += peer.waiting ? " waiting" : "";
    text += peer.due ? " due" : "";
    text += peer.fetching ? " fetching" : "";
    text += words_of(peer.room);
  }
  if (transfer_to_ != kNobody) add("transfer", transfer_to_);
  if (reading_) add("reading", round_ - reading_->round);
  return text + "\n";
}

}  // namespace understudy::raft
