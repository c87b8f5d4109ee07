#include "client/session/known_folders.h"

#include <algorithm>
#include <bit>
#include <string_view>

#include "common/wire/identity.pb.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

constexpr size_t kFoldersMax = 10'000;
constexpr size_t kFoundMax = 10'000;
constexpr int kAskedOneByOne = 12;
constexpr int kCreditMax = 8;
constexpr Duration kPauseMin = 100ms;
constexpr Duration kPauseMax = 10s;
// A server that is silent is asked by way of the name node, which knows whether another one acts.
constexpr Duration kBehindSilence = 1s;

// Up to the last slash, and behind it.
std::string_view folder_in(std::string_view path) { return path.substr(0, path.rfind('/')); }
std::string_view name_in(std::string_view path) { return path.substr(path.rfind('/') + 1); }

}  // namespace

void KnownFolders::ask_along(wire::LocateRequest* request) {
  const std::string folder(folder_in(request->path()));
  auto known = folders_.find(folder);
  const Instant now = env_.clock.now();
  if (known != folders_.end() && (now < known->second.until || now < known->second.not_before)) return;
  request->set_with_folder(true);
  if (asked_.size() > kFoldersMax) asked_.clear();
  Asked& asked = asked_[std::string(folder_in(folder))];
  if (now >= asked.until) asked = {.count = 0, .until = now + kLocationLife};
  // Ever more seldom, where they are too many or of no use.
  const auto rounds = static_cast<unsigned>(++asked.count / kAskedOneByOne);
  request->set_with_neighbours(asked.count % kAskedOneByOne == 0 && std::has_single_bit(rounds));
}

void KnownFolders::heard(const std::string& path, const wire::LocateReply& reply) {
  // A bound on memory.
  if (folders_.size() > kFoldersMax) folders_.clear();
  Folder& folder = folders_[std::string(folder_in(path))];
  folder.until = env_.clock.now() + kLocationLife;
  folder.location.reset();
  if (!reply.has_folder()) return;
  folder.location = std::make_shared<wire::Location>(reply.folder());
  folder.location->mutable_name()->set_folder_id(reply.folder().file_id());
  folder.location->clear_file_id();
  const std::string_view above = folder_in(folder_in(path));
  for (const auto& told : reply.neighbours()) {
    auto location = std::make_shared<wire::Location>(*folder.location);
    location->mutable_name()->set_folder_id(told.folder_id());
    location->set_capability(told.capability());
    Folder& neighbour = folders_[std::string(above) + "/" + told.name()];
    neighbour.location = std::move(location);
    neighbour.until = folder.until;
  }
}

void KnownFolders::pause() { not_before_ = std::max(not_before_, env_.clock.now() + kLocationLife); }

void KnownFolders::forget_all() {
  folders_.clear();
  found_.clear();
}

const wire::Location* KnownFolders::place_of(const std::string& path) {
  const Instant now = env_.clock.now();
  auto known = folders_.find(std::string(folder_in(path)));
  if (known == folders_.end() || !known->second.location || now < not_before_) return nullptr;
  const Folder& folder = known->second;
  if (now >= folder.until || now < folder.not_before) return nullptr;
  folder.location->mutable_name()->set_name(std::string(name_in(path)));
  folder.location->mutable_name()->set_meta_version(index_);
  return folder.location.get();
}

void KnownFolders::ended(const std::string& path, End end, uint64_t file_id) {
  const Instant now = env_.clock.now();
  if (end == End::kSilence) not_before_ = std::max(not_before_, now + kBehindSilence);
  auto known = folders_.find(std::string(folder_in(path)));
  if (known == folders_.end()) return;
  Folder& folder = known->second;
  if (end == End::kFound) {
    folder.credit = std::min(folder.credit + 1, kCreditMax);
    folder.pause = {};
    if (found_.size() > kFoundMax) found_.clear();
    found_[path] = {folder.location, file_id, now};
  } else if (--folder.credit < 0) {
    folder.credit = 0;
    folder.pause = std::clamp(folder.pause * 2, kPauseMin, kPauseMax);
    folder.not_before = now + folder.pause;
  }
}

std::optional<KnownFolders::Place> KnownFolders::last_place_of(const std::string& path) const {
  auto known = found_.find(path);
  if (known == found_.end() || !known->second.folder) return std::nullopt;
  Place place{*known->second.folder, known->second.at + kLocationLifeAlone};
  place.location.set_file_id(known->second.file_id);
  place.location.set_right(wire::RIGHT_READ);
  place.location.mutable_name()->set_name(std::string(name_in(path)));
  return place;
}

}  // namespace understudy::client
