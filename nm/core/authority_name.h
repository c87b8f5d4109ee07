// The names of authorities tell which of two came later: "cluster authority 5e6f7a8b 2 after 1a2b3c4d" came
// two rotations after "cluster authority 1a2b3c4d". Dates cannot tell it, because clocks may be wrong.
#pragma once

#include <string>
#include <string_view>

namespace understudy {

// `mark` is a random word. `replaced` is the name of the authority before; empty: there is none.
std::string authority_name(std::string_view mark, std::string_view replaced);

// False both ways if their names do not go back to the same one: older programs name each like a first one.
bool is_later_authority(std::string_view name, std::string_view than);

}  // namespace understudy
