#include "kahuna/node/transactions/plans.h"

#include <set>

#include "kahuna/node/memory/shown_versions.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/steps.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using StepKind = partition::Step::What;

// The keys as the plans of one attempt see and change them.
class PlanKeys {
 public:
  PlanKeys(Suspend s, txn::Attempt& attempt) : s_(s), attempt_(attempt) {}

  Result<> read(const std::set<std::string_view>& keys) {
    constexpr size_t kReadsAtOnce = 16, kBytesMax = size_t{4} << 20;
    for (auto next = keys.begin(); next != keys.end();) {
      std::vector<std::string_view> some;
      for (; next != keys.end() && some.size() < kReadsAtOnce; ++next)
        if (!heads_.contains(*next)) some.push_back(*next);
      ASSIGN_OR_RETURN(const auto seen, attempt_.look_all(s_, some));
      for (size_t i = 0; i < some.size(); ++i) {
        bytes_ += seen[i].value.value.size();
        heads_[some[i]] = head_of(seen[i]);
      }
      if (bytes_ > kBytesMax)
        return fail(ErrorCode::kTooLarge, "the transaction would read more than 4 MiB");
    }
    return {};
  }

  const partition::Head& head(std::string_view key) { return heads_[key]; }

  // False: a delete has found no key.
  bool write(const txn::Step& step) {
    const std::string_view key = view_of(step.key());
    const bool deletes = StepKind{step.what()} == StepKind::kDelete;
    const Duration ttl = Duration::millis(static_cast<int64_t>(step.ttl_ms()));
    if (deletes)
      attempt_.remove(key);
    else
      attempt_.put(key, view_of(step.value()),
                   ttl > Duration() ? std::optional(ttl) : std::nullopt);
    partition::Head& its = heads_[key];
    if (deletes && !its.alive) return false;
    // Later plans of the batch compare a version only with 0.
    its.version = kTimelineBegins;
    its.revision = its.revision.next();
    if (!std::exchange(its.alive, !deletes)) its.created = {its.version, its.revision};
    its.fields = {};
    its.value = deletes ? "" : view_of(step.value());
    return true;
  }

 private:
  static partition::Head head_of(const txn::Attempt::Seen& seen) {
    partition::Head head{.alive = seen.exists, .revision = seen.value.revision};
    if (!head.alive) return head;
    head.version = seen.value.version;
    head.holder = Payload(std::string_view(seen.value.value));
    head.value = head.holder.text();
    head.created = {head.version, head.revision};
    if (const auto details = Body<keys::Details>::read(seen.details)) {
      head.fields.lease = (*details)->lease();
      head.created = {Timestamp((*details)->created_version()),
                      Revision((*details)->created_revision())};
    }
    return head;
  }

  Suspend s_;
  txn::Attempt& attempt_;
  std::map<std::string_view, partition::Head> heads_;
  size_t bytes_ = 0;
};

class PlanUnit final : public TxnUnit {
 public:
  PlanUnit(Call&& call, Time now)
      : call_(std::move(call)),
        plan_(*Body<txn::Transaction>::read(call_.request.command.body)),
        shows_versions_(!keys_shown(call_.request.command).empty()) {
    const Request& request = call_.request;
    // A plan that might have written is remembered, whatever it did.
    if (!partition::only_reads(request.command.body)) receipt = request.command.operation;
    no_wait = request.age == kNoWait;
    deadline = now + request.timeout * 9 / 10;
    observed = request.command.heard;
    bytes = request.command.body.size();
    for (const std::string& position : partition::positions_written(request.command))
      written.push_back(partition::key_of(position));
  }

  // The writes of a shared commit have one version.
  bool may_share() const { return !shows_versions_ && !written.empty(); }

  Result<AttemptEnd> attempt(Batch& batch) override {
    ASSIGN_OR_RETURN(txn::Attempt * attempt,
                     batch.begin({.keys_max = SIZE_MAX, .bytes_max = SIZE_MAX}));
    const std::vector<PlanUnit*> units = batch.units<PlanUnit>();
    std::set<std::string_view> needed;
    for (const PlanUnit* unit : units) unit->add_needed(needed);
    PlanKeys keys(batch.s, *attempt);
    RETURN_IF_ERROR(keys.read(needed));
    txn::CommitAs how;
    for (PlanUnit* unit : units) {
      ASSIGN_OR_RETURN(const bool held, unit->evaluate(keys));
      attempt->keep_writes();
      if (unit->receipt.client != 0)
        how.receipts.push_back({unit->receipt, partition::results_of(held, {})});
    }
    ASSIGN_OR_RETURN(const auto committed, batch.commit(std::move(how)));
    if (!committed) return AttemptEnd::kConflict;
    for (PlanUnit* unit : units)
      unit->respond(*committed, committed->replayed ? committed->note : unit->results_);
    return AttemptEnd::kDone;
  }

  void replay(Suspend /*s*/, const txn::Committed& first) override { respond(first, first.note); }
  void fail(Error error) override { call_.done({.error = std::move(error)}); }
  void abort(std::string reason, bool is_recorded) override {
    if (is_recorded) return call_.done({.answer = Answer::kNotSet});
    fail({ErrorCode::kTimeout, "the transaction was not committed: " + reason});
  }

 private:
  void respond(const txn::Committed& committed, const std::string& body) {
    call_.done({.answer = Answer::kDone,
                .version = committed.version,
                .replayed = committed.replayed,
                .body = body});
  }

  void add_needed(std::set<std::string_view>& needed) const {
    for (const txn::Condition* condition : all(plan_->conditions()))
      needed.insert(view_of(condition->key()));
    for (const auto* steps : {plan_->then(), plan_->otherwise()})
      for (const txn::Step* step : all(steps))
        if (StepKind{step->what()} != StepKind::kPut) needed.insert(view_of(step->key()));
  }

  // Returns whether the conditions held.
  Result<bool> evaluate(PlanKeys& keys) {
    const bool held =
        std::ranges::all_of(all(plan_->conditions()), [&](const txn::Condition* each) {
          return partition::holds(*each, keys.head(view_of(each->key())));
        });
    std::vector<partition::StepResult> results;
    std::set<std::string_view> own, others;
    for (const txn::Step* step : all(held ? plan_->then() : plan_->otherwise())) {
      const std::string_view key = view_of(step->key());
      const partition::Head& head = keys.head(key);
      if (StepKind{step->what()} != StepKind::kGet) {
        own.insert(key);
        results.push_back({.done = keys.write(*step)});
      } else if (own.contains(key)) {
        results.push_back({.done = head.alive, .value = std::string(head.value)});
      } else {
        results.push_back(partition::result_of(head));
      }
    }
    // With the other branch's keys the commit spans partitions, so no later write shares its version.
    if (shows_versions_ && !own.empty())
      for (const txn::Step* step : all(held ? plan_->otherwise() : plan_->then()))
        others.insert(view_of(step->key()));
    RETURN_IF_ERROR(keys.read(others));
    results_ = partition::results_of(held, results);
    return held;
  }

  Call call_;
  const Body<txn::Transaction> plan_;
  const bool shows_versions_;
  std::string results_;
};

}  // namespace

bool is_plan(const Request& request) {
  const auto body = Body<txn::Transaction>::read(request.command.body);
  return body && ((*body)->conditions() || (*body)->then() || (*body)->otherwise());
}

void run_plan(Runner& runner, SemanticLevel level, Time now, Call&& call) {
  const auto body = Body<txn::Transaction>::read(call.request.command.body);
  if (!body || !all((*body)->reads()).empty() || (*body)->receipts())
    return call.done({.error = {ErrorCode::kInvalid,
                                "a transaction with steps in several partitions names no reads and "
                                "no receipts; use conditions"}});
  const std::string anchor = call.request.command.key;
  auto unit = std::make_shared<PlanUnit>(std::move(call), now);
  if (unit->may_share() && level >= kQueueLevel)
    return runner.enqueue(Runner::Type::kPlan, anchor, std::move(unit));
  runner.run_alone(anchor, std::move(unit));
}

}  // namespace kahuna::node
