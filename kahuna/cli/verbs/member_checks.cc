#include "kahuna/cli/verbs/member_checks.h"

#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/calls/roll_call.h"
#include "kahuna/cli/output/exit_status.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/node/api/maintenance/redundancy.h"

namespace kahuna::cli {
namespace {

constexpr Duration kQuestionPause = Duration::millis(250);

// A dead node uses up the whole timeout.
RollCall call_roll_briefly(World& world, const ConnectOptions& connect) {
  client::Options brief = client_options(connect);
  brief.timeout = std::min(connect.timeout, Duration::seconds(1));
  return call_roll(world, *client::Client::create(world.host(), brief), connect);
}

// While one member is down, the name of a healthy one is most likely a mistake, and its removal
// would leave partitions without a reserve.
Result<> check_healthy_member(RollCall call, const std::string& name) {
  const auto member = std::ranges::find(call.members, name, &RollCall::Member::name);
  for (const std::string& hung : call.hung_nodes())
    for (RollCall::Member& each : call.members) each.is_up &= each.name != hung;
  const std::string down = call.voters_down();
  if (member == call.members.end() || !member->votes || !member->is_up || down.empty()) return {};
  return fail(ErrorCode::kInvalid,
              fmt::format("'{0}' is up, and other members are down: {1}; start or remove those "
                          "first, or add --force to remove '{0}' all the same",
                          name, down));
}

}  // namespace

int answer_question(World& world, const ConnectOptions& connect, const MemberQuestion& question) {
  using Kind = node::Verdict::Kind;
  const Clock& clock = *world.host().clock;
  const Time deadline = clock.now() + question.wait;
  for (std::string shown;; run_for(world, kQuestionPause)) {
    const bool is_last = clock.now() >= deadline;
    const RollCall call = call_roll(world, *make_client(world, connect), connect);
    if (const Error* error = call.version_error()) return failed(*error, connect);
    const std::vector<Json> statuses = call.statuses();
    if (statuses.empty() && !call.nodes.front().text) {
      const Error& error = call.nodes.front().text.error();
      if (is_last || status_of(error.code) == kRefused) return failed(error, connect);
    }
    const node::Redundancy redundancy(statuses);
    const node::Verdict verdict = question.is_removal ? redundancy.can_remove(question.name)
                                                      : redundancy.can_stop(question.name);
    if (verdict.kind == Kind::kNoSuchMember)
      return failed({ErrorCode::kInvalid, verdict.text}, connect);
    if (verdict.kind == Kind::kNotYet && !is_last) {
      if (!connect.json && std::exchange(shown, verdict.text) != verdict.text)
        console::print_error("kahuna: waiting: {}\n", verdict.text);
      continue;
    }
    const bool is_safe = verdict.kind == Kind::kSafe;
    if (connect.json)
      print_json(Object().truth("safe", is_safe).text("reason", verdict.text));
    else
      console::print("{}: {}\n", is_safe ? "yes" : "no", verdict.text);
    return is_safe ? kSuccess : kNegative;
  }
}

Result<std::string> check_removal(World& world, client::Client& client,
                                  const ConnectOptions& connect, const std::string& name,
                                  bool is_forced) {
  RollCall call = call_roll_briefly(world, connect);
  // Only a possible refusal waits for the whole timeout.
  if (!is_forced &&
      (call.members.empty() || (!call.voters_down().empty() && call.voters_down() != name)))
    call = call_roll(world, client, connect);
  if (const Error* error = call.version_error()) return fail(*error);
  if (!is_forced && call.members.empty()) return fail(ErrorCode::kUnavailable, "no node answers");
  if (!is_forced) RETURN_IF_ERROR(check_healthy_member(call, name));
  const std::vector<Json> statuses = call.statuses();
  const node::Redundancy redundancy(statuses);
  const size_t waiting = redundancy.waiting_for(name);
  if (waiting == 0) return redundancy.removal_warning(name);
  std::string need = fmt::format(
      "'{}' holds replicas of partitions that have no majority ({}); keep its directory, and start "
      "it again, or see 'Lost quorum' in docs/guides/disaster-recovery.md",
      name, waiting);
  if (is_forced) return need;
  return fail(ErrorCode::kInvalid, need + "; --force records the removal all the same");
}

}  // namespace kahuna::cli
