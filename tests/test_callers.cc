// Whose a request is, when a connection has shown the credentials of several users.
#include <gtest/gtest.h>

#include "common/wire/callers.h"

namespace understudy {
namespace {

TEST(Callers, ARequestIsOfWhoeverWasNamedWhileItWasOpen) {
  Callers callers;
  EXPECT_EQ(callers.since(callers.mark()), "");
  callers.name("ann");
  const Callers::Mark first = callers.mark();
  EXPECT_EQ(callers.since(first), "ann") << "nobody since: the last one";
  callers.name("bob");
  EXPECT_EQ(callers.since(first), "bob");
  const Callers::Mark second = callers.mark();
  callers.name("eve");
  EXPECT_EQ(callers.since(first), "bob,eve");
  EXPECT_EQ(callers.since(second), "eve");
  callers.name("ann");
  callers.name("eve");
  EXPECT_EQ(callers.since(first), "bob,ann,eve");
  EXPECT_EQ(callers.since(second), "ann,eve");
}

}  // namespace
}  // namespace understudy
