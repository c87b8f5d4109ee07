#include "tests/sim/some_bytes.h"

#include "tests/sim/shuffled.h"
#include "tests/sim/sim_random.h"

namespace understudy {

Bytes some_bytes(uint64_t seed, size_t size) {
  sim::SimRandom random(sim::shuffled(seed));
  Bytes bytes(size, '\0');
  for (char& c : bytes) c = static_cast<char>(random.next());
  return bytes;
}

Bytes some_text(uint64_t seed, size_t size) {
  constexpr std::string_view kWords[] = {"the ", "server ",     "holds ",   "every ",  "file ",   "and ",
                                         "its ", "understudy ", "follows ", "each ",   "change ", "until ",
                                         "one ", "of ",         "them ",    "fails.\n"};
  sim::SimRandom random(sim::shuffled(seed));
  Bytes text;
  while (text.size() < size) text += kWords[random.next() % std::size(kWords)];
  text.resize(size);
  return text;
}

}  // namespace understudy
