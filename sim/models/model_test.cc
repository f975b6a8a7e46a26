#include "sim/models/model_test.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "kahuna/client/keys.h"
#include "kahuna/client/partitions.h"
#include "kahuna/client/transactions.h"
#include "kahuna/partition/format/position.h"
#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

constexpr Duration kLongTtlStep = Duration::seconds(200);
// A clock that leaps can end a long time to live. An older test is abandoned at a mismatch.
constexpr Duration kModelAgeMax = Duration::seconds(150);
constexpr Duration kLogTimeRounding = Duration::millis(5);
constexpr Duration kEndUnderFaultsMax = Duration::seconds(20);
constexpr size_t kCallsReported = 40, kMatchesOfProgress = 4;
constexpr uint64_t kModelEntities = uint64_t{1} << 50, kClientsOfATest = 256;

// A node's clock runs at 80 % of true time or more.
Duration at_slowest_clock(Duration length) {
  return length * 5 / 4;
}

}  // namespace

bool names_a_lowered_limit(std::string_view error) {
  return error.contains("not kept any more") || error.contains("names of keys included") ||
         error.contains("--request-memory-mib");
}

ModelTest::ModelTest(Suspend suspend, Setup setup)
    : suspend_(suspend),
      setup_(std::move(setup)),
      name_(fmt::format("m{}", setup_.serial)),
      began_(fastest_clock()) {}

std::string ModelTest::report() const {
  std::string text = detail_.empty() ? expectation_ : expectation_ + ": " + detail_;
  for (const std::string& call : calls_) text += "\n  " + call;
  return text;
}

void ModelTest::use_ephemeral_store(std::function<bool()> is_lost) {
  setup_.options.ephemeral = true;
  is_lost_ = std::move(is_lost);
  log("all names are ephemeral");
}

client::Client& ModelTest::client() {
  if (!client_) client_ = connect();
  return *client_;
}

std::unique_ptr<client::Client> ModelTest::connect(Duration attempt_timeout_min) {
  client::Options options = setup_.options;
  options.attempt_timeout = std::max(options.attempt_timeout, attempt_timeout_min);
  options.entity = kModelEntities + (setup_.serial * kClientsOfATest) + clients_++;
  return client::Client::create(host(), std::move(options));
}

bool ModelTest::move_leader_of(const std::string& key) {
  const auto survey = call<client::Survey>("list the partitions", [&](auto done) {
    client::list_partitions(client(), std::move(done));
  });
  const std::string position = partition::position_of(key);
  const client::Survey::Partition* holding = nullptr;
  for (const auto& range : survey.partitions | std::views::drop(1))
    if ((range.start_key.empty() ? partition::position_of_hash(range.start_hash)
                                 : partition::position_of(range.start_key)) <= position)
      holding = &range;
  if (!holding || holding->voters.empty()) return false;
  const std::string& node = holding->voters[random().below(holding->voters.size())];
  SOMETIMES(sim_model_pins_a_leader);
  return attempt<void>("move the leader to " + node,
                       [&](auto done) { client().move_leader(holding->id, node, std::move(done)); })
      .has_value();
}

void ModelTest::log(std::string line) {
  if (!going()) return;
  if (calls_.size() == kCallsReported) calls_.pop_front();
  calls_.push_back(fmt::format("{} ms: {}", now().nanos() / 1'000'000, line));
}

bool ModelTest::begin_call(std::string call) {
  log(std::move(call));
  call_began_ = now();
  call_clock_ = fastest_clock();
  call_leaderless_ = state().leaderless;
  return going();
}

void ModelTest::end_call(const Error* error) {
  slowest_calls_.back() = std::max(slowest_calls_.back(), now() - call_began_);
  std::ranges::sort(slowest_calls_, std::greater());
  if (!error) return;
  calls_.back() += fmt::format(" -> {}: {}", name_of(error->code), error->text);
  const bool is_below_the_horizon = error->text.contains("not kept any more");
  // A new leader of meta may move the cluster's clock ahead, and the horizon with it.
  constexpr Duration kClockLeadMax = Duration::seconds(3);
  if (is_below_the_horizon)
    expect_when_calm(fastest_clock() - began_ + kClockLeadMax > limits().retention,
                     "a snapshot is readable within the retention");
  if (checks_sizes_ && error->code == ErrorCode::kTooLarge && !names_a_lowered_limit(error->text))
    return;
  if (error->code != ErrorCode::kInvalid || is_below_the_horizon) fail_call(*error);
}

void ModelTest::fail_call(const Error& error) {
  if (!going()) return;
  setup_.state->history.note_failure({.request = "a model test, " + calls_.back(),
                                      .error = error,
                                      .began = call_began_,
                                      .ended = now(),
                                      .timeout = client::TransactionOptions().timeout});
  abandon();
}

Timestamp ModelTest::timestamp() {
  return call<Timestamp>("take a timestamp",
                         [&](auto done) { client::now(client(), {}, std::move(done)); });
}

std::optional<PartitionId> ModelTest::split_or_merge(const std::string& key) {
  if (!going()) return std::nullopt;
  // A failed split or merge changes no reply, so the test goes on.
  if (child_ && random().chance(1, 3)) {
    const auto child = std::exchange(child_, std::nullopt);
    log(fmt::format("merge partition {}", child->value()));
    (void)await<Result<>>(
        suspend_, [&](auto done) { client::merge_partition(client(), *child, std::move(done)); });
  } else if (limits().repartitions && !is_ephemeral() && std::exchange(setup_.may_split, false)) {
    log("split at " + key);
    const auto split = await<Result<PartitionId>>(
        suspend_, [&](auto done) { client::split_at(client(), key, std::move(done)); });
    if (split) child_ = *split;
    if (split) SOMETIMES(sim_model_splits_its_partition);
  }
  return child_;
}

void ModelTest::stop(Outcome outcome, std::string_view expectation, const std::string& detail) {
  if (!going()) return;
  if (fastest_clock() - began_ > kModelAgeMax) return abandon();
  if (const auto is_lost = std::exchange(is_lost_, {}); is_lost && is_lost()) return abandon();
  if (!going()) return;
  outcome_ = outcome;
  expectation_ = expectation;
  detail_ = detail;
}

void ModelTest::abandon() {
  if (going()) outcome_ = Outcome::kAbandoned;
}

void ModelTest::expect(bool holds, std::string_view expectation, const std::string& detail) {
  if (!holds) stop(assumes_calm_ ? Outcome::kSuspect : Outcome::kMismatch, expectation, detail);
  if (going() && ++matches_ == kMatchesOfProgress && setup_.on_progress) setup_.on_progress();
}

void ModelTest::expect_when_calm(bool holds, std::string_view expectation) {
  if (!holds && is_healed()) stop(Outcome::kSuspect, expectation, "");
}

Duration ModelTest::fastest_clock() const {
  return setup_.state->fastest_clock(setup_.state->true_time_context);
}

Duration ModelTest::tolerance() const {
  return Duration::millis(200) + std::min(slowest_calls_.back(), Duration::seconds(1)) * 4;
}

void ModelTest::sleep(Duration length) {
  if (going()) suspend_.sleep_until(host().clock->now() + length);
}

bool ModelTest::wait_for(const std::function<bool()>& condition, Duration timeout) {
  const Time end = now() + timeout;
  for (Duration pause = Duration::millis(2); going() && !condition();) {
    if (now() >= end) return false;
    sleep(pause);
    pause = std::min(pause * 2, Duration::millis(100));
  }
  return going();
}

Duration ModelTest::draw_long_ttl() {
  return kLongTtlStep * static_cast<int64_t>(random().between(1, 6));
}

void ModelTest::expect_left(Duration left, const Deadline& deadline) {
  const Duration least = deadline.ttl - (fastest_clock() - deadline.sent_at) - kLogTimeRounding;
  const Duration passed = call_began_ - deadline.answered;
  expect(left >= least && left <= deadline.ttl, "the time to live that is left",
         fmt::format("{} ms of {} ms, set {} ms before", left.millis(), deadline.ttl.millis(),
                     passed.millis()));
  expect_when_calm(at_slowest_clock(deadline.ttl - left) + tolerance() + paused(deadline) >= passed,
                   "a time to live runs down");
}

void ModelTest::await_end(const Deadline& deadline, const std::function<bool()>& is_there) {
  const Time latest = deadline.answered + at_slowest_clock(deadline.ttl) + tolerance();
  // Reads keep a partition awake, so some tests leave it alone.
  sleep(random().chance(1, 3) ? latest - now() : deadline.ttl * 2 / 3);
  while (going() && is_there()) {
    expect_when_calm(call_began_ <= latest + paused(deadline),
                     "a key, lease or lock ends when its time is over");
    if (now() > latest + kEndUnderFaultsMax) abandon();
    sleep(std::max(Duration::millis(50), (now() - deadline.answered) / 6));
  }
  const Duration passed = fastest_clock() - deadline.sent_at;
  expect(passed + kLogTimeRounding >= deadline.ttl, "no key, lease or lock ends early",
         fmt::format("after {} ms of {} ms", passed.millis(), deadline.ttl.millis()));
}

}  // namespace kahuna::sim
