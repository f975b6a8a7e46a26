// One model test: a client makes one call after the other on names of its own, and compares each
// whole reply with a model. It lives on the stack of its fiber.
//
//   MT1 an error that faults can cause abandons the test, since the model would be a guess;
//   MT2 a wrong reply is a mismatch, whatever faults strike;
//   MT3 a delay is only suspect. It is a mismatch if it repeats in a healed cluster (workload.cc);
//   MT4 after the test has stopped, calls return empty replies at once and nothing is compared.
#pragma once

#include <fmt/core.h>

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/client/scripts.h"
#include "runtime/fiber.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

class ModelTest {
 public:
  struct Setup {
    Host* host = nullptr;
    WorkloadState* state = nullptr;
    client::Options options;
    uint64_t serial = 0;  // no other test of the run has it
    RandomStream random;
    bool is_healed = false;
    bool may_split = false;
    std::function<void()> on_progress;  // runs once, when the first replies have matched
  };
  enum class Outcome : uint8_t { kMatches, kAbandoned, kSuspect, kMismatch };
  // A time to live, and the call that set it.
  struct Deadline {
    Duration ttl;
    Duration sent_at;     // by fastest_clock()
    Time answered;        // true time
    Duration leaderless;  // WorkloadState::leaderless when the call began
  };

  ModelTest(Suspend suspend, Setup setup);

  const std::string& name() const { return name_; }
  uint64_t serial() const { return setup_.serial; }
  RandomStream& random() { return setup_.random; }
  Suspend suspend() const { return suspend_; }
  Host& host() const { return *setup_.host; }
  const WorkloadState& state() const { return *setup_.state; }
  const ServerLimits& limits() const { return setup_.state->workload.limits; }
  bool is_healed() const { return setup_.is_healed; }

  bool going() const { return outcome_ == Outcome::kMatches; }
  Outcome outcome() const { return outcome_; }
  // The expectation that has failed, without values.
  const std::string& expectation() const { return expectation_; }
  // The failure and the last calls before it, a line each.
  std::string report() const;

  // --- clients ---

  // Must precede the first call. `is_lost` runs at a mismatch; true abandons the test instead.
  void use_ephemeral_store(std::function<bool()> is_lost);
  // Must precede the first call. The test then reads the stored forms of Redis' collections.
  void use_collections() { setup_.options.inspects = true; }
  // Whether the run's FLUSHDB of database 0 may have deleted collections of this test.
  bool has_met_the_flush() const { return state().flush_has_begun && !follows_the_flush_; }
  bool is_ephemeral() const { return setup_.options.ephemeral; }
  client::Client& client();
  // A client with connections of its own, which has seen no timestamp.
  std::unique_ptr<client::Client> connect(Duration attempt_timeout_min = {});

  // --- calls ---

  // `start(done)` begins one request. A refusal as invalid is returned like a reply.
  template <class T, class Start>
  Result<T> attempt(std::string call, Start start) {
    if (!begin_call(std::move(call))) return fail(ErrorCode::kClosed, "");
    auto reply = await<Result<T>>(suspend_, std::move(start));
    end_call(reply ? nullptr : &reply.error());
    return reply;
  }
  // Likewise, but a refusal is a mismatch.
  template <class T, class Start>
  T call(std::string call, Start start) {
    Result<T> reply = attempt<T>(std::move(call), std::move(start));
    expect(reply.has_value(), "a valid request is accepted");
    if constexpr (!std::is_void_v<T>) return reply ? *std::move(reply) : T();
  }
  // Likewise, for a call that suspends: `run(suspend)` returns its result.
  template <class T, class Run>
  T call_in_fiber(std::string call, Run run) {
    if (!begin_call(std::move(call))) return T();
    Result<T> reply = run(suspend_);
    end_call(reply ? nullptr : &reply.error());
    expect(reply.has_value(), "a valid request is accepted");
    return std::move(reply).value_or(T());
  }
  // From now on a refusal as too large counts like one as invalid, unless the run has lowered that limit.
  void check_sizes() { checks_sizes_ = true; }
  // Requests the cluster's time.
  Timestamp timestamp();
  // Splits the partition at a stored key, or may merge the child of that split. Does so once each, and
  // only in runs whose partitions change. Returns the child of a split.
  std::optional<PartitionId> split_or_merge(const std::string& key);
  // Pins the leader of a stored key's partition to any of its voters. True: that has succeeded.
  bool move_leader_of(const std::string& key);
  void log(std::string line);

  // --- expectations ---

  void expect(bool holds, std::string_view expectation, const std::string& detail = "");
  template <class T>
  void expect_equal(const T& actual, const std::type_identity_t<T>& expected,
                    std::string_view what) {
    if (actual == expected) return expect(true, what);
    expect(false, what, fmt::format("'{}', but the model has '{}'", actual, expected));
  }
  // For effects that faults may delay or prevent. Ignored until the cluster is healed.
  void expect_when_calm(bool holds, std::string_view expectation);
  // From now on the model assumes that no leader changes, so every failure is only suspect.
  void assume_calm() { assumes_calm_ = true; }
  void abandon();
  // The last call has failed, which is a violation in a healthy cluster. Abandons the test.
  void fail_call(const Error& error);

  // --- time ---

  Time now() const { return setup_.state->now(); }
  Time call_began() const { return call_began_; }
  Duration fastest_clock() const;
  // The time for a few round trips, by the slower calls so far.
  Duration tolerance() const;
  void sleep(Duration length);
  // False: `condition` did not hold within `timeout`, or the test has stopped.
  bool wait_for(const std::function<bool()>& condition, Duration timeout);
  // Outlasts the test. Two of them are equal, or differ by more than the test lasts.
  Duration draw_long_ttl();
  // Of a time to live that the last call has set.
  Deadline deadline(Duration ttl) const { return {ttl, call_clock_, now(), call_leaderless_}; }
  // `left` is from the reply to the last call.
  void expect_left(Duration left, const Deadline& deadline);
  // Calls `is_there` until it is false, which must be neither early nor late.
  void await_end(const Deadline& deadline, const std::function<bool()>& is_there);

 private:
  // The time for which the deadline's count may have stood still.
  Duration paused(const Deadline& deadline) const {
    return state().leaderless - deadline.leaderless;
  }
  bool begin_call(std::string call);
  void end_call(const Error* error);
  void stop(Outcome outcome, std::string_view expectation, const std::string& detail);

  Suspend suspend_;
  Setup setup_;
  const std::string name_;
  const Duration began_;  // by fastest_clock()
  const bool follows_the_flush_ = state().flush_has_ended;
  std::unique_ptr<client::Client> client_;
  uint64_t clients_ = 0, matches_ = 0;
  std::function<bool()> is_lost_;
  Outcome outcome_ = Outcome::kMatches;
  bool assumes_calm_ = false, checks_sizes_ = false;
  std::string expectation_, detail_;
  std::deque<std::string> calls_;
  Time call_began_;
  Duration call_clock_, call_leaderless_;
  std::array<Duration, 3> slowest_calls_;  // descending; a search for a leader makes a few slow
  std::optional<PartitionId> child_;
};

// Runs shrink the retention, the size of a transaction and the memory for requests.
bool names_a_lowered_limit(std::string_view error);
// Abandons the test if a fault has aborted the script or lost its result.
client::ScriptOutcome run_model_script(ModelTest& test, const std::string& text);

// The subjects of model tests.
void test_due_keys(ModelTest& test);
void test_import(ModelTest& test);
void test_keys(ModelTest& test);
void test_leases(ModelTest& test);
void test_limits(ModelTest& test);
void test_locks(ModelTest& test);
void test_order(ModelTest& test);
void test_queue(ModelTest& test);
void test_scripts(ModelTest& test);
void test_sequences(ModelTest& test);
void test_skew(ModelTest& test);
void test_transaction_locks(ModelTest& test);
void test_transactions(ModelTest& test);
void test_undo(ModelTest& test);
void test_watches(ModelTest& test);
// Watches a register from the version of the run's first write.
void test_old_events(ModelTest& test);

}  // namespace kahuna::sim
