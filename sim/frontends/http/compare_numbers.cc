// The numbers of a transaction and the permits of a semaphore, through kahuna.v1.
#include "runtime/levels.h"
#include "sim/frontends/http/comparison.h"

namespace kahuna::sim::http {
namespace {

void compare_permits(Comparison& test) {
  const auto acquire = [&](const char* owner, int64_t limit) {
    return test.v1("Locks/Acquire",
                   {{"name", test.name}, {"owner", owner}, {"ttl_ms", 120'000}, {"limit", limit}});
  };
  test.expect_error(acquire("a", 2), "");
  test.expect_error(acquire("b", 2), "");
  test.expect_error(acquire("c", 2), "failed_precondition");
}

// Returns how many numbers it has committed.
int64_t take_two(Comparison& test, int64_t first) {
  std::string state;
  const auto taken = [&](int64_t count) {
    return Fields{{"sequence", test.name}, {"count", count}};
  };
  for (int64_t count = 0; count < 2; ++count) {
    const Message reply = test.v1("Transactions/Read", {{"state", state}, {"next", taken(count)}});
    test.expect_equal(reply["number"].number, first + count, "the number");
    test.expect(reply["number_needs_commit"].number != 0, "a gapless number needs the commit");
    state = reply["state"].text;
  }
  if (test.chance(3)) return 0;  // it abandons the transaction
  const bool is_overtaken = test.chance(3);
  if (is_overtaken) test.expect_error(test.v1("Sequences/Next", {{"name", test.name}}), "");
  const Message reply = test.v1(
      "Transactions/Commit", {{"states", state}, {"taken_numbers", taken(2)}}, /*may_abort=*/true);
  // A fault can abort any transaction.
  if (reply["error"].text == "aborted") return is_overtaken ? 1 : 0;
  test.expect_error(reply, is_overtaken ? "aborted" : "");
  return 2;
}

}  // namespace

void compare_numbers(Comparison& test) {
  if (test.state().workload.may_lack(kTakenNumbersLevel)) return;
  compare_permits(test);
  test.v1("Sequences/Create", {{"name", test.name}, {"gapless", 1}});
  int64_t next = 1;
  for (int round = 0; round < 3 && test.going(); ++round) next += take_two(test, next);
  test.expect_equal(test.v1("Sequences/Get", {{"name", test.name}})["next"].number, next,
                    "the next number");
}

}  // namespace kahuna::sim::http
