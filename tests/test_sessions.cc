// Log-ins when many come at once: what is hashed, how many at a time, for whom, and who is told to come
// again.
#include <gmock/gmock.h>

#include <deque>

#include "nm/access/sessions.h"
#include "nm/catalogue/proposer.h"
#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// Work ends when the test says so.
class SlowWorkers final : public Workers {
 public:
  explicit SlowWorkers(Executor& executor) : executor_(executor) {}
  Future<Unit> run(std::function<void()> work) override {
    ++begun;
    waiting_.emplace_back(std::move(work), Promise<Unit>(executor_));
    return waiting_.back().second.future();
  }
  void end_all() {
    for (auto& [work, promise] : std::exchange(waiting_, {})) {
      work();
      promise.try_set({});
    }
  }
  size_t running() const { return waiting_.size(); }
  size_t begun = 0;

 private:
  Executor& executor_;
  std::deque<std::pair<std::function<void()>, Promise<Unit>>> waiting_;
};

class SessionsTest : public CatalogueTest, public Proposer {
 protected:
  void SetUp() override {
    CatalogueTest::SetUp();
    IdentityOptions options{
        .password_cost = {.log2_n = 4, .r = 1, .p = 1}, .hashes_at_once = 2, .first_password = "right-right"};
    sessions_ = std::make_unique<Sessions>(env_, options, catalogue_.get(), this);
    tasks_.spawn(begin(sessions_.get()));
    ASSERT_TRUE(world_.run_until([&] { return catalogue_->user(kFirstUser).has_value(); }, 10s));
  }
  void TearDown() override {
    tasks_.cancel();
    sessions_.reset();
    CatalogueTest::TearDown();
  }
  Task<Result<wire::CommandOutcome>> propose(wire::Command command) override {
    co_return apply(std::move(command));
  }

  struct Attempt {
    bool left = false;
    std::optional<Result<wire::LoginReply>> reply;
    std::string said() const {
      if (!reply) return "nothing yet";
      if (!*reply) return reply->error().to_string();
      return (*reply)->token().empty() ? "come again" : "in";
    }
  };
  static Task<void> begin(Sessions* sessions) { (void)co_await sessions->begin("/nm"); }
  static Task<void> log_in(Sessions* sessions, wire::LoginRequest request, LoginFrom from, Attempt* attempt) {
    attempt->reply.emplace(co_await sessions->login(std::move(request), std::move(from)));
  }
  Attempt* log_in(const std::string& password, const std::string& host = "h", Bytes known_by = {}) {
    Attempt* attempt = &attempts_.emplace_back();
    wire::LoginRequest request;
    request.set_user(kFirstUser);
    request.set_password(password);
    request.set_known_by(std::move(known_by));
    request.set_may_wait(true);
    tasks_.spawn(
        log_in(sessions_.get(), std::move(request), {host, [attempt] { return attempt->left; }}, attempt));
    world_.run_for(1ms);
    return attempt;
  }
  void log_in_from_hosts(int hosts) {
    for (int i = 0; i < hosts; ++i) log_in("right-right", "host" + std::to_string(i));
  }
  void end_hashes() {
    while (workers_.running() > 0) {
      workers_.end_all();
      world_.run_for(1ms);
    }
  }
  size_t said(const std::string& what) {
    return static_cast<size_t>(
        std::ranges::count_if(attempts_, [&](const Attempt& attempt) { return attempt.said() == what; }));
  }

  SlowWorkers workers_{process_->env().executor};
  Env env_{process_->env().clock,    process_->env().net,      process_->env().disk,
           process_->env().random,   process_->env().executor, workers_,
           process_->env().processes};
  std::unique_ptr<Sessions> sessions_;
  std::deque<Attempt> attempts_;
  TaskGroup tasks_{process_->env().executor};
};

TEST_F(SessionsTest, AsManyAreHashedAtOnceAsThereAreProcessors) {
  log_in_from_hosts(10);
  EXPECT_EQ(workers_.running(), 2u);
  end_hashes();
  EXPECT_EQ(said("in"), 10u);
}

TEST_F(SessionsTest, CommandsThatStartTogetherShareTheirHashes) {
  for (int i = 0; i < 200; ++i) log_in("right-right");
  for (int i = 0; i < 100; ++i) log_in("old-password");
  end_hashes();
  EXPECT_EQ(said("in"), 200u);
  EXPECT_EQ(said("UNAUTHENTICATED: wrong user or password"), 100u);
  EXPECT_EQ(workers_.begun, 4u);
  log_in("right-right");
  EXPECT_EQ(workers_.begun, 5u);
}

TEST_F(SessionsTest, EqualTriesDoNotPileUpWithoutEnd) {
  for (int i = 0; i < 1100; ++i) log_in("right-right");
  EXPECT_GT(said("come again"), 50u);
  end_hashes();
  attempts_.clear();
  for (int i = 0; i < 100; ++i) log_in(std::string(2000, 'x'));
  EXPECT_GT(said("come again"), 30u);
}

TEST_F(SessionsTest, AHashThatIsSharedLetsNobodyGuessWhoIsHeldUp) {
  for (uint32_t i = 1; i < LoginThrottle::kGuessesAtOnce; ++i) {
    log_in("guess-" + std::to_string(i));
    end_hashes();
  }
  log_in("the last guess");
  auto first = log_in("right-right");
  auto second = log_in("right-right");
  end_hashes();
  EXPECT_EQ(first->said(), "in");
  EXPECT_EQ(second->said(), "come again");
}

TEST_F(SessionsTest, APasswordThatWasSetMeanwhileIsNotSetBack) {
  wire::Command own;
  own.set_user(kFirstUser);
  own.mutable_set_password()->set_name(kFirstUser);
  own.mutable_set_password()->set_of_generation(catalogue_->user(kFirstUser)->generation);
  EXPECT_EQ(apply(own).code(), 0u);
  EXPECT_EQ(code_from_number(apply(own).code()), Code::kUnauthenticated);
}

TEST_F(SessionsTest, NothingIsHashedForWhoHasLeft) {
  log_in_from_hosts(10);
  for (Attempt& attempt : attempts_) attempt.left = true;
  end_hashes();
  EXPECT_EQ(workers_.begun, 2u);
}

TEST_F(SessionsTest, WhenTheQueueIsLongTheNextAreGivenATurnEach) {
  log_in_from_hosts(60);
  std::set<int64_t> turns;
  for (const Attempt& attempt : attempts_) {
    if (attempt.said() == "come again") turns.insert((*attempt.reply)->retry_after_ms());
  }
  EXPECT_GT(turns.size(), 20u);
  EXPECT_EQ(turns.size(), said("come again"));
  end_hashes();
  EXPECT_EQ(said("in") + turns.size(), 60u);
}

TEST_F(SessionsTest, NoTurnIsFurtherAwayThanAClientWaits) {
  log_in_from_hosts(1000);
  for (const Attempt& attempt : attempts_) {
    if (attempt.said() == "come again") ASSERT_LT((*attempt.reply)->retry_after_ms(), 25'000);
  }
  EXPECT_GT(said("come again"), 900u);
}

Task<void> check(Sessions* sessions, std::optional<Status>* checked) {
  checked->emplace(co_await sessions->check_password(kFirstUser, "right-right", {}));
}

TEST_F(SessionsTest, WhoChangesAPasswordWaitsForATurn) {
  log_in_from_hosts(60);
  std::optional<Status> checked;
  tasks_.spawn(check(sessions_.get(), &checked));
  world_.run_for(1ms);
  end_hashes();
  EXPECT_FALSE(checked);
  world_.run_for(20s);
  end_hashes();
  EXPECT_TRUE(checked && *checked);
}

TEST_F(SessionsTest, WrongPasswordsHoldUpWhoTriesThem) {
  auto first = log_in("right-right");
  end_hashes();
  const Bytes token = (*first->reply)->token();
  for (uint32_t i = 0; i < LoginThrottle::kGuessesAtOnce; ++i) {
    log_in("guess-" + std::to_string(i), "guesser");
    end_hashes();
  }
  auto stranger = log_in("right-right", "guesser");
  auto elsewhere = log_in("right-right", "home");
  auto known = log_in("right-right", "guesser", token);
  end_hashes();
  EXPECT_EQ(stranger->said(), "come again");
  EXPECT_EQ(elsewhere->said(), "in");
  EXPECT_EQ(known->said(), "in");
}

TEST_F(SessionsTest, AForgottenScriptWithTheSameWrongPasswordLocksNobodyOut) {
  for (int i = 0; i < 200; ++i) {
    log_in("old-password");
    end_hashes();
  }
  const size_t hashed = workers_.begun;
  EXPECT_EQ(said("UNAUTHENTICATED: wrong user or password"), 200u);
  EXPECT_EQ(hashed, 1u);
  auto owner = log_in("right-right");
  end_hashes();
  EXPECT_EQ(owner->said(), "in");
}

}  // namespace
}  // namespace understudy
