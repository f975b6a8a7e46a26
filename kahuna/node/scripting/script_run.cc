#include "kahuna/node/scripting/script_run.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kahuna/node/auth/rights.h"
#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/txn/limits.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

using script::Outcome;
using Write = script::Workspace::Write;

ScriptEffects needs_more_time(Duration time) {
  ScriptEffects effects{aborted("Transaction aborted: the script needs more time")};
  effects.outcome.needs_ms = static_cast<uint32_t>(time.millis());
  return effects;
}

Result<> authorize_after_sleep(Suspend s, const ScriptCall& call,
                               const std::vector<Write>& writes) {
  if (!call.caller || !call.program.sleeps) return {};
  call.caller->prepare(s);
  for (const Write& write : writes)
    RETURN_IF_ERROR(call.caller->may(access::Right::kWrite, write.key));
  return authorize(*call.caller, call.program, call.parameters);
}

}  // namespace

Outcome aborted(std::string reason) {
  return {.kind = script::Kind::kAborted, .reason = std::move(reason)};
}

ScriptEnd timeout_end() {
  return {.outcome = aborted("Transaction aborted by timeout"), .timed_out = true};
}

ScriptStore::World store_of(const ScriptRunner& runner, const ScriptCall& call,
                            ScriptAttempts attempts) {
  return {.host = runner.host,
          .agreed_clock = runner.agreed_clock,
          .durable = runner.durable,
          .ephemeral = runner.ephemeral,
          .attempts = attempts,
          .at = call.at,
          .deadline = runner.deadline,
          .observed = runner.observed,
          .caller = call.caller};
}

Result<ScriptEffects> evaluate_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call,
                                      ScriptStore& store) {
  script::Memory memory(runner.memory.bytes_max(), &runner.memory);
  script::Workspace workspace(store, memory, call.settings.snapshot_ms);
  script::Machine machine(call.program, call.parameters, workspace, memory);
  if (call.may_extend) store.stop_when_large(&workspace);
  Result<Outcome> ended = machine.run();
  store.stop_when_large(nullptr);
  if (store.has_stopped()) return needs_more_time(txn::time_for(2 * txn::kKeysMax, txn::kBytesMax));
  if (call.may_extend && ended && FAULT_POINT(script_needs_more_time))
    return needs_more_time(Duration::seconds(1));
  if (!ended) return fail(std::move(ended.error()));
  std::vector<Write> writes;
  if (!script::is_failure(ended->kind)) {
    const bool commits = machine.end() == script::End::kCommitted ||
                         (call.settings.auto_commit && machine.end() != script::End::kRolledBack);
    if (!commits) {
      *ended = aborted(machine.end() == script::End::kRolledBack
                           ? "Transaction aborted: the script ended with ROLLBACK"
                           : "Transaction aborted: the script did not reach COMMIT");
    } else {
      if (auto complete = workspace.complete(*ended); !complete)
        return fail(std::move(complete.error()));
      ASSIGN_OR_RETURN(writes, workspace.take_writes());
      std::ranges::move(store.taken_numbers(), std::back_inserter(writes));
    }
  }
  if (call.settings.only_durable)
    for (const Write& write : writes)
      if (write.ephemeral) {
        writes.clear();
        *ended = aborted(
            "Transaction aborted: with decisionDurability=durable no ephemeral key is written");
        break;
      }
  if (auto allowed = authorize_after_sleep(s, call, writes); !allowed)
    return fail(std::move(allowed.error()));
  return ScriptEffects{*std::move(ended), std::move(writes)};
}

static void put_write(txn::Attempt& attempt, const Write& write) {
  const std::optional<Duration> ttl =
      write.ttl_ms > 0 ? std::optional(Duration::millis(write.ttl_ms)) : std::nullopt;
  if (write.keeps_lease) return attempt.put_keeping_lease(write.key, write.value, ttl);
  switch (write.what) {
    case Write::What::kPut: attempt.put(write.key, write.value, ttl); break;
    case Write::What::kReplace: attempt.replace(write.key, write.value); break;
    case Write::What::kExtend: attempt.extend(write.key, ttl); break;
    case Write::What::kDelete: attempt.remove(write.key); break;
    case Write::What::kTake:
      attempt.take_numbers(write.key, partition::count_taken(write.value));
      break;
  }
}

void put_writes(Suspend s, const ScriptRunner& runner, ScriptAttempts attempts,
                std::vector<Write> writes) {
  constexpr size_t kWriteBytes = 256;
  Pacer pacer(s);
  // The workspace has returned its charge.
  for (const Write& write : writes)
    runner.memory.take(kWriteBytes + write.key.size() + write.value.size());
  for (Write& write : writes) {
    pacer.spend(Duration::nanos(500 + (std::ssize(write.value) / 4)));
    txn::Attempt* const attempt = attempts.of(write.ephemeral);
    CHECK(attempt != nullptr);
    put_write(*attempt, std::exchange(write, {}));
  }
}

Response failed_script(const ScriptRunner& runner, const ScriptCall& call, Error error) {
  if (runner.host.clock->now() < runner.deadline) return {.error = std::move(error)};
  // The outcome of an earlier run is unknown.
  if (call.again && call.may_write())
    return {.error = {ErrorCode::kTimeout, "the script timed out"}};
  Response response = script_answer(ran_of(timeout_end()));
  response.provisional = call.may_write();
  return response;
}

}  // namespace kahuna::node
