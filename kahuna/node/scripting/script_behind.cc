#include "kahuna/node/scripting/script_behind.h"

#include <map>
#include <optional>
#include <utility>

#include "kahuna/node/transactions/runner/note_room.h"
#include "kahuna/partition/format/position.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::node {
namespace {

using script::Outcome;
using Write = script::Workspace::Write;

class Run {
 public:
  Run(Suspend s, const ScriptRunner& runner, const ScriptCall& call, const ScriptFiber& fiber,
      txn::Restart restart)
      : s_(s),
        runner_(runner),
        call_(call),
        fiber_(fiber),
        may_write_(call.may_write()),
        attempt_(fiber.is_ephemeral ? runner.ephemeral : runner.durable,
                 {.one_partition = fiber.in_one_partition,
                  .locks = call.settings.locks && !fiber.in_one_partition,
                  .timeout = runner.deadline - runner.host.clock->now()},
                 fiber.age, std::move(restart)) {
    if (!fiber.in_one_partition || fiber.is_ephemeral) return;
    // The reads need no timestamp, but the order among transactions of other partitions does. So request one
    // meanwhile.
    time_ = std::make_shared<Answered>();
    fiber.request_time([time = time_](Timestamp now) {
      time->now = now;
      if (time->wake) std::exchange(time->wake, {})();
    });
  }

  Response run() {
    ScriptStore store(s_, store_of(runner_, call_, attempts()));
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
  ScriptAttempts attempts() {
    if (fiber_.is_ephemeral) return {.ephemeral = &attempt_};
    return {.persistent = &attempt_};
  }
  // False: the clock did not answer in time.
  bool await_timestamp() {
    if (!time_) return true;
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

  // The script did not finish.
  Response failed(Error error) {
    attempt_.give_up();
    if (attempt_.is_overtaken()) return conflicted();
    return failed_script(runner_, call_, std::move(error));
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
    std::vector<Write> behind = put_writes(s_, runner_, attempts(), std::move(writes));
    written -= behind.size();
    const std::string note = may_write_ ? note_of({.outcome = outcome}) : std::string();
    const bool anchor_is_behind = !fiber_.is_ephemeral && !call_.program.may_write;
    // The outcome may have to be stored although the script writes nothing.
    const bool records_outcome = may_write_ && (call_.again || !behind.empty());
    if (written > 0 && !await_timestamp())
      return failed({ErrorCode::kTimeout, "the cluster's clock did not answer in time"});
    const auto committed =
        commit(attempt_, {.anchor = may_write_ && !anchor_is_behind ? call_.anchor : std::string(),
                          .note = note,
                          .records_outcome = records_outcome && !anchor_is_behind,
                          .takes_place = !fiber_.is_ephemeral});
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
      if (!*result) return conflicted();
      if ((*result)->replayed) return replayed_response(**result);
    }
    put_behind(s_, runner_, behind, outcome);
    Response response =
        script_answer(ran_of({.outcome = std::move(outcome)}), (*committed)->version);
    response.provisional = may_write_ && written == 0 && !records_outcome;
    return response;
  }

  Suspend s_;
  const ScriptRunner& runner_;
  const ScriptCall& call_;
  const ScriptFiber& fiber_;
  const bool may_write_;
  txn::Attempt attempt_;
  std::shared_ptr<Answered> time_;
};

}  // namespace

void put_behind(Suspend s, const ScriptRunner& runner, const std::vector<Write>& writes,
                Outcome& outcome) {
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
    std::string failure;
  };
  auto commits = std::make_shared<Commits>(Commits{buckets.size(), s.waker()});
  for (auto& [bucket, attempt] : buckets)
    attempt.commit([commits](const Result<std::optional<txn::Committed>>& committed) {
      if (!committed) commits->failure = committed.error().text;
      if (committed && !*committed) commits->failure = "another transaction has one of the keys";
      if (--commits->left == 0) commits->wake();
    });
  while (commits->left > 0) s.park();
  if (commits->failure.empty()) return;
  outcome = {.kind = script::Kind::kErrored,
             .reason =
                 "The script has taken effect, but some of its ephemeral writes have failed, "
                 "so do not run it again: " +
                 commits->failure};
}

Response run_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call,
                    const ScriptFiber& fiber) {
  // A run that has only read and was not confirmed has had no effect, and its client expects no conflict.
  for (txn::Restart restart;;) {
    if (runner.durable.charge) runner.durable.charge->set(0);
    Run run(s, runner, call, fiber, std::move(restart));
    Response response = run.run();
    restart = run.restart();
    if (restart.failures == 0) return response;
  }
}

}  // namespace kahuna::node
