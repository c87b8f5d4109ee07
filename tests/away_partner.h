// The partner of a store on its own: it has nothing to give, and keeps what it is told.
#pragma once

#include <string>
#include <vector>

#include "ss/store/partner.h"

namespace understudy {

class AwayPartner : public Partner {
 public:
  Task<Result<Bytes>> chunk(FileId, ChunkHash, Version) override { co_return away(); }
  Task<Result<wire::VersionRecord>> version(FileId, Version, Version) override { co_return away(); }
  Task<Result<wire::FetchedFile>> past(FileId, Version, Version) override { co_return away(); }
  Task<Result<wire::NameRecord>> name(FileId) override { co_return away(); }
  Task<Result<Kept>> kept(std::vector<FileId>) override { co_return Kept{}; }
  Task<Result<std::set<FileId>>> own(std::vector<FileId>) override { co_return away(); }
  void report(wire::Event event) override {
    kinds.push_back(event.kind());
    told.push_back(event.kind() + ": " + event.text());
  }
  std::vector<std::string> kinds, told;

 private:
  static std::unexpected<Error> away() { return fail(Code::kUnavailable, "away"); }
};

}  // namespace understudy
