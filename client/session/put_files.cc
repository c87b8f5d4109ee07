#include "client/session/put_files.h"

#include "client/session/patience.h"
#include "client/session/transfer.h"
#include "common/base/chunk_hash.h"
#include "common/crypto/keyed_hash.h"
#include "common/env/env_util.h"
#include "common/wire/convert.h"

namespace understudy::client {
namespace {

// A wrong guess costs the file's request once more, and a round trip for all.
constexpr uint32_t kKeptBytesMin = 512, kKeptInRequestMin = 16 << 10;

}  // namespace

Task<std::vector<PutFiles::File>> PutFiles::run(std::vector<SmallFile> files) {
  uint64_t bytes = 0;
  files_.reserve(files.size());
  for (SmallFile& small : files) {
    bytes += small.content.size();
    File& file = files_.emplace_back();
    file.path = std::move(small.path);
    file.content = std::move(small.content);
    if (small.kept_bytes >= kKeptBytesMin && small.kept_bytes <= file.content.size())
      file.kept_bytes = small.kept_bytes;
    *file.request.mutable_request() = numbers_->next();
    put_attributes(file.request, small.attributes);
  }
  CHECK(bytes <= kChunkSizeMax);
  if (known_->calls && !files_.empty()) {
    auto putting = put_all();
    co_await putting;
  }
  co_return std::move(files_);
}

Task<void> PutFiles::put_all() {
  wire::LocateFilesRequest question;
  *question.mutable_request() = numbers_->next();
  *question.mutable_tree() = locations_->tree();
  for (const File& file : files_) question.add_paths(file.path);
  auto asking = account_->ask(wire::LOCATE_FILES, question.SerializeAsString());
  auto answer = co_await asking;
  // So refuses a name node that does not know the question: each is to be asked for by itself.
  const Code code = answer ? Code{} : answer.error().code;
  if (code == Code::kInvalid || code == Code::kDenied) {
    known_->calls = false;
    co_return;
  }
  // Asked for by itself, a name that is there takes no room at the name node.
  if (code == Code::kNoSpace) co_return;
  wire::LocateFilesReply located;
  if (answer && (!located.ParseFromString(answer->message) ||
                 located.files_size() != static_cast<int>(files_.size()))) {
    answer = std::unexpected(garbled());
  }
  if (!answer) {
    for (File& file : files_) file.done = std::unexpected(answer.error());
    co_return;
  }
  locations_->folders()->changed(located.raft_index());
  std::vector<std::vector<size_t>> of_places(static_cast<size_t>(located.places_size()));
  for (size_t i = 0; i < files_.size(); ++i) {
    auto* found = located.mutable_files(static_cast<int>(i));
    File& file = files_[i];
    const Code refusal = code_from_number(found->code());
    if (found->code() != 0) {
      if (!may_pass(refusal)) file.done = fail(refusal, std::move(*found->mutable_text()));
      continue;
    }
    if (found->place() >= of_places.size()) continue;
    file.pair = located.places(static_cast<int>(found->place())).pair();
    if (found->created()) {
      file.made = found->file_id();
      primary_->name_made(file.made);
    }
    file.request.set_file_id(found->file_id());
    file.request.set_epoch(located.places(static_cast<int>(found->place())).epoch());
    file.request.set_capability(std::move(*found->mutable_capability()));
    wire::Location own;
    own.set_durability(found->durability());
    file.request.set_durability(primary_->durability_for(own));
    of_places[found->place()].push_back(i);
  }
  TaskGroup putting(env_.executor);
  for (size_t i = 0; i < of_places.size(); ++i) {
    wire::Location place = located.places(static_cast<int>(i));
    if (place.epoch() == 0 || place.primary().address().empty() || of_places[i].empty()) continue;
    putting.spawn(put_at(std::move(place), std::move(of_places[i])));
  }
  auto ended = putting.join();
  co_await ended;
}

// No file is guessed at twice.
wire::PutFilesRequest PutFiles::request_for(const Address& server, const std::vector<size_t>& files,
                                            Bytes* body) {
  wire::PutFilesRequest request;
  size_t bytes = 0, kept = 0;
  for (size_t i : files) {
    bytes += files_[i].content.size();
    kept += files_[i].kept_bytes;
  }
  const bool guesses = known_->kept_bytes && kept >= kKeptInRequestMin && !is_loopback(server);
  const auto key = guesses ? HashKey::draw(env_.random) : std::nullopt;
  if (key) request.set_hash_key(Bytes(key->bytes()));
  body->reserve(key ? bytes - kept : bytes);
  for (size_t i : files) {
    File& file = files_[i];
    auto* one = request.add_files();
    *one->mutable_put() = file.request;
    one->set_size(static_cast<uint32_t>(file.content.size()));
    if (const uint32_t guessed = std::exchange(file.kept_bytes, 0); key && guessed > 0) {
      one->set_kept(guessed);
      one->set_kept_hash(key->hash(BytesView(file.content).substr(0, guessed)));
    }
    body->append(file.content, one->kept());
    file.sent_at = Moment::now(env_);
  }
  return request;
}

Task<void> PutFiles::put_at(wire::Location place, std::vector<size_t> files) {
  Bytes body;
  const wire::PutFilesRequest request = request_for(place.primary().address(), files, &body);
  const File& first = files_[files[0]];
  place.set_file_id(first.request.file_id());
  auto calling =
      primary_->call_at(first.path, place, wire::PUT_FILES, request.SerializeAsString(), std::move(body));
  auto outcome = co_await calling;
  wire::PutFilesReply reply;
  if (outcome.result && (!reply.ParseFromString(outcome.result->message) ||
                         reply.files_size() != static_cast<int>(files.size()))) {
    outcome.result = std::unexpected(garbled());
  }
  if (!outcome.result && outcome.result.error().code == Code::kInvalid && !request.hash_key().empty()) {
    known_->kept_bytes = false;
    co_return co_await put_at(std::move(place), std::move(files));
  }
  if (!outcome.result) {
    // So refuses a server that does not know the request.
    if (outcome.result.error().code == Code::kInvalid) known_->calls = false;
    for (size_t i : files) {
      if (outcome.sent && outcome.result.error().code != Code::kInvalid)
        files_[i].sent_to = files_[i].request.file_id();
    }
    co_return;
  }
  TaskGroup refusing(env_.executor);
  std::vector<size_t> again;
  for (size_t i = 0; i < files.size(); ++i) {
    File& file = files_[files[i]];
    auto* one = reply.mutable_files(static_cast<int>(i));
    if (one->wants_all() && request.files(static_cast<int>(i)).kept() > 0) {
      file.changed_inside =
          file.made == 0 && request.files(static_cast<int>(i)).kept() > kUnchunkedMax && known_->luck.tries();
      if (!file.changed_inside) again.push_back(files[i]);
      continue;
    }
    if (one->code() != 0) {
      Error error{code_from_number(one->code()), std::move(*one->mutable_text())};
      refusing.spawn(refused(&file, std::move(error), place));
      continue;
    }
    one->mutable_version()->set_file_id(file.request.file_id());
    file.done = std::move(*one->mutable_version());
    // Another file may have had the name before.
    locations_->doubt(file.path, Code::kMoved);
  }
  if (!again.empty()) co_await put_at(std::move(place), std::move(again));
  auto ended = refusing.join();
  co_await ended;
}

Task<void> PutFiles::refused(File* file, Error error, wire::Location place) {
  const uint64_t id = file->request.file_id();
  if (error.code == Code::kNotFound) {
    file->made = 0;  // Somebody removed it since; a put makes it again.
    co_return;
  }
  if (may_pass(error.code)) {
    if (error.code == Code::kUnavailable) file->sent_to = id;
    co_return;
  }
  if (file->made != 0 && error.code != Code::kExists) {
    auto removing = primary_->remove_unborn(file->made);
    co_await removing;
  }
  place.set_file_id(id);
  auto wording = locations_->refusal(std::move(error), file->path, std::move(place));
  file->done = std::unexpected(co_await wording);
}

}  // namespace understudy::client
