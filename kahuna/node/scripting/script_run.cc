#include "kahuna/node/scripting/script_run.h"

#include <map>
#include <optional>
#include <utility>

#include "kahuna/node/auth/rights.h"
#include "kahuna/node/scripting/script_direct.h"
#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/node/transactions/note_room.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/limits.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::node {
namespace {

using script::Outcome;
using Write = script::Workspace::Write;

Outcome aborted(std::string reason) {
  return {.kind = script::Kind::kAborted, .reason = std::move(reason)};
}

ScriptEffects needs_more_time(Duration time) {
  ScriptEffects effects{aborted("Transaction aborted: the script needs more time")};
  effects.outcome.needs_ms = static_cast<uint32_t>(time.millis());
  return effects;
}

// One command on one key runs as a plain request.
bool is_plain(const script::Program& program) {
  using What = script::Command::What;
  return program.is_single && program.commands[0].what != What::kBucket &&
         program.commands[0].what != What::kPrefix;
}

Result<> authorize_after_sleep(Suspend s, const ScriptCall& call,
                               const std::vector<Write>& writes) {
  if (!call.caller || !call.program.sleeps || MUTANT(sleeping_script_keeps_its_rights)) return {};
  call.caller->prepare(s);
  for (const Write& write : writes)
    RETURN_IF_ERROR(call.caller->may(access::Right::kWrite, write.key));
  return authorize(*call.caller, call.program, call.parameters);
}

class Run {
 public:
  Run(Suspend s, const ScriptRunner& runner, const ScriptCall& call, txn::Restart restart)
      : s_(s),
        runner_(runner),
        call_(call),
        may_write_(call.program.may_write || call.program.may_write_ephemeral),
        attempt_(call.is_ephemeral ? runner.ephemeral : runner.durable,
                 {.one_partition = call.in_one_partition,
                  .locks = call.settings.locks && !call.in_one_partition,
                  .timeout = runner.deadline - runner.host.clock->now()},
                 call.age, std::move(restart)) {
    if (!call.in_one_partition || call.is_ephemeral) return;
    // The reads need no timestamp, but the order among transactions of other partitions does. So request one
    // meanwhile.
    time_ = std::make_shared<Answered>();
    runner.request_time([time = time_](Timestamp now) {
      time->now = now;
      if (time->wake) std::exchange(time->wake, {})();
    });
  }

  Response run() {
    ScriptStore store(s_, store_of(runner_, call_, attempt_));
    if (is_plain(call_.program)) return run_directly(store);
    Result<ScriptEffects> effects = evaluate_script(s_, runner_, call_, store);
    if (!effects) return failed(std::move(effects.error()));
    return finish(std::move(effects->outcome), std::move(effects->writes));
  }

  const txn::Restart& restart() const { return attempt_.restart(); }

 private:
  struct Answered {
    std::optional<Timestamp> now;
    Callback<void()> wake;
  };
  // False: the clock did not answer in time.
  bool await_timestamp() {
    if (!time_ || MUTANT(script_asks_no_time)) return true;
    Clock& clock = *runner_.host.clock;
    while (!time_->now && clock.now() < runner_.deadline) {
      time_->wake = s_.waker();
      Timer timeout(clock);
      timeout.start_at(runner_.deadline, s_.waker());
      s_.park();
    }
    if (time_->now) runner_.durable.observe(*time_->now);
    return time_->now.has_value();
  }

  Result<std::optional<txn::Committed>> commit(txn::Attempt& attempt, txn::CommitAs how) {
    return attempt.commit(s_, fit_notes(std::move(how), attempt, runner_.noted_commit_bytes_max));
  }

  Response run_directly(ScriptStore& store) {
    ScriptDirect direct(s_, runner_.durable, runner_.ephemeral, store);
    script::Machine machine(call_.program, call_.parameters, direct, memory_);
    auto outcome = machine.run();
    // The lock has kept the write from finding an earlier run.
    if (direct.is_locked() && call_.again)
      return {.error = {ErrorCode::kUnavailable, "a transaction has locked the key"}};
    if (direct.is_locked())
      return provisional({.outcome = aborted("Transaction aborted: another one has locked the key"),
                          .conflict = true});
    // The write is on its way, so a timeout aborts nothing.
    if (!outcome && may_write_ && did_it_happen(outcome.error().code) == Happened::kUnknown &&
        !MUTANT(single_command_denies_its_write))
      return {.error = std::move(outcome.error())};
    if (!outcome) return failed(std::move(outcome.error()));
    return script_answer(ran_of({.outcome = *std::move(outcome)}), direct.version(),
                         direct.replayed());
  }

  // The script did not finish.
  Response failed(Error error) {
    attempt_.give_up();
    if (attempt_.is_overtaken()) return conflicted();
    if (runner_.host.clock->now() >= runner_.deadline) {
      // The outcome of an earlier run is unknown.
      if (call_.again && may_write_)
        return {.error = {ErrorCode::kTimeout, "the script timed out"}};
      return provisional({.outcome = aborted("Transaction aborted by timeout"), .timed_out = true});
    }
    return {.error = std::move(error)};
  }

  Response conflicted() {
    SOMETIMES(script_is_overtaken);
    const ScriptEnd end = conflict_end(attempt_.age());
    if (!call_.again || !may_write_) return provisional(end);
    // An earlier run may have been committed, or may be yet.
    txn::Attempt final_attempt(call_.program.may_write ? runner_.durable : runner_.ephemeral,
                               {.one_partition = true});
    const auto result = commit(
        final_attempt, {.anchor = call_.anchor, .note = note_of(end), .records_outcome = true});
    if (!result) return {.error = result.error()};
    if (*result && (*result)->replayed) return replayed_response(**result);
    return script_answer(ran_of(end));
  }

  Response provisional(const ScriptEnd& end) const {
    Response response = script_answer(ran_of(end));
    response.provisional = may_write_;
    return response;
  }

  static Response replayed_response(const txn::Committed& committed) {
    SOMETIMES(script_finds_its_first_run);
    return script_answer(committed.note, committed.version, /*replayed=*/true);
  }

  Response finish(Outcome outcome, std::vector<Write> writes) {
    // Ephemeral keys beside persistent ones, or in several partitions, are written after the commit.
    size_t written = writes.size();
    std::vector<Write> behind =
        put_writes(s_, runner_, attempt_, std::move(writes), call_.is_ephemeral);
    written -= behind.size();
    const std::string note = may_write_ ? note_of({.outcome = outcome}) : std::string();
    const bool anchor_is_behind = !call_.is_ephemeral && !call_.program.may_write;
    // The outcome may have to be stored although the script writes nothing.
    const bool records_outcome = may_write_ && (call_.again || !behind.empty());
    if (written > 0 && !await_timestamp())
      return failed({ErrorCode::kTimeout, "the cluster's clock did not answer in time"});
    const auto committed = commit(
        attempt_, {.anchor = may_write_ && !anchor_is_behind ? call_.anchor : std::string(),
                   .note = note,
                   .records_outcome =
                       records_outcome && !anchor_is_behind && !MUTANT(script_outcome_not_final),
                   .takes_place = !call_.is_ephemeral && !MUTANT(script_reads_have_no_place)});
    if (!committed) {
      if (attempt_.is_overtaken()) return conflicted();
      return {.error = committed.error()};
    }
    if (!*committed) return conflicted();
    if ((*committed)->replayed && may_write_) return replayed_response(**committed);
    if (anchor_is_behind && records_outcome) {
      txn::Attempt first(runner_.ephemeral, {.one_partition = true});
      std::erase_if(behind, [&](const Write& write) {
        const bool is_there = partition::space_of(write.key) == partition::space_of(call_.anchor);
        if (is_there) put_write(first, write, runner_.level);
        return is_there;
      });
      const auto result =
          commit(first, {.anchor = call_.anchor, .note = note, .records_outcome = true});
      if (!result) return {.error = result.error()};
      if (*result && (*result)->replayed) return replayed_response(**result);
    }
    put_behind(s_, runner_, behind);
    Response response =
        script_answer(ran_of({.outcome = std::move(outcome)}), (*committed)->version);
    response.provisional = may_write_ && written == 0 && !records_outcome;
    return response;
  }

  Suspend s_;
  const ScriptRunner& runner_;
  const ScriptCall& call_;
  const bool may_write_;
  txn::Attempt attempt_;
  script::Memory memory_{runner_.memory.bytes_max(), &runner_.memory};  // of this run
  std::shared_ptr<Answered> time_;
};

}  // namespace

ScriptStore::World store_of(const ScriptRunner& runner, const ScriptCall& call,
                            txn::Attempt& attempt) {
  return {.host = runner.host,
          .agreed_clock = runner.agreed_clock,
          .durable = runner.durable,
          .ephemeral = runner.ephemeral,
          .attempt = attempt,
          .attempt_is_ephemeral = call.is_ephemeral,
          .is_plain = is_plain(call.program),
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
  const bool may_extend = call.may_extend && runner.level >= kLargeTransactionsLevel;
  if (may_extend) store.stop_when_large(&workspace);
  Result<Outcome> ended = machine.run();
  store.stop_when_large(nullptr);
  if (store.has_stopped()) return needs_more_time(txn::time_for(2 * txn::kKeysMax, txn::kBytesMax));
  if (may_extend && ended && FAULT_POINT(script_needs_more_time))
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

void put_write(txn::Attempt& attempt, const Write& write, SemanticLevel level) {
  const std::optional<Duration> ttl =
      write.ttl_ms > 0 ? std::optional(Duration::millis(write.ttl_ms)) : std::nullopt;
  if (write.keeps_lease && level >= kKeptFieldsLevel)
    return attempt.put_keeping_lease(write.key, write.value, ttl);
  switch (write.what) {
    case Write::What::kPut: attempt.put(write.key, write.value, ttl); break;
    case Write::What::kReplace: attempt.replace(write.key, write.value); break;
    case Write::What::kExtend: attempt.extend(write.key, ttl); break;
    case Write::What::kDelete: attempt.remove(write.key); break;
  }
}

std::vector<Write> put_writes(Suspend s, const ScriptRunner& runner, txn::Attempt& attempt,
                              std::vector<Write> writes, bool ephemeral) {
  constexpr size_t kWriteBytes = 256;
  Pacer pacer(s);
  std::vector<Write> others;
  // The workspace has returned its charge.
  for (const Write& write : writes)
    runner.memory.take(kWriteBytes + write.key.size() + write.value.size());
  for (Write& write : writes) {
    pacer.spend(Duration::nanos(500 + (std::ssize(write.value) / 4)));
    if (write.ephemeral == ephemeral)
      put_write(attempt, std::exchange(write, {}), runner.level);
    else
      others.push_back(std::move(write));
  }
  return others;
}

void put_behind(Suspend s, const ScriptRunner& runner, const std::vector<Write>& writes) {
  if (writes.empty()) return;
  runner.ephemeral.use_own_ids();  // several buckets may share a partition
  std::map<std::string_view, txn::Attempt> buckets;
  const txn::TransactionOptions options{.one_partition = true};
  for (const Write& write : writes)
    put_write(buckets.try_emplace(partition::space_of(write.key), runner.ephemeral, options)
                  .first->second,
              write, runner.level);
  struct Commits {
    size_t left;
    Callback<void()> wake;
  };
  auto commits = std::make_shared<Commits>(Commits{buckets.size(), s.waker()});
  for (auto& [bucket, attempt] : buckets)
    attempt.commit([commits](const Result<std::optional<txn::Committed>>&) {
      if (--commits->left == 0) commits->wake();
    });
  while (commits->left > 0) s.park();
}

Response run_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call) {
  // A run that has only read and was not confirmed has had no effect, and its client expects no conflict.
  for (txn::Restart restart;;) {
    if (runner.durable.charge) runner.durable.charge->set(0);
    Run run(s, runner, call, std::move(restart));
    Response response = run.run();
    restart = run.restart();
    if (restart.failures == 0) return response;
  }
}

}  // namespace kahuna::node
