#include "client/local/credentials.h"
#include "client/local/config_folder.h"
#include "client/local/file_text.h"
#include "common/base/json.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>


namespace understudy::client {
namespace {

namespace fs = std::filesystem;

constexpr char kAdmin[] = "admin";
constexpr char kNobody[] = "-";  // No user's name; has no token.
constexpr mode_t kOthers = 077;

Bytes from_base64(std::string_view text) {
  Bytes bytes;
  uint32_t bits = 0;
  int count = 0;
  for (char c : text) {
    constexpr std::string_view kDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t digit = kDigits.find(c);
    if (digit == kDigits.npos) break;
    bits = bits << 6 | static_cast<uint32_t>(digit);
    if ((count += 6) < 8) continue;
    count -= 8;
    bytes += static_cast<char>(bits >> count & 0xff);
  }
  return bytes;
}

// Nothing if it is not there. What others could read is theirs no longer. `root_too`: the superuser may read another's.
Result<std::optional<std::string>> read_private(const std::string& path, bool root_too = false) {
  int file = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  if (file < 0 && errno == ENOENT) return std::nullopt;
  if (file < 0) return fail(Code::kDenied, path + ": " + std::strerror(errno));
  struct stat info{};
  bool ours = fstat(file, &info) == 0 && (info.st_uid == geteuid() || (root_too && geteuid() == 0));
  if (ours && (info.st_mode & kOthers) != 0) ours = fchmod(file, 0600) == 0;
  std::string text;
  char buffer[4096];
  for (ssize_t got; ours && (got = ::read(file, buffer, sizeof buffer)) > 0;) text.append(buffer, static_cast<size_t>(got));
  close(file);
  if (!ours) return fail(Code::kDenied, path + ": belongs to another user; it is not read");
  return text;
}

// `up` keeps it beside the servers' folders once the first name node has been taken out.
std::string first_password_file(const std::string& data) {
  const std::string own = data + "/nm1/admin-credentials";
  return access(own.c_str(), F_OK) == 0 || errno != ENOENT ? own : data + "/admin-credentials";
}

}  // namespace

Credentials::Credentials(std::string data, std::string name_nodes)
    : data_(std::move(data)),
      cluster_(data_.empty() ? std::move(name_nodes) : "-"),
      file_(data_.empty() ? config_path("credentials") : data_ + "/credentials") {}

Result<std::vector<Credentials::Entry>> Credentials::read() const {
  std::vector<Entry> entries;
  if (file_.empty()) return entries;
  ASSIGN_OR_RETURN(auto text, read_private(file_));
  std::istringstream lines(text.value_or(""));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    Entry entry;
    if (!(words >> entry.cluster >> entry.user >> entry.token)) continue;
    words >> entry.chosen;
    entries.push_back(std::move(entry));
  }
  return entries;
}

Result<Login> Credentials::find(const std::string& user) {
  Login login{.user = user, .token = {}, .password = {}};
  ASSIGN_OR_RETURN(auto entries, read());
  for (const Entry& entry : entries) {
    if (login.user.empty() && entry.cluster == cluster_ && !entry.chosen.empty()) login.user = entry.user;
  }
  if (login.user.empty()) login.user = kAdmin;
  for (const Entry& entry : entries) {
    if (entry.cluster == cluster_ && entry.user == login.user) login.token = from_base64(entry.token);
  }
  found_ = login.user;
  if (data_.empty() || login.user != kAdmin) return login;
  // Of another user's cluster only root reads it, as it does where services of a user of their own run; others log in.
  auto first = read_private(first_password_file(data_), /*root_too=*/true);
  std::string name, password;
  if (first && *first && std::istringstream(**first) >> name >> password && name == kAdmin) login.password = password;
  return login;
}

Status Credentials::rewrite(const std::function<void(std::vector<Entry>&)>& change) {
  if (file_.empty()) return fail(Code::kInvalid, "HOME is not set");
  if (data_.empty()) make_folders_above(file_);
  int lock = open((file_ + ".lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (lock < 0) return fail(Code::kInvalid, file_ + ".lock cannot be written: " + std::strerror(errno));
  flock(lock, LOCK_EX);
  auto entries = read();
  Status written = entries ? Status() : std::unexpected(entries.error());
  if (entries) {
    change(*entries);
    std::string text;
    for (const Entry& entry : *entries) {
      text += entry.cluster + " " + entry.user + " " + entry.token + (entry.chosen.empty() ? "" : " chosen") + "\n";
    }
    written = replace_text(file_, text, 0600);
  }
  close(lock);
  return written;
}

void Credentials::keep(const std::string& user, const Bytes& token) {
  (void)rewrite([&](std::vector<Entry>& entries) {
    Entry kept{cluster_, user, base64(token), ""};
    std::erase_if(entries, [&](const Entry& entry) {
      const bool same = entry.cluster == cluster_ && entry.user == user;
      if (same) kept.chosen = entry.chosen;
      return same;
    });
    entries.push_back(std::move(kept));
  });
}

Bytes Credentials::kept(const std::string& user) {
  for (const Entry& entry : read().value_or(std::vector<Entry>())) {
    if (entry.cluster == cluster_ && entry.user == user) return from_base64(entry.token);
  }
  return {};
}

void Credentials::choose(const std::string& user) {
  last_choice_ = rewrite([&](std::vector<Entry>& entries) {
    std::erase_if(entries, [&](const Entry& entry) { return entry.cluster == cluster_ && entry.user == kNobody; });
    for (Entry& entry : entries) {
      if (entry.cluster == cluster_) entry.chosen = entry.user == user ? "chosen" : "";
    }
  });
  found_ = user;
}

void Credentials::forget(const std::string& user) {
  (void)rewrite([&](std::vector<Entry>& entries) {
    std::erase_if(entries, [&](const Entry& entry) { return entry.cluster == cluster_ && (entry.user == user || entry.user == kNobody); });
    if (!data_.empty() || user != found_) return;
    // Whoever leaves is nobody then, not the administrator who was here before.
    for (Entry& entry : entries) {
      if (entry.cluster == cluster_) entry.chosen.clear();
    }
    entries.push_back({cluster_, kNobody, "-", "chosen"});
  });
  found_ = kNobody;
}

void Credentials::password_changed(const std::string& user) {
  // It is no password any more, and the new one is nobody's to keep.
  if (user != kAdmin || data_.empty()) return;
  for (const char* file : {"/nm1/admin-credentials", "/admin-credentials"}) unlink((data_ + file).c_str());
}

}  // namespace understudy::client
