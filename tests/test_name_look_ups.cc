// Dialling by name while the name server is slow or gone. This program answers the look-ups itself.
#include <dlfcn.h>
#include <gtest/gtest.h>
#include <netdb.h>

#include <atomic>

#include "common/uv/uv_runtime.h"

static std::atomic<bool> look_ups_wait = false;
static std::atomic<int> look_up_error = 0;

namespace understudy {
namespace {

using namespace std::chrono_literals;

class NameLookUps : public testing::Test {
 protected:
  NameLookUps() { look_up_error = 0; }
  ~NameLookUps() override { let_them_answer(); }
  static void let_them_answer() {
    look_ups_wait = false;
    look_ups_wait.notify_all();
  }
  Task<void> dial_into(Duration timeout, std::string* error) {
    const Address local = listener_->local();
    auto connected = co_await runtime_.env().net.connect("nm.test" + local.substr(local.rfind(':')), timeout);
    if (!connected) *error = connected.error().to_string();
  }
  // Its error.
  std::string dial(Duration timeout = 30s) {
    std::string error;
    runtime_.run(dial_into(timeout, &error));
    return error;
  }

  UvRuntime runtime_;
  std::unique_ptr<Listener> listener_ = runtime_.env().net.listen("127.0.0.1:0").value();
};

TEST_F(NameLookUps, AnAnswerThatCameTooLateServesTheNextTry) {
  look_ups_wait = true;
  EXPECT_TRUE(dial(1s).contains("DNS"));
  look_up_error = EAI_AGAIN;
  let_them_answer();
  for (int tries = 0; !dial().empty(); ++tries) ASSERT_LT(tries, 100'000);
}

TEST_F(NameLookUps, AKnownAddressDoesNotWaitForTheAnswer) {
  ASSERT_EQ(dial(), "");
  look_ups_wait = true;
  EXPECT_EQ(dial(), "");
}

TEST_F(NameLookUps, ANameThatIsNoMoreIsForgotten) {
  ASSERT_EQ(dial(), "");
  look_up_error = EAI_NONAME;
  for (int tries = 0; dial().empty(); ++tries) ASSERT_LT(tries, 10);
  look_up_error = EAI_AGAIN;
  EXPECT_NE(dial(), "");
}

}  // namespace
}  // namespace understudy

extern "C" int getaddrinfo(const char*, const char* port, const addrinfo* hints, addrinfo** found) {
  const int error = look_up_error;
  look_ups_wait.wait(true);
  if (error != 0) return error;
  return reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"))("127.0.0.1", port, hints,
                                                                                   found);
}
