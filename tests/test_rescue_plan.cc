// What becomes of the versions that only a returning half has.
#include <gtest/gtest.h>

#include "common/base/recovered.h"
#include "nm/core/rescue_plan.h"

namespace understudy {
namespace {

using Records = std::vector<wire::VersionRecord>;

// "1.2 w7": version 1.2, written by request 7. c: a checkpoint, d: a deletion, u: an UNDELETE.
wire::VersionRecord record(uint64_t epoch, uint64_t counter, char what, uint64_t request) {
  wire::VersionRecord made;
  made.mutable_version()->set_epoch(epoch);
  made.mutable_version()->set_counter(counter);
  made.set_kind(what == 'c' ? wire::CHANGE_CHECKPOINT : what == 'd' ? wire::CHANGE_DELETE : what == 'u' ? wire::CHANGE_UNDELETE : wire::CHANGE_PUT);
  made.mutable_request()->set_client(request == 0 ? 0 : 1);
  made.mutable_request()->set_sequence(request);
  return made;
}

const Records kTarget = {record(1, 2, 'w', 7), record(1, 3, 'c', 8), record(1, 4, 'w', 9)};

RescuePlan plan_rescue(const Records& source, const Records& target) {
  RescuePlanner planner(target);
  for (const auto& change : source) planner.see(change);
  return planner.plan();
}

std::string text(const RescuePlan& plan) {
  std::string text = plan.bring ? "bring" : "beside";
  for (Version version : plan.came) text += " " + (version ? version.to_string() : "-");
  if (plan.bring && plan.onto == RescuePlan::Onto::kTombstone) text += " back";
  if (plan.bring && plan.overtaken) text += (plan.onto == RescuePlan::Onto::kOvertaken ? " onto " : " past ") + std::to_string(plan.overtaken->request().sequence());
  return text;
}

TEST(RescuePlan, WhatStoodStillTakesThemAll) {
  EXPECT_EQ(text(plan_rescue({}, kTarget)), "bring - - -");
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'c', 20)}, kTarget)), "bring - - -");
}

TEST(RescuePlan, WhatChangedKeepsThemBeside) {
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 20)}, kTarget)), "beside - - -");
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'd', 20)}, kTarget)), "beside - - -");
  EXPECT_EQ(text(plan_rescue({}, {record(1, 2, 'w', 7), record(1, 3, 'd', 8)})), "beside - -");
}

TEST(RescuePlan, OneThatWasCutShortGoesOn) {
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 7)}, kTarget)), "bring 2.1 - -");
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 7), record(2, 2, 'c', 8), record(2, 3, 'w', 9)}, kTarget)), "bring 2.1 2.2 2.3");
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 7), record(2, 2, 'c', 20)}, kTarget)), "bring 2.1 - -");
}

TEST(RescuePlan, WhatCameBeforeAChangeIsNotKeptTwice) {
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 7), record(2, 2, 'w', 20)}, kTarget)), "beside 2.1 - -");
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 20), record(2, 2, 'w', 7)}, kTarget)), "beside 2.2 - -");
}

// After two failovers the acting primary may be the half with the older line.
TEST(RescuePlan, WhatWasWrittenBeforeIsOvertaken) {
  const Records later = {record(2, 1, 'w', 7), record(2, 2, 'w', 9)};
  const auto first = record(1, 2, 'w', 20), second = record(1, 3, 'w', 21);
  auto named = record(3, 1, 'c', 0);
  named.set_tag(recovered_tag(first.time_us(), {Epoch{1}, 2}));
  EXPECT_EQ(text(plan_rescue({first, second}, later)), "bring - - onto 21");
  EXPECT_EQ(text(plan_rescue({first, named}, later)), "bring - - onto 20");
  EXPECT_EQ(text(plan_rescue({first, named, record(3, 2, 'w', 7)}, later)), "bring 3.2 - past 20");
  EXPECT_EQ(text(plan_rescue({first, record(3, 1, 'w', 22)}, later)), "beside - -");
}

TEST(RescuePlan, OneThatWasCutShortGoesOnPastWhatGotNoName) {
  const Records later = {record(2, 1, 'w', 7), record(2, 2, 'w', 9)};
  auto unreadable = record(1, 2, 'w', 20), copy = record(3, 1, 'w', 7), stand_in = copy;
  unreadable.set_trimmed(true);
  *copy.mutable_came_from() = later[0].version();
  stand_in.set_tag(recovered_tag(later[0].time_us(), {Epoch{2}, 1}));
  EXPECT_EQ(text(plan_rescue({unreadable, copy}, later)), "bring 3.1 - past 20");
  EXPECT_EQ(text(plan_rescue({unreadable, stand_in}, later)), "bring 3.1 - past 20");
  EXPECT_EQ(text(plan_rescue({unreadable, record(3, 1, 'w', 7)}, later)), "beside 3.1 -");
}

TEST(RescuePlan, ARequestThatBothCarriedOutStopsNothingNewer) {
  const Records later = {record(1, 2, 'w', 6), record(1, 3, 'w', 7), record(3, 1, 'w', 9)};
  const auto own = record(2, 1, 'w', 20), repeated = record(2, 2, 'w', 7);
  auto named = record(4, 1, 'c', 0);
  named.set_tag(recovered_tag(repeated.time_us(), {Epoch{2}, 2}));
  EXPECT_EQ(text(plan_rescue({own, repeated}, later)), "bring - 2.2 - onto 7");
  EXPECT_TRUE(plan_rescue({own, repeated}, later).passes_some);
  EXPECT_EQ(text(plan_rescue({own, record(2, 2, 'w', 6)}, later)), "bring 2.2 - - onto 6");
  EXPECT_EQ(text(plan_rescue({repeated, named, record(4, 2, 'w', 6)}, later)), "bring 4.2 2.2 - past 7");
  EXPECT_EQ(text(plan_rescue({own, record(2, 2, 'w', 9)}, later)), "beside - - 2.2");
  EXPECT_EQ(text(plan_rescue({own, record(4, 1, 'w', 7)}, later)), "beside - 4.1 -");
}

TEST(RescuePlan, AnOlderDeletionStopsNothing) {
  const Records later = {record(2, 1, 'w', 7)};
  const auto written = record(1, 2, 'w', 20), deleted = record(1, 3, 'd', 0);
  EXPECT_EQ(text(plan_rescue({written, deleted}, later)), "bring - back");
  EXPECT_EQ(text(plan_rescue({written, deleted, record(1, 4, 'u', 21)}, later)), "bring - onto 21");
  EXPECT_EQ(text(plan_rescue({written, deleted, record(3, 1, 'u', 21)}, later)), "beside -");
  // The name node's own UNDELETE.
  EXPECT_EQ(text(plan_rescue({written, deleted, record(3, 1, 'u', 0)}, later)), "bring - onto 20");
  EXPECT_EQ(text(plan_rescue({deleted, record(3, 1, 'u', 0)}, later)), "bring -");
}

TEST(RescuePlan, ACopyOfSomethingOlderOvertakesNothing) {
  const Records older = {record(1, 2, 'w', 7), record(1, 3, 'w', 9)};
  EXPECT_EQ(text(plan_rescue(older, {record(2, 1, 'w', 7)})), "beside 1.2");
  EXPECT_EQ(text(plan_rescue(older, {record(2, 1, 'w', 0)})), "beside -");
  EXPECT_EQ(text(plan_rescue(older, {record(2, 1, 'w', 20), record(2, 2, 'w', 7)})), "beside - 1.2");
}

TEST(RescuePlan, ACopyIsAsOldAsItsOriginal) {
  auto copy = record(3, 1, 'w', 7);
  *copy.mutable_came_from() = record(1, 2, 'w', 7).version();
  EXPECT_EQ(text(plan_rescue({record(1, 4, 'w', 9)}, {copy})), "beside -");
  *copy.mutable_came_from() = record(2, 1, 'w', 7).version();
  EXPECT_EQ(text(plan_rescue({record(1, 4, 'w', 9)}, {copy})), "bring - onto 9");
}

std::string coming(const Records& source, const Records& target) {
  std::string text;
  for (const auto* one : yet_to_come(target, plan_rescue(source, target))) text += std::to_string(one->request().sequence()) + " ";
  return text;
}

TEST(RescuePlan, ACheckpointComesOnlyBehindTheContentThatItNames) {
  EXPECT_EQ(coming({}, kTarget), "7 8 9 ");
  EXPECT_EQ(coming({record(2, 1, 'w', 7)}, kTarget), "8 9 ");
  EXPECT_EQ(coming({record(2, 1, 'w', 7), record(2, 2, 'w', 9)}, kTarget), "");
  EXPECT_EQ(coming({record(1, 2, 'w', 20)}, {record(2, 1, 'c', 8), record(2, 2, 'w', 9)}), "9 ");
  Records trimmed = kTarget;
  trimmed[0].set_trimmed(true);
  EXPECT_EQ(coming({}, trimmed), "9 ");
  auto stand_in = record(2, 1, 'w', 7);
  stand_in.set_tag(recovered_tag(0, {Epoch{1}, 2}));
  EXPECT_EQ(coming({stand_in}, kTarget), "9 ");
}

TEST(RescuePlan, ACheckpointHasTheContentBeforeIt) {
  const auto at = [](uint64_t counter) { return Version{Epoch{1}, counter}; };
  EXPECT_EQ(content_of(kTarget, at(3)), at(2));
  EXPECT_EQ(content_of(kTarget, at(4)), at(4));
  EXPECT_EQ(content_of(kTarget, at(5)), at(5));
  EXPECT_EQ(content_of({record(1, 3, 'c', 8)}, at(3)), Version{});
}

TEST(RescuePlan, AnAppendComesAsSuchOnlyOntoItsParent) {
  const auto comes_as = [](RescuePlan plan) {
    wire::VersionRecord next;
    next.set_kind(wire::CHANGE_APPEND);
    fit_onto_line(&plan, &next);
    EXPECT_EQ(plan.onto, RescuePlan::Onto::kItsParent);
    return next.kind();
  };
  EXPECT_EQ(comes_as({}), wire::CHANGE_APPEND);
  EXPECT_EQ(comes_as({.onto = RescuePlan::Onto::kOvertaken}), wire::CHANGE_PUT);
  EXPECT_EQ(comes_as({.onto = RescuePlan::Onto::kTombstone}), wire::CHANGE_UNDELETE);
  EXPECT_EQ(comes_as({.passes_some = true}), wire::CHANGE_PUT);
  EXPECT_EQ(comes_as({.has_gaps = true}), wire::CHANGE_PUT);
}

// Requests without a number are no proof of anything.
TEST(RescuePlan, NobodysRequestsAreDifferentOnes) {
  EXPECT_EQ(text(plan_rescue({record(2, 1, 'w', 0)}, {record(1, 2, 'w', 0)})), "beside -");
}

}  // namespace
}  // namespace understudy
