// What a half has lost to damage and its partner has not got yet may stand in the hints for that partner.
#pragma once

#include <optional>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/integrity.pb.h"
#include "common/wire/peer.h"
#include "nm/catalogue/types.h"

namespace understudy {

class Catalogue;
class HintPlaces;

// What `partner` would answer if it had its hints, to a request for a chunk or for one version with its
// content. Nothing: they do not have that, or cannot be read now. The pointers outlive the call.
Task<std::optional<Reply>> fetch_from_hints(Env& env, Catalogue* catalogue, HintPlaces* places,
                                            ServerId partner, wire::PartnerFetchRequest request);

}  // namespace understudy
