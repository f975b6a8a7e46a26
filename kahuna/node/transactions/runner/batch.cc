// The units of a batch: which of them take part in the next attempt, and which get an error.
#include "kahuna/node/transactions/runner/batch.h"

#include <algorithm>
#include <map>

#include "kahuna/node/routing/service.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

Batch::Batch(Suspend fiber, const BatchWorld& world, BatchExits& exits, std::string anchor,
             TxnUnits units, Kind kind)
    : s(fiber),
      world_(world),
      exits_(exits),
      anchor_(std::move(anchor)),
      units_(std::move(units)),
      kind_(kind) {
  CHECK(!units_.empty());
  CHECK(is_queued() || !is_shared());
  CHECK(units_.front()->age);
  CHECK(std::ranges::is_sorted(units_, {}, &TxnUnit::age));
  // The commit's stamp must not lie below the birth of a receipt.
  for (const auto& unit : units_) world_.service.hear(unit->receipt.birth);
}

Time Batch::now() const {
  return world_.host.clock->now();
}

Time Batch::deadline() const {
  Time last;
  for (const auto& unit : units_) last = std::max(last, unit->deadline);
  return last;
}

Time Batch::first_deadline() const {
  Time first = Time::max();
  for (const auto& unit : units_) first = std::min(first, unit->deadline);
  return first;
}

void Batch::run() {
  time_out_units();
  if (avoids_outages()) separate_unreachable();
  while (!units_.empty())
    if (const Result<> ran = run_attempt(); !ran) on_error(ran.error());
  if (attempt_) attempt_->give_up();
}

Result<> Batch::run_attempt() {
  RETURN_IF_ERROR(find_earlier_runs());
  if (units_.empty()) return {};
  const TxnUnits kept = units_;
  const Result<AttemptEnd> end = kept.front()->attempt(*this);
  if (end == AttemptEnd::kDone) {
    units_.clear();
    return {};
  }
  if (end != AttemptEnd::kAgain) {
    // The router says kTooOld only of a commit that has never run, such as after a merge.
    const bool needs_new_id = !end && end.error().code == ErrorCode::kTooOld;
    if (!end && !needs_new_id && !(attempt_ && attempt_->is_overtaken())) return fail(end.error());
    on_conflict();
  }
  time_out_units();
  return {};
}

void Batch::on_conflict() {
  SOMETIMES(batch_is_overtaken);
  ++conflicts_;
  const txn::Restart& restart = attempt_->restart();
  if (!restart.conflict.empty()) met_.insert(conflict_ = restart.conflict);
  const bool was_shared = is_shared(), is_locked = attempt_->has_met_a_lock();
  for (const auto& unit : TxnUnits(units_)) {
    // A commit that names no key may have met one of its receipts.
    unit->may_have_run |= restart.conflict.empty();
    if (is_locked && was_shared) {
      separate(*unit);
    } else if (is_locked && unit->no_wait) {
      unit->abort("another transaction has locked one of its keys", /*is_recorded=*/false);
      remove(*unit);
    }
  }
  // Locks do not help against a condition that never holds.
  constexpr size_t kImmediateRetriesMax = 8;
  if (conflicts_ > kImmediateRetriesMax) pause();
}

void Batch::pause() {
  attempt_->give_up();
  const auto half = static_cast<uint64_t>(backoff_.next().nanos() / 2);
  const auto nanos = static_cast<int64_t>(half + (sender_->draw() % (half + 1)));
  s.sleep_until(std::min(now() + Duration::nanos(nanos), deadline()));
}

// RUN4 and RUN6.
void Batch::on_error(const Error& error) {
  if (is_queue_timeout(error)) {
    ++conflicts_;
    return time_out_units(&error);
  }
  if (attempt_) attempt_->give_up();
  attempt_.reset();
  sender_.reset();
  if (!is_shared() || error.code == ErrorCode::kUnknown) {
    if (is_shared()) world_.health.forget_answers();
    for (const auto& unit : std::exchange(units_, {})) unit->fail(error);
    return;
  }
  if (may_retry(error.code) == Retry::kNever || error.code == ErrorCode::kNoSpace ||
      error.reason == Reason::kNoMemory)
    return run_halves();
  if (kind_ == Kind::kQueued) {
    world_.health.forget_answers();
    for (const auto& unit : TxnUnits(units_)) separate(*unit);
    return;
  }
  // All need the same partitions. The request has ended at the first deadline. A unit with little
  // more time would run out of it between two steps, which looks like a wait behind others.
  const Time ended = std::max(now(), first_deadline()) + kOutageMax;
  std::erase_if(units_, [&](const auto& unit) {
    if (unit->deadline > ended) return false;
    unit->fail(error);
    return true;
  });
}

void Batch::run_halves() {
  SOMETIMES(batch_is_halved);
  const TxnUnits all = std::exchange(units_, {});
  const auto middle = all.begin() + static_cast<ptrdiff_t>(all.size() / 2);
  for (const TxnUnits& units : {TxnUnits(all.begin(), middle), TxnUnits(middle, all.end())}) {
    Batch half(s, world_, exits_, anchor_, units, kind_);
    half.run();
    has_committed_ |= half.has_committed_;
  }
}

void Batch::time_out_units(const Error* cause) {
  // A queue refuses a request shortly before the deadline of the first unit.
  const Time ended = cause ? first_deadline() : Time();
  std::erase_if(units_, [&](const auto& unit) {
    const bool is_cause = unit->deadline <= ended;
    if ((now() < unit->due() && !is_cause) || unit->wait_longer(now())) return false;
    if (is_cause && now() < unit->deadline)
      unit->fail(*cause);
    else
      unit->time_out(waited_behind(conflict_.empty() ? anchor_ : conflict_));
    return true;
  });
}

// A commit would wait for a lost partition until its deadline, with the intents of all units.
void Batch::separate_unreachable() {
  const NodeView& view = world_.service.view();
  std::map<PartitionId, const std::string*> doubtful;  // with one of its keys
  for (const auto& unit : units_)
    for (const std::string& key : unit->written)
      if (const PartitionId id = view.partition_of(key);
          !world_.health.serves(id, now()).value_or(false) && !view.leads(id))
        doubtful.emplace(id, &key);
  if (doubtful.empty()) return;

  std::vector<PartitionId> asked;
  std::vector<Request> reads;
  for (const auto& [id, key] : doubtful) {
    if (world_.health.serves(id, now()).has_value()) continue;
    asked.push_back(id);
    reads.push_back(txn_request(partition::CommandKind::kExists, {}, *key, {}));
    reads.back().hides_versions = true;
  }
  const Time until = std::min(now() + kOutageMax, deadline());
  auto next = asked.begin();
  for (const Response& response : world_.router.call_all(s, std::move(reads), until)) {
    const ErrorCode code = response.error.code;
    const bool serves =
        response.ok() || code == ErrorCode::kOverloaded || may_retry(code) == Retry::kNever;
    world_.health.note(*next, serves, now());
    if (serves) doubtful.erase(*next);
    ++next;
  }

  std::map<std::set<PartitionId>, TxnUnits> groups;
  std::erase_if(units_, [&](const auto& unit) {
    std::set<PartitionId> lost;
    for (const std::string& key : unit->written)
      if (const PartitionId id = view.partition_of(key); doubtful.contains(id)) lost.insert(id);
    if (!lost.empty()) groups[lost].push_back(unit);
    return !lost.empty();
  });
  for (auto& [lost, units] : groups) exits_.await_leaders(std::move(units));
  time_out_units();
}

// RUN3. A commit is refused if the anchor has one of its receipts, or may have had it.
Result<> Batch::find_earlier_runs() {
  TxnUnits requested;
  std::vector<Request> requests;
  for (const auto& unit : units_) {
    if (unit->receipt.client == 0 || !unit->may_have_run) continue;
    const txn::Id id = txn_id_of(unit->receipt);
    requested.push_back(unit);
    requests.push_back(
        txn_request(partition::kTxnShow, unit->receipt, anchor_,
                    make_body([&](auto& builder) { return txn::CreateShow(builder, &id); })));
    requests.back().ephemeral = unit->is_ephemeral;
  }
  if (requested.empty()) return {};
  auto next = requested.begin();
  for (const Response& response :
       world_.router.call_all(s, std::move(requests), first_deadline())) {
    TxnUnit& unit = **next++;
    if (!response.ok()) return fail(response.error);
    const auto shown = Body<txn::Shown>::read(response.body);
    if (!shown) return fail(ErrorCode::kVersion, "a node's answer is malformed");
    unit.may_have_run = false;
    const partition::Verdict verdict{(*shown)->verdict()};
    if ((*shown)->is_too_old())
      unit.fail({ErrorCode::kTooOld,
                 "the request id is too old for this partition; whether an earlier attempt was "
                 "executed is not known"});
    else if (verdict == partition::Verdict::kCommitted)
      unit.replay(s, {Timestamp((*shown)->commit()), true, text_of((*shown)->note())});
    else if (verdict == partition::Verdict::kAborted)
      unit.abort("another transaction has changed one of its keys", /*is_recorded=*/true);
    else
      continue;
    remove(unit);
  }
  return {};
}

void Batch::keep_first(size_t units) {
  CHECK_GT(units, 0U);
  CHECK_LT(units, units_.size());
  TxnUnits rest(units_.begin() + static_cast<ptrdiff_t>(units), units_.end());
  units_.resize(units);
  exits_.put_back(std::move(rest));
}

void Batch::remove(const TxnUnit& unit) {
  const size_t removed =
      std::erase_if(units_, [&](const auto& each) { return each.get() == &unit; });
  CHECK_EQ(removed, 1U);
}

void Batch::separate(const TxnUnit& unit) {
  SOMETIMES(unit_leaves_its_batch);
  const auto found = std::ranges::find(units_, &unit, &std::shared_ptr<TxnUnit>::get);
  CHECK(found != units_.end());
  std::shared_ptr<TxnUnit> leaving = std::move(*found);
  units_.erase(found);
  // The unit takes its age along, and with it the owner's name of these locks.
  if (attempt_ && attempt_->age() == leaving->age) attempt_->give_up();
  exits_.run_alone(std::move(leaving));
}

}  // namespace kahuna::node
