// A script as a unit of the runner (SCR6 of scripts.h).
#include <algorithm>
#include <optional>

#include "kahuna/node/scripting/scripts.h"
#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/node/transactions/runner/runner.h"
#include "runtime/probe.h"
#include "runtime/sync.h"

namespace kahuna::node {

class Scripts::Unit final : public TxnUnit {
 public:
  Unit(Scripts& scripts, Shared job) : scripts_(scripts), job_(std::move(job)) {
    if (job_->may_write()) receipt = job_->request.command.operation;
    may_have_run = job_->may_have_run;
    no_wait = job_->no_wait;
    is_ephemeral = job_->is_ephemeral();
    deadline = std::min(job_->deadline, job_->request.deadline.end_of_wait());
    observed = job_->request.command.heard;
    bytes = job_->request.command.body.size();
    if (!job_->settings.locks) written = job_->written;
    if (!job_->program->may_write) return;
    // A commit in one partition needs it for its order among the transactions of others.
    scripts.world_.timestamps.request(
        [issued = issued_](Timestamp now) {
          issued->first = now;
          issued->second.all();
        },
        deadline);
  }

  Result<AttemptEnd> attempt(Batch& batch) override {
    if (is_locked_out_) return end_locked_out(batch);
    const bool is_shared = batch.is_shared();
    const txn::TransactionOptions options = options_for(batch);
    ASSIGN_OR_RETURN(txn::Attempt * attempt, batch.begin(options));
    const std::vector<Unit*> units = batch.units<Unit>();
    // The scripts of a shared commit send no request of their own.
    Context context(scripts_, *job_);
    context.runner.deadline = batch.deadline();
    RETURN_IF_ERROR(scripts_.take_snapshot(batch.s, *job_, context.call));
    const ScriptAttempts attempts = attempts_for(*attempt, context);
    SharedKeys keys;
    if (is_shared)
      RETURN_IF_ERROR(read_shared_keys(batch, attempts, context, keys));
    else
      batch.sender().charge = context.durable.charge;

    txn::CommitAs how{.takes_place = !is_ephemeral};
    for (Unit* unit : units) {
      Result<> ran = unit->evaluate(batch, attempts, context, is_shared ? &keys : nullptr);
      if (!ran && options.locks) attempt->unlock();
      if (!ran && options.locks && no_wait && attempt->is_overtaken()) {
        attempt->give_up();
        is_locked_out_ = true;
        return AttemptEnd::kAgain;
      }
      if (!ran && (attempt->is_overtaken() || !batch.is_queued()))
        return kahuna::fail(std::move(ran.error()));
      if (!ran) {
        batch.separate(*unit);
        return AttemptEnd::kAgain;
      }
      if (unit->is_recorded_) how.receipts.push_back({unit->receipt, note_of(unit->end_)});
    }
    ASSIGN_OR_RETURN(const auto committed, batch.commit(std::move(how)));
    if (!committed) return AttemptEnd::kConflict;
    for (Unit* unit : units)
      unit->finish(script_answer(ran_of(unit->end_), committed->version), unit->is_recorded_);
    return AttemptEnd::kDone;
  }

  void replay(Suspend /*s*/, const txn::Committed& first) override {
    SOMETIMES(script_finds_its_first_run);
    finish(script_answer(first.note, first.version, /*replayed=*/true));
  }

  void fail(Error error) override {
    const bool may_have_written =
        job_->may_write() &&
        (job_->request.again || did_it_happen(error.code) == Happened::kUnknown);
    if (scripts_.world_.host.clock->now() < deadline || may_have_written)
      return finish({.error = std::move(error)});
    finish(script_answer(ran_of(timeout_end())), /*is_final=*/false);
  }

  void abort(std::string reason, bool is_recorded) override {
    // An earlier run may have been committed, or may be yet.
    if (job_->request.again && job_->may_write() && !is_recorded)
      return finish({.error = {ErrorCode::kUnavailable, "the script has not run: " + reason}});
    ScriptEnd end = conflict_end();
    end.outcome.reason = "Transaction aborted: " + reason;
    finish(script_answer(ran_of(end)), is_recorded);
  }

 private:
  // A retry stores this outcome, so that it finds an earlier run, and stops one that is under way.
  Result<AttemptEnd> end_locked_out(Batch& batch) {
    const bool records = job_->request.again && receipt.client != 0;
    if (records) {
      if (const auto begun = batch.begin({.one_partition = true}); !begun)
        return kahuna::fail(begun.error());
      txn::CommitAs how;
      how.receipts.push_back({receipt, note_of(conflict_end())});
      ASSIGN_OR_RETURN(const auto committed, batch.commit(std::move(how)));
      if (!committed) return AttemptEnd::kConflict;
    }
    abort("another transaction has locked one of its keys", records);
    return AttemptEnd::kDone;
  }

  // Another attempt reads and writes its ephemeral keys.
  bool has_two_attempts() const { return !job_->ephemeral.empty() && !is_ephemeral; }

  txn::TransactionOptions options_for(const Batch& batch) const {
    const bool is_one = job_->is_in_one_partition();
    // Explicit locks keep no writer from an ephemeral key, but the claims after a conflict do.
    const bool claims = has_two_attempts() && batch.conflicts() > 0;
    return {.one_partition = is_one,
            .locks = job_->settings.locks && !is_one && !claims,
            // Only the script's memory limits the keys that it lists.
            .keys_max = job_->program->has_prefix ? SIZE_MAX : txn::kKeysMax,
            .checks_at_commit = batch.is_shared() && is_one};
  }

  ScriptAttempts attempts_for(txn::Attempt& attempt, Context& context) const {
    if (is_ephemeral) return {.ephemeral = &attempt};
    if (!has_two_attempts()) return {.persistent = &attempt};
    txn::Attempt& ephemeral = context.included.emplace(
        context.ephemeral,
        txn::TransactionOptions{
            .one_partition = true, .checks_at_commit = true, .is_included = true});
    attempt.include(ephemeral, context.call.at ? context.call.at : kLatest);
    return {.persistent = &attempt, .ephemeral = &ephemeral};
  }

  // SCR8. A trial run shows the computed keys, so that they need one round trip for all scripts.
  static Result<> read_shared_keys(Batch& batch, ScriptAttempts attempts, const Context& context,
                                   SharedKeys& keys) {
    const std::vector<Unit*> units = batch.units<Unit>();
    SharedKeys wanted;
    for (const Unit* unit : units)
      for (const std::string& key : unit->job_->keys) wanted[key];
    RETURN_IF_ERROR(read_all(batch, *attempts.persistent, context, wanted));
    keys = wanted;
    const auto computes_keys = [](const Unit* unit) { return unit->job_->program->computes_keys; };
    if (std::ranges::none_of(units, computes_keys)) return {};
    SOMETIMES(numbered_scripts_share_a_commit);
    for (const Unit* unit : units)
      (void)unit->run(batch, attempts, context, &wanted, /*guesses=*/true);
    std::erase_if(wanted, [&](const auto& each) { return keys.contains(each.first); });
    RETURN_IF_ERROR(read_all(batch, *attempts.persistent, context, wanted));
    keys.merge(wanted);
    return {};
  }

  static Result<> read_all(Batch& batch, txn::Attempt& attempt, const Context& context,
                           SharedKeys& keys) {
    constexpr size_t kReadsAtOnce = 64, kBytesMax = size_t{4} << 20;
    const ScriptStore store(batch.s, store_of(context.runner, context.call, {}));
    size_t size = 0;
    for (auto next = keys.begin(); next != keys.end();) {
      std::vector<std::string_view> names;
      for (auto it = next; it != keys.end() && names.size() < kReadsAtOnce; ++it)
        names.push_back(it->first);
      ASSIGN_OR_RETURN(const auto found, attempt.look_all(batch.s, names));
      for (const txn::Attempt::Seen& each : found) {
        size += each.value.value.size();
        (next++)->second = store.seen(each);
      }
      if (size > kBytesMax) return kahuna::fail(ErrorCode::kTooLarge, "the batch reads too much");
    }
    return {};
  }

  // Runs the script, and applies its writes to `keys`, which may be null.
  Result<ScriptEffects> run(Batch& batch, ScriptAttempts attempts, const Context& context,
                            SharedKeys* keys, bool guesses = false) const {
    const Job& job = *job_;
    const ScriptCall call{.program = *job.program,
                          .parameters = job.parameters,
                          .settings = job.settings,
                          .anchor = job.anchor,
                          .at = context.call.at,
                          .caller = guesses ? nullptr : job.request.caller.get(),
                          .may_extend = job.may_extend};
    ScriptStore::World world = store_of(context.runner, call, attempts);
    world.shared = keys;
    world.guesses = guesses;
    world.gapless = job.may_commit_numbers() ? &scripts_.gapless_ : nullptr;
    world.delays_others = batch.is_queued();
    ScriptStore store(batch.s, std::move(world));
    ASSIGN_OR_RETURN(ScriptEffects effects, evaluate_script(batch.s, context.runner, call, store));
    if (!keys) return effects;
    for (const script::Workspace::Write& write : effects.writes) {
      if (!keys->contains(write.key))
        RETURN_IF_ERROR(store.read(/*ephemeral=*/false, write.key, {}));
      store.apply(write, keys->at(write.key));
    }
    return effects;
  }

  // Runs the script, and passes its writes to the attempt.
  Result<> evaluate(Batch& batch, ScriptAttempts attempts, const Context& context,
                    SharedKeys* keys) {
    const Job& job = *job_;
    ASSIGN_OR_RETURN(ScriptEffects effects, run(batch, attempts, context, keys));
    if (job.program->may_write) {
      if (!issued_->first && !issued_->second.wait(batch.s, deadline))
        return kahuna::fail(ErrorCode::kTimeout, "the cluster's clock did not answer in time");
      batch.sender().observe(issued_->first);
    }
    end_.outcome = std::move(effects.outcome);
    // A receipt also stops an earlier run that is still under way.
    is_recorded_ = receipt.client != 0 && (!effects.writes.empty() || job.request.again);
    put_writes(batch.s, context.runner, attempts, std::move(effects.writes));
    if (keys) attempts.persistent->keep_writes();
    return {};
  }

  void finish(Response response, bool is_final = true) {
    response.provisional = !is_final && job_->may_write();
    --scripts_.running_;
    job_->done(std::move(response));
  }

  Scripts& scripts_;
  const Shared job_;
  const std::shared_ptr<std::pair<Timestamp, Notify>> issued_ =
      std::make_shared<std::pair<Timestamp, Notify>>();
  bool is_locked_out_ = false;  // it does not wait, and a lock was refused
  // Of the last attempt.
  ScriptEnd end_;
  bool is_recorded_ = false;
};

// Its keys can be read before it runs, or after a trial run (SCR8), and it waits for nothing else.
bool Scripts::may_share(const Job& job) {
  using enum script::Command::What;
  const auto is_simple = [&](const script::Command& command) {
    return (command.writes() || command.what == kGet || command.what == kExists ||
            (command.what == kNext && job.is_numbered)) &&
           !command.ephemeral && command.at == 0 && command.as_of == 0;
  };
  return (job.is_numbered || (job.program->may_write && !job.program->computes_keys)) &&
         !job.settings.locks && job.settings.snapshot_ms == 0 && !job.program->sleeps &&
         job.keys.size() <= kSharedKeysMax && std::ranges::all_of(job.program->commands, is_simple);
}

void Scripts::run_as_unit(const Shared& job) {
  Runner& runner = world_.service.runner();
  auto unit = std::make_shared<Unit>(*this, job);
  if (!may_share(*job)) return runner.run_alone(job->anchor, std::move(unit));
  runner.enqueue(job->is_in_one_partition() ? Runner::Type::kScript : Runner::Type::kSpreadScript,
                 job->anchor, std::move(unit));
}

}  // namespace kahuna::node
