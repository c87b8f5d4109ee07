// Each server's folder is copied at another moment of a random history, and most of the copies are put back.
// The campaign never sets a name node back.
//
// With one pair the outcome is known: the names are those of the newest folder, and the contents those of the
// newest half. With two, a file may have moved to where its copies are older; then the store only has to
// agree with itself. SEEDS=n and FIRST=k play other runs.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <ranges>
#include <set>

#include "tests/sim/cluster_verbs.h"
#include "tests/sim/sim_random.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using namespace std::string_literals;

struct Entry {
  size_t folder = 0;
  std::string name;
  bool is_file = false;
  bool deleted = false;
  bool shared = false;  // With carl.
  std::string content{};
};

// The first entry is the top, and is its own folder.
struct Names {
  std::vector<Entry> entries = {{.name = "t"}};

  std::string path(size_t at) const {
    return (at == 0 ? "" : path(entries[at].folder)) + "/" + entries[at].name;
  }
  bool at_or_above(size_t at, bool Entry::* flag) const {
    return entries[at].*flag || (at != 0 && at_or_above(entries[at].folder, flag));
  }
  bool is_live(size_t at) const { return !at_or_above(at, &Entry::deleted); }
  bool is_below(size_t at, size_t folder) const {
    return at == folder || (at != 0 && is_below(entries[at].folder, folder));
  }
};

class RestoredAges {
 public:
  RestoredAges(uint64_t seed, int pairs) : stage_(make_cluster_stage(seed)), random_(seed) {
    for (int pair = 1; pair <= pairs; ++pair) {
      pairs_.push_back(fmt::format("ss{}", pair));
      hosts_.insert(hosts_.end(), {pairs_.back(), pairs_.back() + "_backup"});
    }
  }

  const std::string& story() const { return story_; }

  void work_and_copy() {
    for (const std::string& host : hosts_) does("start " + host);
    for (const char* line : {"run 3s", "until in-sync 30s", "users carl", "as alice: CREATEFOLDER /t"})
      does(line);
    for (int file = 0; file < 4; ++file) make(/*is_file=*/true);
    change(6);
    for (const std::string& host : shuffled_hosts()) {
      change(random_.below(6));
      copy(host);
    }
    change(random_.below(6));
    make(/*is_file=*/true);  // An empty source would delete nothing.
    change(0);
    does("as alice: SYNC --back /t true");
  }

  void put_back() {
    for (const std::string& host : hosts_) {
      does("kill " + host);
      if (random_.one_in(6))
        ages_[host] = history_.size() - 1;
      else
        does("copy " + host + " /copy /data");
    }
    const bool apart = random_.one_in(2);
    for (const std::string& host : shuffled_hosts()) {
      does("start " + host);
      if (apart && random_.one_in(2)) does("run 30s");
    }
    does("run 60s");
    for (const std::string& pair : pairs_) {
      const std::string promote = "PROMOTE " + pair + " --force";
      if (does("as dave: STATUS").contains(promote)) does("as dave: " + promote);
    }
    EXPECT_EQ(does("until in-sync 120s"), "");
    // The copy of a file whose pair was waiting goes with the next comparison.
    if (pairs_.size() > 1 && story_.contains("as dave: PROMOTE")) does("run 11m");
  }

  // What each listed file holds, or "lost".
  std::map<std::string, std::string> read_all(const std::string& user) {
    std::map<std::string, std::string> files;
    const std::string listing = does("as " + user + ": SEARCH '*'"), losses = does("events lost");
    for (const auto line : std::views::split(listing, '\n')) {
      const std::string path(line.begin(), line.end());
      if (!path.starts_with('/') || path.ends_with('/')) continue;
      const std::string read = does("as " + user + ": READ " + path);
      const size_t begin = read.find("<"), end = read.rfind(">");
      files[path] = begin == std::string::npos ? "lost" : read.substr(begin, end + 1 - begin);
      if (begin == std::string::npos) EXPECT_THAT(losses, HasSubstr(path + ": ")) << read;
    }
    if (has_untraced()) return files;
    // An acting primary finds the neighbours of a file by their names.
    for (const std::string& path : paths_ever_) {
      if (files.contains(path)) continue;
      const std::string folder = path.substr(0, path.rfind('/') + 1);
      if (const auto other = files.lower_bound(folder); other != files.end())
        does("as " + user + ": READ " + other->first);
      EXPECT_THAT(does("as " + user + ": READ " + path), StartsWith("error: NOT_FOUND"))
          << path << " is not listed";
    }
    return files;
  }

  void check_against_history(const std::map<std::string, std::string>& files) {
    const size_t of_halves = std::max(ages_["ss1"], ages_["ss1_backup"]);
    const Names &held = history_[of_halves], &known = history_[std::max(of_halves, ages_["nm"])];
    std::map<std::string, std::string> wanted;
    for (size_t at = 0; at < known.entries.size(); ++at) {
      if (!known.entries[at].is_file || !known.is_live(at)) continue;
      const std::string path = known.path(at);
      const bool is_held = at < held.entries.size();
      wanted[path] = is_held ? held.entries[at].content : "lost";
      // Behind a tombstone any older content may be offered, or none.
      if (is_held && held.entries[at].deleted && files.contains(path)) wanted[path] = files.at(path);
      if (wanted[path] == "lost") continue;
      if (wanted[path] != known.entries[at].content)
        EXPECT_THAT(does("as erin: INFO " + path), HasSubstr("was lost")) << path;
      EXPECT_EQ(does("as carl: READ " + path).contains("DENIED"), !known.at_or_above(at, &Entry::shared))
          << path;
    }
    EXPECT_EQ(files, wanted);
  }

  void check_failover(const std::map<std::string, std::string>& files) {
    check_halves();
    for (const std::string& pair : pairs_) does("kill " + pair);
    does("run 10s");
    EXPECT_EQ(read_all("frank"), files);
    for (const std::string& pair : pairs_) does("start " + pair);
    does("run 5s");
    EXPECT_EQ(does("until in-sync 120s"), "");
  }

  void check_that_a_sync_heals() {
    does("as alice: PUT -r true /t");
    does("as alice: SYNC --delete true /t");
    does("as alice: WAIT 30s");
    does("as alice: SYNC --back /t again");
    EXPECT_THAT(does("same-tree alice true again"), StartsWith("the same"));
    EXPECT_THAT(does("summary"), StartsWith("all data is on both"));
    check_halves();
  }

 private:
  std::string does(const std::string& line) {
    const std::string answer = stage_->runner().execute(line);
    story_ += line + "\n" + (answer.empty() ? "" : "  " + answer);
    return answer;
  }

  void alice(const std::string& command) {
    EXPECT_THAT(does("as alice: " + command), Not(HasSubstr("error: ")));
  }

  std::vector<std::string> shuffled_hosts() {
    std::vector<std::string> hosts = hosts_;
    for (size_t i = hosts.size(); i > 1; --i) std::swap(hosts[i - 1], hosts[random_.below(i)]);
    return hosts;
  }

  std::optional<size_t> any(const auto& fits) {
    std::vector<size_t> some;
    for (size_t at = 0; at < now_.entries.size(); ++at) {
      if (fits(at, now_.entries[at])) some.push_back(at);
    }
    return some.empty() ? std::nullopt : std::optional(some[random_.below(some.size())]);
  }

  size_t any_folder_outside(size_t moving) {
    const auto fits = [&](size_t at, const Entry& entry) {
      return !entry.is_file && now_.is_live(at) && !now_.is_below(at, moving);
    };
    return any(fits).value_or(0);
  }

  void write(size_t at) {
    now_.entries[at].content = "<" + std::string(++numbers_, 'x') + ">";  // No two have one size.
    alice(fmt::format("PUT - {} < {}", now_.path(at), now_.entries[at].content));
  }

  void make(bool is_file) {
    const size_t at = now_.entries.size();
    now_.entries.push_back({any_folder_outside(at), fmt::format("n{}", ++numbers_), is_file});
    is_file ? write(at) : alice("CREATEFOLDER " + now_.path(at));
  }

  void change_one(size_t at) {
    Entry& entry = now_.entries[at];
    const std::string path = now_.path(at);
    const uint64_t kind = random_.below(entry.is_file ? 4 + pairs_.size() / 2 * 2 : 3);
    if (entry.deleted) {
      entry.deleted = false;
      alice("UNDELETE " + path);
    } else if (kind == 0) {
      entry.deleted = true;
      alice((entry.is_file ? "DELETE " : "DELETEFOLDER -r ") + path);
      deleted_as_[at] = path;
    } else if (kind == 1) {
      entry.folder = any_folder_outside(at);
      entry.name = fmt::format("n{}", ++numbers_);
      alice("MOVE " + path + " " + now_.path(at));
    } else if (kind == 2) {
      alice((std::exchange(entry.shared, !entry.shared) ? "REMACCESS " : "ADDACCESS -R ") + path + " carl");
    } else if (kind == 3) {
      write(at);
    } else {
      does("move " + path + " " + pairs_[random_.below(pairs_.size())]);
      does("until moved 60s");
      does("run 2s");  // No name tells of a move, only the mark.
    }
  }

  void change(uint64_t count) {
    for (; count > 0; --count) {
      const auto at = any([&](size_t one, const Entry& entry) {
        return one != 0 && now_.is_live(entry.folder) &&
               (!entry.deleted || deleted_as_[one] == now_.path(one));
      });
      at && !random_.one_in(4) ? change_one(*at) : make(!random_.one_in(3));
      for (size_t one = 0; one < now_.entries.size(); ++one) {
        if (now_.entries[one].is_file) paths_ever_.insert(now_.path(one));
      }
    }
    does("as alice: WAIT");
    history_.push_back(now_);
  }

  // Also as a snapshot of a running machine is, and before the servers are told how far the log is.
  void copy(const std::string& host) {
    ages_[host] = history_.size() - 1;
    does(random_.one_in(2) ? "run 2s" : "run 20ms");
    const uint64_t how = random_.below(3);
    if (how == 0 && host == "nm") {
      does("as admin: BACKUP /copy");
      return;
    }
    if (how == 1) does("kill " + host);
    does("copy " + host + " /data /copy");
    if (how != 1) return;
    for (const std::string& line : {"start " + host, "run 5s"s, "until in-sync 60s"s}) does(line);
  }

  // A file that counts as deleted because it was "perhaps only moved" stays on a half that has an older copy.
  bool has_untraced() { return does("events restored").contains("perhaps only moved"); }

  void check_halves() {
    if (has_untraced()) return;
    for (const std::string& pair : pairs_)
      EXPECT_THAT(does(fmt::format("halves {0} {0}_backup", pair)), HasSubstr("the same"));
  }

  std::unique_ptr<Stage> stage_;
  SimRandom random_;
  std::string story_;
  std::vector<std::string> hosts_ = {"nm"}, pairs_;
  Names now_;
  std::vector<Names> history_;
  std::map<std::string, size_t> ages_;  // By host: which of the history its folder has.
  std::map<size_t, std::string> deleted_as_;
  std::set<std::string> paths_ever_;
  size_t numbers_ = 0;
};

void check_run(uint64_t seed, int pairs) {
  RestoredAges ages(seed, pairs);
  const int failed_before =
      testing::UnitTest::GetInstance()->current_test_info()->result()->total_part_count();
  ages.work_and_copy();
  ages.put_back();
  const auto files = ages.read_all("erin");
  if (pairs == 1) ages.check_against_history(files);
  ages.check_failover(files);
  ages.check_that_a_sync_heals();
  if (testing::UnitTest::GetInstance()->current_test_info()->result()->total_part_count() > failed_before)
    ADD_FAILURE() << "FIRST=" << seed << "\n" << ages.story();
}

void check_runs(int pairs) {
  const uint64_t first = number_from_environment("FIRST", 1);
  for (uint64_t seed = first; seed < first + number_from_environment("SEEDS", 40); ++seed)
    check_run(seed, pairs);
}

TEST(RestoredAges, OnePairHasTheNewestNamesAndContentsOfAnyFolder) { check_runs(1); }
TEST(RestoredAges, TwoPairsAgreeWithTheNames) { check_runs(2); }

}  // namespace
}  // namespace understudy::sim
