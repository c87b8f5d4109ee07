// The limits that users meet stand in one table of docs/commands.md, and are what the sources say.
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <regex>
#include <sstream>
#include <string>

namespace understudy {
namespace {

struct Constant {
  const char* file;
  const char* name;
};

const std::map<std::string, Constant> kLimits = {
    {"a name", {"common/base/path.h", "kNameSizeMax"}},
    {"a path", {"common/base/path.h", "kPathSizeMax"}},
    {"links followed on the way of a path", {"nm/catalogue/names.cc", "kLinksFollowedMax"}},
    {"a checkpoint's tag", {"ss/calls/past_calls.cc", "kTagSizeMax"}},
    {"a user's name", {"common/base/user_name.h", "kUserNameSizeMax"}},
    {"a password", {"common/crypto/password.h", "kPasswordSizeMax"}},
    {"the text of an APPEND", {"common/base/chunk_cutter.h", "kChunkSizeMax"}},
    {"a line of a script", {"client/files/local_io.cc", "kLineSizeMax"}},
    {"words in a line", {"client/shell/grammar.cc", "kWordsMax"}},
    {"what `PUT -` goes back without a spool", {"client/files/input_source.h", "kKeptBehind"}},
    {"a sentence that is opened", {"ss/core/document.h", "kSentenceSizeMax"}},
    {"a file that a sentence is opened of", {"ss/core/document.h", "kDocumentSizeMax"}},
    {"sentences open at one server", {"ss/documents/edit_sessions.h", "kSessionsMax"}},
    {"users in a file's access list", {"nm/catalogue/catalogue.h", "kAccessListMax"}},
    {"users in a folder's access list", {"nm/catalogue/rights.cc", "kFolderListMax"}},
    {"a user's requests for access that wait", {"nm/catalogue/rights.cc", "kRequestsOfUserMax"}},
    {"join tokens that hold", {"nm/calls/trust_calls.cc", "kTokensMax"}},
    {"events that are kept, beside [those of a loss](operations.md#watch)",
     {"nm/catalogue/old_events.cc", "kEventsKept"}},
    {"clients connected to one server", {"common/uv/server_process.cc", "kClientsMax"}},
};

std::string text_of(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

uint64_t number(std::string digits) {
  std::erase_if(digits, [](char c) { return c == ',' || c == '\''; });
  return std::stoull(digits);
}

// "8,192 bytes", "16 MiB", "1,000".
uint64_t documented(const std::string& text) {
  std::smatch match;
  if (!std::regex_match(text, match, std::regex("([0-9,]+)( bytes| KiB| MiB| GiB)?"))) return 0;
  const std::string unit = match[2];
  return number(match[1]) << (unit == " KiB" ? 10 : unit == " MiB" ? 20 : unit == " GiB" ? 30 : 0);
}

// Of `kName = 16 << 20;`, `= uint64_t{4} << 30;`, `= 10'000;`.
uint64_t in_source(const Constant& constant) {
  std::smatch match;
  const std::string text = text_of(constant.file);
  const std::regex line("\\b" + std::string(constant.name) +
                        " = (?:[a-z0-9_]+\\{)?([0-9']+)\\}?(?: << ([0-9]+))?;");
  if (!std::regex_search(text, match, line)) return 0;
  return number(match[1]) << (match[2].matched ? std::stoi(match[2]) : 0);
}

TEST(Limits, StandInTheDocsAsInTheSources) {
  const std::string docs = text_of("docs/commands.md");
  const size_t begin = docs.find("\n## Limits\n");
  ASSERT_NE(begin, std::string::npos) << "run from the top of the tree";
  const std::string section = docs.substr(begin, docs.find("\n## ", begin + 1) - begin);
  std::map<std::string, uint64_t> rows;
  const std::regex row("\n\\| ([^|]+) \\| ([0-9][^|]*) \\|");
  for (std::sregex_iterator at(section.begin(), section.end(), row), end; at != end; ++at)
    rows[(*at)[1]] = documented((*at)[2]);
  for (const auto& [what, constant] : kLimits) {
    ASSERT_TRUE(rows.contains(what)) << what;
    EXPECT_EQ(rows[what], in_source(constant)) << what << ": " << constant.file << " " << constant.name;
  }
  EXPECT_EQ(rows.size(), kLimits.size());
}

}  // namespace
}  // namespace understudy
