// Whether a server of a local cluster could have its old address again.
#pragma once

#include "common/env/env.h"

namespace understudy::client {

// False if somebody else listens there, or it is no address of this machine.
bool can_listen_on(const Address& address);

}  // namespace understudy::client
