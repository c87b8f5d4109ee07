// Which processes share a machine, as far as its failure goes.
#pragma once

#include <string>

namespace understudy {

// Of ProcessIdentity::machine, without what only tells its containers apart.
inline std::string whole_machine(const std::string& machine) { return machine.substr(0, machine.find('/')); }

}  // namespace understudy
