// Many small files written at once: one question to the name node, and one request to each acting primary.
// What does not go smoothly there goes on by itself, under the same request number, as a put of its own does:
// another server acts, the name is gone, or a server is older than these calls.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/session/account.h"
#include "client/session/acting_primary.h"
#include "client/session/locations.h"
#include "client/session/patch_luck.h"
#include "client/session/patience.h"
#include "client/session/request_numbers.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {

struct SmallFile {
  std::string path;
  Bytes content;
  Attributes attributes;
  // So many bytes at its beginning may be the whole of the newest version. If they are, they need not travel.
  uint32_t kept_bytes = 0;
};

class PutFiles {
 public:
  struct File {
    std::string path;
    Bytes content;
    uint32_t kept_bytes = 0;
    wire::PutRequest request;
    std::optional<Result<wire::VersionReply>> done;  // Nothing: it goes on by itself.
    bool changed_inside = false;  // It does so as an upload, because it has chunks to patch.
    std::string pair;             // Empty: not known.
    // As in ActingPrimary::Call.
    uint64_t made = 0;
    uint64_t sent_to = 0;
    Moment sent_at{};
  };

  // To the servers, as far as this session has seen.
  struct Known {
    bool calls = true;
    bool kept_bytes = true;
    PatchLuck luck = PatchLuck::of_files();
  };

  // All outlive it.
  PutFiles(Env& env, Account* account, Locations* locations, ActingPrimary* primary, RequestNumbers* numbers,
           Known* known)
      : env_(env),
        account_(account),
        locations_(locations),
        primary_(primary),
        numbers_(numbers),
        known_(known) {}

  // At most a chunk in all.
  Task<std::vector<File>> run(std::vector<SmallFile> files);

 private:
  Task<void> put_all();
  // These, at the acting primary of a pair.
  Task<void> put_at(wire::Location place, std::vector<size_t> files);
  wire::PutFilesRequest request_for(const Address& server, const std::vector<size_t>& files, Bytes* body);
  Task<void> refused(File* file, Error error, wire::Location place);

  Env& env_;
  Account* account_;
  Locations* locations_;
  ActingPrimary* primary_;
  RequestNumbers* numbers_;
  Known* known_;
  std::vector<File> files_;
};

}  // namespace understudy::client
