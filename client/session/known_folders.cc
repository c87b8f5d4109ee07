#include "client/session/known_folders.h"

#include <algorithm>
#include <bit>
#include <string_view>
#include <utility>

#include "client/session/awake.h"
#include "common/wire/identity.pb.h"
#include "common/wire/read_files.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

constexpr size_t kFoldersMax = 10'000;
constexpr size_t kFoundMax = 10'000;
constexpr int kAskedOneByOne = 12;
constexpr int kCreditMax = 8;
constexpr Duration kPauseMin = 100ms;
constexpr Duration kPauseMax = 10s;
constexpr Duration kBehindSilence = 1s;
constexpr Duration kComesWithin = 1s;

// Up to the last slash.
std::string_view folder_in(std::string_view path) { return path.substr(0, path.rfind('/')); }

}  // namespace

wire::Location& KnownFolders::Way::to(std::string_view path) const {
  location->set_capability(capability);
  location->mutable_name()->set_folder_id(folder_id);
  location->mutable_name()->mutable_name()->assign(path.substr(path_size + 1));
  return *location;
}

KnownFolders::AtPair& KnownFolders::known_for(const std::string& path) {
  const auto expected = expected_.find(path);
  return expected == expected_.end() ? known_[{}] : known_[expected->second];
}

void KnownFolders::ask_along(wire::LocateRequest* request) {
  const std::string folder(folder_in(request->path()));
  const Folders& folders = known_for(request->path()).folders;
  auto known = folders.find(folder);
  const Instant now = env_.clock.now();
  if (known != folders.end() && (now < known->second.until || now < known->second.not_before)) return;
  request->set_with_folder(true);
  request->set_knows_pairs(expected_.contains(request->path()));
  request->set_with_tree(now < std::exchange(roams_until_, now + kLocationLife));
  if (asked_.size() > kFoldersMax) asked_.clear();
  Asked& asked = asked_[std::string(folder_in(folder))];
  if (now >= asked.until) asked = {.count = 0, .until = now + kLocationLife};
  // Ever more seldom, where they are too many or of no use.
  const auto rounds = static_cast<unsigned>(++asked.count / kAskedOneByOne);
  request->set_with_neighbours(asked.count % kAskedOneByOne == 0 && std::has_single_bit(rounds));
}

std::string KnownFolders::pair_and_folder(const std::string& path) const {
  const auto expected = expected_.find(path);
  return std::string(expected == expected_.end() ? "" : expected->second).append(folder_in(path));
}

KnownFolders::Coming::Coming(KnownFolders* folders, const std::string& path)
    : folders_(folders), key_(folders->pair_and_folder(path)) {
  auto& came = folders_->coming_[key_];
  if (!came) came = came_ = std::make_shared<Notifier>(folders_->env_.executor);
}

KnownFolders::Coming::~Coming() {
  if (!came_) return;
  folders_->coming_.erase(key_);
  came_->notify_all();
}

Task<void> KnownFolders::told_of(std::string path) {
  const auto coming = coming_.find(pair_and_folder(path));
  if (coming == coming_.end()) co_return;
  const std::shared_ptr<Notifier> came = coming->second;
  co_await wait_until(env_, came.get(), env_.clock.now() + kComesWithin);
}

void KnownFolders::heard(const std::string& path, const wire::LocateReply& reply, Instant until) {
  auto& [folders, trees] = known_for(path);
  // A bound on memory.
  if (folders.size() > kFoldersMax) folders.clear();
  Folder& folder = folders[std::string(folder_in(path))];
  folder.until = until;
  folder.way.reset();
  if (!reply.has_folder() || !path.contains('/')) return;
  const auto location = std::make_shared<wire::Location>(reply.folder());
  location->clear_file_id();
  folder.way = std::make_shared<Way>(location, reply.folder().file_id(), reply.folder().capability(),
                                     folder_in(path).size());
  if (const auto& told = reply.tree(); reply.has_tree() && path.starts_with(told.name() + "/")) {
    if (trees.size() > kFoldersMax) trees.clear();
    Folder& tree = trees[told.name()];
    tree.way = std::make_shared<Way>(location, told.folder_id(), told.capability(), told.name().size());
    tree.until = folder.until;
  }
  const std::string_view above = folder_in(folder_in(path));
  for (const auto& told : reply.neighbours()) {
    const std::string beside = std::string(above) + "/" + told.name();
    Folder& neighbour = folders[beside];
    neighbour.way = std::make_shared<Way>(location, told.folder_id(), told.capability(), beside.size());
    neighbour.until = folder.until;
  }
}

void KnownFolders::pause() { not_before_ = std::max(not_before_, env_.clock.now() + kLocationLife); }

void KnownFolders::was_silent(const std::string& server) {
  silent_until_[server] = env_.clock.now() + kBehindSilence;
}

void KnownFolders::forget_all() {
  std::exchange(known_, {});
  std::exchange(found_, {});
}

// The innermost one.
const KnownFolders::Folder* KnownFolders::tree_around(const Folders& trees, std::string_view path,
                                                      Instant now) {
  for (std::string_view top = path; !trees.empty() && top.contains('/');) {
    top = folder_in(top);
    if (path.size() - top.size() - 1 > kPathByNameBytesMax) break;
    if (auto known = trees.find(top); known != trees.end() && now < known->second.until)
      return &known->second;
  }
  return nullptr;
}

const wire::Location* KnownFolders::place_of(const std::string& path, Start* start) {
  const Instant now = env_.clock.now();
  const auto& [folders, trees] = known_for(path);
  auto known = folders.find(folder_in(path));
  start->of_tree = known == folders.end() || (now >= known->second.until && now >= known->second.not_before);
  const Folder* folder = start->of_tree ? tree_around(trees, path, now) : &known->second;
  if (folder == nullptr || !folder->way || now < not_before_ || now < folder->not_before) return nullptr;
  const auto silent = silent_until_.find(folder->way->location->primary().server());
  if (silent != silent_until_.end() && now < silent->second) return nullptr;
  start->path_size = folder->way->path_size;
  wire::Location& location = folder->way->to(path);
  location.mutable_name()->set_meta_version(index_);
  return &location;
}

void KnownFolders::ended(const std::string& path, Start start, End end, uint64_t file_id) {
  const Instant now = env_.clock.now();
  Folders& all = start.of_tree ? known_for(path).trees : known_for(path).folders;
  auto known = all.find(std::string_view(path).substr(0, start.path_size));
  if (known == all.end()) return;
  Folder& folder = known->second;
  if (end == End::kFound) {
    if (start.of_tree) roams_until_ = now + kLocationLife;
    folder.credit = std::min(folder.credit + 1, kCreditMax);
    folder.pause = {};
    if (found_.size() > kFoundMax) found_.clear();
    found_[path] = {folder.way, file_id, now};
  } else if (now >= folder.not_before && --folder.credit < 0) {
    // What else was under way fails within this pause, and does not lengthen it.
    folder.credit = 0;
    folder.pause = std::clamp(folder.pause * 2, kPauseMin, kPauseMax);
    folder.not_before = now + folder.pause;
  }
}

std::optional<KnownFolders::Place> KnownFolders::last_place_of(const std::string& path) const {
  auto known = found_.find(path);
  if (known == found_.end() || !known->second.way) return std::nullopt;
  Place place{known->second.way->to(path), known->second.at + kLocationLifeAlone};
  place.location.set_file_id(known->second.file_id);
  place.location.set_right(wire::RIGHT_READ);
  return place;
}

}  // namespace understudy::client
