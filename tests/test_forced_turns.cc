// The halves of a pair fail in turn, each with versions of its own, and the other is forced to act. Returns
// are cut short. The campaign forces nobody while both disks are there.
//
// SYNC compares with the name node's rows: in the end they have to tell what the files hold.
// SEEDS=n and FIRST=k play other runs.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "tests/sim/cluster_verbs.h"
#include "tests/sim/sim_random.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr int kFiles = 8;

class ForcedTurns {
 public:
  ForcedTurns(uint64_t seed, bool rots) : stage_(make_cluster_stage(seed)), random_(seed), rots_(rots) {}

  std::string does(const std::string& line) {
    const std::string answer = stage_->runner().execute(line);
    story_ += line + "\n" + (answer.empty() ? "" : "  " + answer);
    return answer;
  }
  const std::string& story() const { return story_; }

  // Files that neither have what was written last nor say so. SYNC --back would replace its last copy.
  std::vector<std::string> silently_older() {
    std::vector<std::string> paths;
    const std::string events = does("events lost rescued divergent");
    for (const auto& [path, written] : last_written_) {
      // Nobody knows of a record that has rotted before it was announced or indexed.
      if (rots_ && !events.contains(path + ": " + written.version + " ")) continue;
      const std::string read = does("as frank: READ " + path);
      if (read.contains(written.mark) || read.contains("CORRUPT")) continue;
      if (!does("as frank: INFO " + path).contains("was lost on")) paths.push_back(path);
    }
    return paths;
  }

  void play() {
    does(random_.one_in(2) ? "start nm" : "start nm --hints off");
    for (const char* line :
         {"start ss1", "start ss1_backup", "until in-sync 30s", "as alice: CREATEFOLDER /t"})
      does(line);
    for (int file = 0; file < kFiles; ++file) does(fmt::format("as alice: PUT - /t/f{} < first", file));
    does("as alice: WAIT");
    does("partition nm -> " + away_);
    work_and_die();
    does("until serving " + acting_ + " 20s");
    for (uint64_t turns = 1 + random_.below(3); turns > 0; --turns) {
      if (random_.one_in(2)) cut_return_short();
      work_and_die();
      does("start " + acting_);
      does("run 8s");
      does("as admin: PROMOTE ss1 --force");
      does("run 3s");
    }
    if (random_.one_in(2)) cut_return_short();
    come_back();
  }

 private:
  void change(int file, bool with_name_node) {
    const std::string path = fmt::format("/t/f{}", file), mark = fmt::format("text{:03}", ++changes_);
    const std::string text = mark + std::string(changes_, 'x');  // No two have one size.
    const uint64_t kind = random_.below(with_name_node ? 13 : 12);
    if (kind < 7 || kind >= 11) last_written_.erase(path);
    if (kind < 7) {
      const std::string answer = does(kind < 5 ? fmt::format("as alice: PUT - {} < {}", path, text)
                                               : fmt::format("as alice: APPEND {} {}", path, text));
      if (const size_t at = answer.rfind(", version "); at != std::string::npos)
        last_written_[path] = {mark, answer.substr(at + 2, answer.find(',', at + 2) - at - 2)};
      written_[acting_].push_back(mark);
    } else if (kind < 11) {
      does(fmt::format("as alice: CHECKPOINT {} tag{}", path, changes_));
    } else if (kind == 11) {
      does("as alice: UNDO " + path);
    } else {
      does("as alice: DELETE " + path);
      does("as alice: UNDELETE " + path);
    }
  }

  void work(bool with_name_node) {
    for (int file = 0; file < kFiles; ++file) {
      while (random_.one_in(2)) change(file, with_name_node);
    }
  }

  void work_and_die() {
    work(true);
    does("run 1s");
    if (random_.one_in(2)) {
      for (int file = 0; file < kFiles; ++file) does(fmt::format("as alice: READ /t/f{}", file));
      does("partition nm " + acting_);
      work(false);
    }
    does("kill " + acting_);
    for (const char* line : {"cut nm ss1", "cut nm ss1_backup", "heal"}) does(line);
    std::swap(acting_, away_);
  }

  std::string any_written_by(const std::string& half) {
    const auto& marks = written_[half];
    return marks.empty() ? "nothing" : marks[random_.below(marks.size())];
  }

  void come_back() {
    if (rots_) does("rot " + away_ + " " + any_written_by(away_));
    does("start " + away_);
  }

  void cut_return_short() {
    does("slow-disk " + acting_ + " 100ms");
    come_back();
    does("until logged " + acting_ + " " + any_written_by(away_) + " 25s");
    does(fmt::format("run {}ms", 1 + random_.below(250)));
    const bool name_node_too = random_.one_in(2);
    if (name_node_too) does("kill nm");
    does("kill " + away_);
    if (name_node_too) does("start nm");
    does("slow-disk " + acting_ + " 0ms");
    does("run 70s");
  }

  std::unique_ptr<Stage> stage_;
  SimRandom random_;
  bool rots_;
  std::string story_;
  std::string acting_ = "ss1", away_ = "ss1_backup";
  std::map<std::string, std::vector<std::string>> written_;
  struct Written {
    std::string mark, version;
  };
  std::map<std::string, Written> last_written_;  // By path, unless something else has changed the file since.
  size_t changes_ = 0;
};

void check_run(uint64_t seed, bool rots) {
  ForcedTurns turns(seed, rots);
  turns.play();
  const std::string in_sync = turns.does("until in-sync 200s");
  turns.does("run 70s");
  const std::string pair = turns.does("pair");
  const std::string got = turns.does("as erin: GET -r /t copy");
  const std::string compared = turns.does("as erin: SYNC --dry-run copy /t");
  const std::vector<std::string> older = turns.silently_older();
  SCOPED_TRACE(fmt::format("FIRST={}\n{}", seed, turns.story()));
  EXPECT_EQ(in_sync, "");
  EXPECT_THAT(older, testing::IsEmpty());
  // A damaged file may be left out.
  EXPECT_THAT(got, testing::ContainsRegex(rots ? "got /t: [5-8] files" : "got /t: 8 files"));
  EXPECT_THAT(compared, HasSubstr(" 0 changes to make"));
  if (!rots) EXPECT_THAT(pair, Not(HasSubstr("lost with a disk")));
}

void check_runs(bool rots) {
  const uint64_t first = number_from_environment("FIRST", 1);
  for (uint64_t seed = first; seed < first + number_from_environment("SEEDS", 50); ++seed)
    check_run(seed, rots);
}

TEST(ForcedTurns, RowsTellWhatFilesHoldAndNothingIsLost) { check_runs(false); }
TEST(ForcedTurns, WithDamageARowTellsWhatItsFileHoldsOrALoss) { check_runs(true); }
TEST(ForcedTurns, AHintOntoAVersionThatWasSetAsideHoldsNoReturnUp) { check_run(1807, true); }
TEST(ForcedTurns, ARescueThatWasCutShortGoesOnPastADamagedVersion) { check_run(1863, true); }

}  // namespace
}  // namespace understudy::sim
