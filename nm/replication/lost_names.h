// A half whose log lost the record of a name, of its removal or of a deletion. Its job ended long ago, and a
// comparison brings things only from the acting primary to the other half, so the two would differ for ever.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

struct ListedHalf {
  std::string server;
  const std::map<uint64_t, wire::FileDigest>* listed = nullptr;  // Of some partitions.
};

// Queues for `half` what `other` shows it to have lost. All pointers outlive it.
Task<Status> queue_lost_names(Catalogue* catalogue, Proposer* proposer, ServerLinks* links, ListedHalf half,
                              ListedHalf other);

}  // namespace understudy
