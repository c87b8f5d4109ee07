// Who may do what with a shared folder and what is in it: each command by each kind of user, and the same
// behind a failover, a restart of the name node and a MOVE. docs/security.md has the table for people.
#include <gtest/gtest.h>

#include "tests/sim/cluster_verbs.h"

namespace understudy::sim {
namespace {

// {d}: the folder, which ann owns and whose list lets ben write, carl read, and the group of gina read. dora
// stands nowhere, observer is an administrator. {n}: another name each time.
constexpr char kReaders[] = "ann ben carl gina observer";
constexpr char kWriters[] = "ann ben observer";
constexpr char kOwners[] = "ann observer";
struct Row {
  std::string command;
  std::string who;
  std::string before;  // What has to be there.
};
const std::vector<Row> kTable = {
    {"READ {d}/f", kReaders, ""},
    {"READ {d}/sub/deep", kReaders, ""},
    {"STREAM {d}/sub/deep", kReaders, ""},
    {"GET {d}/f /out-{n}", kReaders, ""},
    {"INFO {d}/f", kReaders, ""},
    {"INFO {d}", kReaders, ""},
    {"EXPLAIN {d}/f", kReaders, ""},
    {"HISTORY {d}/f", kReaders, ""},
    {"LISTCHECKPOINTS {d}/f", kReaders, ""},
    {"VIEWCHECKPOINT {d}/f first", kReaders, ""},
    {"LOCKS {d}/f", kReaders, ""},
    {"APPEND {d}/f more", kWriters, ""},
    {"PUT - {d}/f < text", kWriters, ""},
    {"WRITE {d}/f 0 --edit '0 {n}'", kWriters, ""},
    {"UNDO {d}/f", kWriters, ""},
    {"CHECKPOINT {d}/f tag-{n}", kWriters, ""},
    {"REVERT {d}/f first", kWriters, ""},
    {"CREATE {d}/{n}", kWriters, ""},
    {"CREATEFOLDER {d}/{n}", kWriters, ""},
    {"MOVE /{n} {d}/sub", kWriters, "as {u}: CREATE /{n}"},
    {"ADDACCESS -R {d}/f eve", kOwners, ""},
    {"ADDACCESS -R {d} eve", kOwners, ""},
    {"REMACCESS {d}/{n} eve", kOwners, "as ann: CREATE {d}/{n}; as ann: ADDACCESS -W {d}/{n} eve"},
    {"GIVE {d}/f ann", kOwners, ""},
    {"SETDURABILITY {d} async", kOwners, ""},
    {"SETPLACE {d} ss1", kOwners, ""},
    {"MOVE {d}/f {d}/f", kOwners, ""},
    {"DELETE {d}/{n}", kWriters, "as ben: CREATE {d}/{n}"},
    {"DELETE {d}/{n}", kOwners, "as observer: CREATE {d}/{n}"},
    {"DELETEFOLDER -r {d}/{n}", kOwners, "as ann: CREATEFOLDER {d}/{n}; as ann: CREATE {d}/{n}/f"},
    {"UNDELETE {d}/{n}", kOwners, "as ann: CREATE {d}/{n}; as ann: DELETE {d}/{n}"},
    {"BALANCE --dry-run", "observer", ""},
    {"RETIRE ss1 --cancel", "observer", ""},
    {"ADDGROUP {n}", "observer", ""},
    {"ADDGROUP readers gina", "observer", ""},
    {"REMGROUP {n}", "observer", "as observer: ADDGROUP {n}"},
};

std::string filled(std::string text, std::string_view place, const std::string& with) {
  for (size_t at = 0; (at = text.find(place, at)) != text.npos; at += with.size())
    text.replace(at, place.size(), with);
  return text;
}

class RightsTable : public testing::Test {
 protected:
  std::string run(const std::string& line) { return stage_->runner().execute(line); }
  void must(const std::string& line) {
    const std::string output = run(line);
    EXPECT_EQ(output.find("error"), std::string::npos) << line << ": " << output;
  }

  void check(const std::string& when, const std::string& folder) {
    SCOPED_TRACE(when);
    for (const Row& row : kTable) {
      for (const std::string user : {"ann", "ben", "carl", "gina", "dora", "observer"}) {
        const std::string name = "n" + std::to_string(++names_);
        auto filled_in = [&](const std::string& text) {
          return filled(filled(filled(text, "{d}", folder), "{n}", name), "{u}", user);
        };
        const std::string before = filled_in(row.before);
        for (size_t at = 0; at < before.size();) {
          const size_t end = std::min(before.find("; ", at), before.size());
          must(before.substr(at, end - at));
          at = end + 2;
        }
        const std::string command = filled_in(row.command);
        const std::string output = run("as " + user + ": " + command);
        const bool may = (" " + row.who + " ").contains(" " + user + " ");
        EXPECT_EQ(!output.contains("DENIED"), may) << user << ": " << command << "\n" << output;
        if (may) EXPECT_FALSE(output.contains("error")) << user << ": " << command << "\n" << output;
      }
    }
  }

  std::unique_ptr<Stage> stage_ = make_cluster_stage(1);
  int names_ = 0;
};

TEST_F(RightsTable, HoldsWhateverHappens) {
  for (const char* line :
       {"start nm", "start ss1", "start ss1_backup", "until in-sync 30s", "users ann ben carl gina dora eve",
        "as observer: ADDGROUP readers gina", "as ann: CREATEFOLDER /team", "as ann: CREATEFOLDER /team/sub",
        "as ann: PUT - /team/f < text", "as ann: PUT - /team/sub/deep < text",
        "as ann: ADDACCESS -W /team ben", "as ann: ADDACCESS -R /team carl",
        "as ann: ADDACCESS -R /team @readers", "as ann: CHECKPOINT /team/f first"}) {
    must(line);
  }
  check("at first", "/team");
  for (const char* line : {"as ann: WAIT", "kill ss1", "until serving ss1_backup 20s"}) must(line);
  check("behind a failover", "/team");
  for (const char* line : {"start ss1", "until serving ss1 60s", "until in-sync 60s", "kill nm", "start nm",
                           "until serving ss1 60s"})
    must(line);
  check("behind a restart of the name node", "/team");
  for (const char* line :
       {"as eve: CREATEFOLDER /eve", "as eve: ADDACCESS -W /eve ann", "as ann: MOVE /team /eve"})
    must(line);
  check("behind a MOVE", "/eve/team");
  // What it came into counts too.
  EXPECT_FALSE(run("as eve: READ /eve/team/f").contains("error"));
}

TEST_F(RightsTable, RequestsInARemovedFolderHideNoOthers) {
  for (const char* line : {"start nm", "start ss1", "start ss1_backup", "until in-sync 30s",
                           "users ann ben carl", "as ann: CREATEFOLDER /q", "as ann: CREATE /z"})
    must(line);
  for (int n = 0; n < 1000; ++n) {
    must("as ann: CREATEFOLDER /q/" + std::to_string(n));
    must("as ben: REQUESTACCESS -R /q/" + std::to_string(n));
  }
  must("as ann: DELETEFOLDER -r /q");
  must("as carl: REQUESTACCESS -R /z");
  EXPECT_TRUE(run("as ann: VIEWREQUESTS").contains("carl asks to read /z"));
}

TEST_F(RightsTable, AnOlderCopyGivesNothingBackAmongManyPeople) {
  for (const char* line : {"start nm", "start ss1", "start ss1_backup", "until in-sync 30s"}) must(line);
  std::string all = " ann ben";
  for (int n = 0; n < 150; ++n) all += " u" + std::to_string(n);
  must("users" + all);
  for (int n = 0; n < 150; ++n) must("as admin: ADDGROUP " + std::string(28, 'g') + std::to_string(n) + all);
  for (const char* line :
       {"as admin: ADDGROUP staff ben", "as admin: PUT - /f < text", "as admin: ADDACCESS -R /f @staff",
        "as admin: ADDACCESS -R /f ann", "as admin: WAIT", "as admin: BACKUP /copy", "as admin: DELUSER ann",
        "as admin: REMGROUP staff ben", "kill nm", "start nm --data /copy", "until serving ss1 60s"})
    must(line);
  EXPECT_TRUE(run("as ann: READ /f").contains("UNAUTHENTICATED"));
  EXPECT_TRUE(run("as ben: READ /f").contains("DENIED"));
}

}  // namespace
}  // namespace understudy::sim
