#include "client/local/known_name_nodes.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "client/local/config_folder.h"
#include "client/shell/options.h"
#include "common/base/settings_text.h"

namespace understudy::client {
namespace {

constexpr size_t kKnownClustersMax = 200;
constexpr size_t kAddressesMax = 32;

std::string known_file() { return config_path("name-nodes"); }

void add_missing(std::vector<Address>* all, const std::vector<Address>& more) {
  for (const Address& address : more) {
    if (!address.empty() && all->size() < kAddressesMax && std::ranges::find(*all, address) == all->end())
      all->push_back(address);
  }
}

}  // namespace

KnownNameNodes::KnownNameNodes(std::vector<Address> given)
    : file_(known_file()), given_(join_addresses(given)), first_(std::move(given)) {
  std::ifstream file(file_);
  for (std::string cluster, known; file >> cluster >> known;) {
    if (cluster == given_) add_missing(&known_, split_list(known));
  }
}

std::vector<Address> KnownNameNodes::all() const {
  std::vector<Address> all;
  if (!known_.empty() && std::ranges::count(first_, known_.front()) > 0) all.push_back(known_.front());
  add_missing(&all, first_);
  add_missing(&all, known_);
  return all;
}

void KnownNameNodes::answers(const Address& at) {
  if (first_.size() > 1 && std::ranges::count(first_, at) > 0) answering_ = at;
}

void KnownNameNodes::heard(std::vector<Address> name_nodes) {
  std::vector<Address> now;
  // As when host names were given, and the name nodes go by numbers.
  if (!name_nodes.empty() && std::ranges::count(first_, name_nodes.front()) == 0)
    add_missing(&now, {answering_});
  add_missing(&now, name_nodes);
  if (now == (known_.empty() ? first_ : known_) || file_.empty()) return;
  known_ = now;
  std::vector<std::string> lines;
  std::ifstream file(file_);
  for (std::string cluster, known; file >> cluster >> known;) {
    if (cluster != given_) lines.push_back(cluster + " " + known);
  }
  file.close();
  if (!now.empty() && now != first_) lines.push_back(given_ + " " + join_addresses(now));
  if (lines.size() > kKnownClustersMax) lines.erase(lines.begin());
  std::error_code error;
  make_folders_above(file_);
  const std::string written = file_ + "." + std::to_string(getpid());
  std::ofstream out(written, std::ios::trunc);
  for (const std::string& line : lines) out << line << "\n";
  out.close();
  if (out) std::filesystem::rename(written, file_, error);
  if (!out || error) std::filesystem::remove(written, error);
}

}  // namespace understudy::client
