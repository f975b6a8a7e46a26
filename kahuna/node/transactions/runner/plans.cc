#include "kahuna/node/transactions/runner/plans.h"

#include <ranges>
#include <set>
#include <span>

#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/node/transactions/uploads.h"
#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/refusal_note.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/steps.h"
#include "runtime/deadline.h"
#include "runtime/memory_refusals.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using StepKind = partition::Step::What;

// True for the condition of a compare-and-swap, whose client has read the key before.
bool follows_a_read(const txn::Condition& condition) {
  using enum partition::Condition::Of;
  const partition::Condition::Of of{condition.of()};
  return partition::Condition::Relation{condition.relation()} ==
             partition::Condition::Relation::kEqual &&
         (of == kValue || (of == kVersion && condition.number() != 0) ||
          (of == kRevision && condition.number() >= 0));
}

// The keys as the plans of one attempt see and change them. Their deadlines count from 0.
class PlanKeys {
 public:
  PlanKeys(Suspend s, txn::Attempt& attempt) : s_(s), attempt_(attempt) {}

  using Needed = std::map<std::string_view, bool>;  // whether with its value

  Result<> read(const Needed& keys) {
    constexpr size_t kReadsAtOnceMin = 16, kReadsAtOnceMax = 256, kBytesMax = size_t{4} << 20;
    size_t at_once = kReadsAtOnceMin;
    for (auto next = keys.begin(); next != keys.end();) {
      std::vector<std::string_view> some;
      for (; next != keys.end() && some.size() < at_once; ++next)
        if (!heads_.contains(next->first)) some.push_back(next->first);
      ASSIGN_OR_RETURN(auto seen, attempt_.look_all(s_, some));
      size_t received = 0;
      for (size_t i = 0; i < some.size(); ++i) {
        std::string& value = seen[i].value.value;
        received += value.size();
        if (!keys.at(some[i])) value.clear();
        bytes_ += value.size();
        heads_[some[i]] = head_of(seen[i]);
      }
      if (bytes_ > kBytesMax)
        return fail(ErrorCode::kTooLarge, "the transaction would read more than 4 MiB");
      at_once = received > kBytesMax / 8 ? kReadsAtOnceMin : std::min(2 * at_once, kReadsAtOnceMax);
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
    its.fields = {.deadline = LogTime(deletes ? 0 : step.ttl_ms())};
    its.value = deletes ? "" : view_of(step.value());
    return true;
  }

 private:
  static partition::Head head_of(const txn::Attempt::Seen& seen) {
    partition::Head head{.alive = seen.exists, .revision = seen.value.revision};
    if (!head.alive) return head;
    head.version = seen.value.version;
    head.fields = {.deadline = LogTime(static_cast<uint64_t>(seen.ttl.millis())),
                   .lease = seen.lease};
    head.holder = Payload(std::string_view(seen.value.value));
    head.value = head.holder.text();
    head.created = {head.version, head.revision};
    if (const auto details = Body<keys::Details>::read(seen.details)) {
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

// Whether the plan has a get, or a condition on a version.
bool shows_versions(const txn::Transaction& plan) {
  using Of = partition::Condition::Of;
  const auto names_version = [](const txn::Condition* condition) {
    const Of of{condition->of()};
    // A comparison with 0 tests only whether the key exists.
    return (of == Of::kVersion || of == Of::kCreated) && condition->number() != 0;
  };
  const auto is_get = [](const txn::Step* step) {
    return StepKind{step->what()} == StepKind::kGet;
  };
  return std::ranges::any_of(all(plan.conditions()), names_version) ||
         std::ranges::any_of(all(plan.then()), is_get) ||
         std::ranges::any_of(all(plan.otherwise()), is_get);
}

class PlanUnit final : public TxnUnit {
 public:
  PlanUnit(Call&& call, Time now, std::shared_ptr<const Uploaded> uploaded = nullptr)
      : call_(std::move(call)), uploaded_(std::move(uploaded)) {
    const Request& request = call_.request;
    for (const Request& piece : uploaded_ ? std::span(uploaded_->pieces) : std::span(&request, 1)) {
      parts_.push_back(Body<txn::Transaction>::read_again(piece.command.body));
      shows_versions_ = !uploaded_ && shows_versions(*parts_.back());
      // A plan that might have written is remembered, whatever it did.
      if (receipt.client == 0 && !partition::only_reads(piece.command.body))
        receipt = request.command.operation;
    }
    no_wait = request.age == kNoWait;
    age = request.age;
    deadline = request.deadline.end_of_wait();
    observed = request.command.heard;
    bytes = request.command.body.size();
    for (const std::string& position : partition::positions_written(request.command))
      written.push_back(partition::key_of(position));
    if (uploaded_ || written.empty()) return;
    const std::set<std::string_view> keys(written.begin(), written.end());
    for (const txn::Condition* each : all(parts_[0]->conditions())) {
      if (!follows_a_read(*each)) continue;
      is_optimistic = true;
      swaps_ |= keys.contains(view_of(each->key()));
    }
  }

  // The writes of a shared commit have one version. A compare-and-swap would wait there for its
  // own turn.
  bool may_share() const { return !shows_versions_ && !written.empty() && !swaps_; }

  Result<AttemptEnd> attempt(Batch& batch) override {
    if (refusal_) return store_refusal(batch);
    ASSIGN_OR_RETURN(txn::Attempt * attempt,
                     batch.begin({.keys_max = SIZE_MAX, .bytes_max = SIZE_MAX}));
    std::vector<PlanUnit*> units = batch.units<PlanUnit>();
    PlanKeys::Needed needed;
    for (const PlanUnit* unit : units) unit->add_needed(batch.s, needed);
    PlanKeys keys(batch.s, *attempt);
    RETURN_IF_ERROR(keys.read(needed));
    txn::CommitAs how{.in_pieces = uploaded_ != nullptr};
    batch.begin_execution();
    for (size_t ran = 0; ran < units.size(); ++ran) {
      if (ran > 0 && batch.is_spent()) {
        batch.keep_first(ran);
        units.resize(ran);
        break;
      }
      PlanUnit* unit = units[ran];
      const Result<bool> held = unit->evaluate(batch.s, keys, batch.is_shared());
      // An earlier run may have committed, and its result then counts.
      if (!held && !std::exchange(unit->was_refused_, true)) {
        unit->may_have_run = true;
        if (held.error().reason == Reason::kWrongType && unit->receipt.client != 0)
          unit->refusal_ = held.error();
        return AttemptEnd::kAgain;
      }
      ASSIGN_OR_RETURN(unit->held_, held);
      attempt->keep_writes();
      if (!unit->held_ && unit->is_optimistic) unit->request_turns(batch);
    }
    if (batch.is_shared()) find_overwritten(units);
    for (const PlanUnit* unit : units)
      if (unit->receipt.client != 0)
        how.receipts.push_back({unit->receipt, unit->note(), unit->is_overwritten_});
    ASSIGN_OR_RETURN(const auto committed, commit(batch, std::move(how)));
    if (!committed) return AttemptEnd::kConflict;
    for (PlanUnit* unit : units)
      unit->respond({unit->is_overwritten_ ? partition::unusable_version(committed->version)
                                           : committed->version,
                     committed->replayed},
                    committed->replayed ? committed->note : unit->results_);
    return AttemptEnd::kDone;
  }

  void replay(Suspend /*s*/, const txn::Committed& first) override { respond(first, first.note); }
  void fail(Error error) override {
    const Timestamp place = is_queue_timeout(error) ? age : Timestamp();
    call_.done({.error = std::move(error), .age = place});
  }
  void time_out(std::string reason) override {
    fail({ErrorCode::kTimeout, Reason::kQueueTimeout,
          "the transaction was not committed: " + reason});
  }
  void abort(std::string reason, bool is_recorded) override {
    if (is_recorded) return call_.done({.answer = Answer::kNotSet});
    fail({ErrorCode::kTimeout, "the transaction was not committed: " + reason});
  }

 private:
  // A plan with a get shares no batch.
  Result<AttemptEnd> store_refusal(Batch& batch) {
    CHECK(!batch.is_shared());
    SOMETIMES(plan_stores_its_refusal);
    if (const auto begun = batch.begin({.one_partition = true}); !begun)
      return kahuna::fail(begun.error());
    txn::CommitAs how;
    how.receipts.push_back({receipt, partition::note_of_refusal(*refusal_)});
    ASSIGN_OR_RETURN(const auto committed, batch.commit(std::move(how)));
    if (!committed) return AttemptEnd::kConflict;
    call_.done({.error = *std::move(refusal_), .replayed = true});
    return AttemptEnd::kDone;
  }

  std::string note() const {
    const auto has_results = [this](const auto& part) {
      return partition::has_results(held_ ? part->then() : part->otherwise());
    };
    return partition::note_of_plan(held_, results_, std::ranges::any_of(parts_, has_results));
  }

  // The commit of an uploaded plan takes twice its size, and a frontend on this node holds another
  // copy. If these leave no room, a wait for memory would end only at the deadline.
  Result<std::optional<txn::Committed>> commit(Batch& batch, txn::CommitAs how) const {
    constexpr size_t kCopies = 4;
    if (!uploaded_) return batch.commit(std::move(how));
    const MemoryCharge& pieces = uploaded_->charge;
    Error refusal = refusal_for_request(no_memory(), pieces.account(), kCopies * pieces.bytes());
    if (!is_beyond_memory_budget(refusal)) return batch.commit(std::move(how));
    batch.sender().limits.refusals_for = Deadline::kTimeoutMax;
    auto committed = batch.commit(std::move(how));
    if (committed || committed.error().reason != Reason::kNoMemory ||
        committed.error().code != ErrorCode::kOverloaded)
      return committed;
    return kahuna::fail(std::move(refusal));
  }

  // The client's next reads of the compared keys hold other writers off.
  void request_turns(Batch& batch) {
    constexpr size_t kTurnsMax = 256;
    if (std::exchange(has_requested_turns_, true)) return;
    txn::Request request{.kind = static_cast<uint8_t>(partition::kTxnClaim)};
    request.body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<txn::Claim>> list;
      for (const txn::Condition* each : all(parts_[0]->conditions())) {
        if (!follows_a_read(*each) || list.size() == kTurnsMax) continue;
        request.key = view_of(each->key());
        const auto position = bytes_in(builder, partition::position_of(request.key));
        list.push_back(txn::CreateClaim(builder, position, 0, /*exclusive=*/true));
      }
      const auto keys = builder.CreateVector(list);
      txn::ClaimsBuilder claims(builder);
      claims.add_claims(keys);
      claims.add_has_lost(true);
      claims.add_client(call_.request.command.operation.client);
      return claims.Finish();
    });
    batch.sender().ask(std::move(request), [](const Result<txn::Reply>&) {});
  }

  static void find_overwritten(const std::vector<PlanUnit*>& units) {
    std::set<std::string_view> later;
    for (PlanUnit* unit : units | std::views::reverse)
      for (const std::string_view key : unit->own_)
        unit->is_overwritten_ |= !later.insert(key).second;
  }

  void respond(const txn::Committed& committed, const std::string& body) {
    if (std::optional<Error> refusal = partition::refusal_in(body))
      return call_.done({.error = *std::move(refusal), .replayed = true});
    call_.done({.answer = Answer::kDone,
                .version = committed.version,
                .replayed = committed.replayed,
                .body = body});
  }

  void add_needed(Suspend s, PlanKeys::Needed& needed) const {
    for (const auto& part : parts_) {
      const size_t before = needed.size();
      for (const txn::Condition* each : all(part->conditions()))
        needed[view_of(each->key())] |=
            partition::Condition::Of{each->of()} == partition::Condition::Of::kValue;
      for (const auto* steps : {part->then(), part->otherwise()})
        for (const txn::Step* step : all(steps))
          if (const StepKind kind{step->what()}; kind != StepKind::kPut)
            needed[view_of(step->key())] |= kind == StepKind::kGet;
      if (uploaded_ && needed.size() > before) let_others_run(s);
    }
  }

  // Returns whether the conditions held.
  Result<bool> evaluate(Suspend s, PlanKeys& keys, bool is_shared) {
    constexpr size_t kResponseBytesMax = size_t{7} << 20;
    const auto too_large = [] {
      return kahuna::fail(ErrorCode::kTooLarge, "the transaction's results would exceed 7 MiB");
    };
    bool held = true;
    for (const auto& part : parts_)
      for (const txn::Condition* each : all(part->conditions())) {
        const partition::Head& found = keys.head(view_of(each->key()));
        RETURN_IF_ERROR(partition::check_usable(*each, found));
        held = held && partition::holds(*each, found);
      }
    std::vector<partition::StepResult> results;
    own_.clear();
    is_overwritten_ = false;
    size_t values = 0;
    for (const auto& part : parts_) {
      for (const txn::Step* step : all(held ? part->then() : part->otherwise())) {
        ASSIGN_OR_RETURN(partition::StepResult result, run_step(*step, keys, own_));
        values += results.emplace_back(std::move(result)).value.size();
        if (values > kResponseBytesMax) return too_large();
        if (uploaded_) let_others_run(s, results.size());
      }
    }
    // With the other branch's keys the commit spans partitions, so no later write shares its version.
    PlanKeys::Needed others;
    if ((shows_versions_ || is_shared) && !own_.empty())
      for (const txn::Step* step : all(held ? parts_[0]->otherwise() : parts_[0]->then()))
        others.emplace(view_of(step->key()), false);
    RETURN_IF_ERROR(keys.read(others));
    results_ = partition::results_of(held, results);
    if (results_.size() > kResponseBytesMax) return too_large();
    return held;
  }

  // `own`: the keys that this plan has written.
  static Result<partition::StepResult> run_step(const txn::Step& step, PlanKeys& keys,
                                                std::set<std::string_view>& own) {
    const std::string_view key = view_of(step.key());
    if (StepKind{step.what()} != StepKind::kGet) {
      if (own.insert(key).second) return partition::StepResult{.done = keys.write(step)};
      return kahuna::fail(ErrorCode::kInvalid, "a transaction writes each key once");
    }
    const partition::Head& head = keys.head(key);
    RETURN_IF_ERROR(partition::check_value(key, head.value));
    return partition::result_of(head, head.fields.deadline.value(), own.contains(key));
  }

  Call call_;
  const std::shared_ptr<const Uploaded> uploaded_;  // null: the request has the whole plan
  std::vector<Body<txn::Transaction>> parts_;
  bool shows_versions_ = false, has_requested_turns_ = false;
  bool swaps_ = false;            // it writes a key that it compares
  bool was_refused_ = false;      // and has then asked for its receipt
  std::optional<Error> refusal_;  // the next attempt stores it
  // The last attempt sets the following.
  bool held_ = false;
  bool is_overwritten_ = false;     // a later plan of the same commit writes one of its keys
  std::set<std::string_view> own_;  // the keys that it has written
  std::string results_;
};

}  // namespace

bool is_plan(const Request& request) {
  const auto body = Body<txn::Transaction>::read(request.command.body);
  return body && ((*body)->conditions() || (*body)->then() || (*body)->otherwise());
}

void run_plan(Runner& runner, Time now, Call&& call, std::shared_ptr<const Uploaded> pieces) {
  const std::string anchor = call.request.command.key;
  runner.run_alone(anchor, std::make_shared<PlanUnit>(std::move(call), now, std::move(pieces)));
}

void run_plan(Runner& runner, Time now, Call&& call) {
  const auto body = Body<txn::Transaction>::read(call.request.command.body);
  if (!body || !all((*body)->reads()).empty() || (*body)->receipts())
    return call.done({.error = {ErrorCode::kInvalid,
                                "a transaction with steps in several partitions names no reads and "
                                "no receipts; use conditions"}});
  const std::string anchor = call.request.command.key;
  auto unit = std::make_shared<PlanUnit>(std::move(call), now);
  if (unit->may_share()) return runner.enqueue(Runner::Type::kPlan, anchor, std::move(unit));
  runner.run_alone(anchor, std::move(unit));
}

}  // namespace kahuna::node
