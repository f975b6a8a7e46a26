#include "kahuna/node/transactions/runner.h"

#include <algorithm>

#include "kahuna/access/users.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/node/transactions/note_room.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

// --- queues ---

Runner::Runner(Host& host, Fibers& fibers, Service& service, Router& router, TxnLocks& locks)
    : host_(host),
      fibers_(fibers),
      service_(service),
      router_(router),
      locks_(locks),
      ids_(host, "runner") {
  service.links().runner = this;
}

void Runner::run_alone(std::string anchor, std::shared_ptr<TxnUnit> unit) {
  fibers_.spawn("unit", [this, anchor = std::move(anchor), unit = std::move(unit)](Suspend s) {
    Batch(s, *this, anchor, {unit}, /*is_queued=*/false).run();
  });
}

void Runner::enqueue(Type type, const std::string& anchor, std::shared_ptr<TxnUnit> unit) {
  const auto [found, is_new] = queues_.try_emplace({type, anchor}, *host_.clock);
  found->second.units.push_back(std::move(unit));
  is_new ? start_worker(found->first) : watch(found->first, found->second);
}

void Runner::watch(const Name& name, Queue& queue) {
  if (queue.units.empty()) return;
  // A unit whose time is over gets its response from the next worker.
  const Time until = std::min({host_.clock->now() + queue.stall_timeout,
                               queue.units.front()->deadline, queue.units.back()->deadline});
  if (until >= queue.stall.deadline()) return;
  queue.stall.start_at(until, [this, name] {
    SOMETIMES(queue_passes_a_stalled_batch);
    start_worker(name);
  });
}

void Runner::start_worker(const Name& name) {
  queues_.at(name).worker = ++workers_;
  fibers_.spawn("batch", [this, name, worker = workers_](Suspend s) {
    for (auto found = queues_.find(name); found != queues_.end() && found->second.worker == worker;
         found = queues_.find(name)) {
      Queue& queue = found->second;
      if (queue.units.empty()) {
        queues_.erase(found);
        return;
      }
      Batch batch(s, *this, name.second, take_batch(queue), /*is_queued=*/true);
      queue.stall.cancel();
      watch(name, queue);
      const Time began = host_.clock->now();
      batch.run();
      if (batch.has_committed()) on_commit(name, host_.clock->now() - began);
    }
  });
}

// A batch that passes a slow one only waits for its locks, and fewer units share each commit.
void Runner::on_commit(const Name& name, Duration took) {
  if (const auto found = queues_.find(name);
      found != queues_.end() && !MUTANT(queue_passes_slow_batches))
    found->second.stall_timeout = std::clamp(took * 2, kStallMin, kStallMax);
}

Batch::Units Runner::take_batch(Queue& queue) {
  Batch::Units units;
  for (size_t bytes = 0;
       !queue.units.empty() && units.size() < kBatchUnitsMax && bytes < kBatchBytesMax;) {
    const OperationId& id = queue.units.front()->receipt;
    const auto is_same = [&id](const auto& each) {
      return partition::name_of(each->receipt) == partition::name_of(id);
    };
    if (id.client != 0 && std::ranges::any_of(units, is_same)) break;
    bytes += queue.units.front()->bytes;
    units.push_back(std::move(queue.units.front()));
    queue.units.pop_front();
  }
  return units;
}

std::string_view Runner::most_contended(const std::vector<std::string>& keys) const {
  std::string_view most;
  int highest = 0;
  for (const std::string& key : keys) {
    const int score = contended_.score(key, host_.clock->now());
    if (score < highest || (score == highest && key >= most)) continue;
    most = key;
    highest = score;
  }
  return most;
}

// --- attempts ---

Batch::Batch(Suspend fiber, Runner& runner, std::string anchor, Units units, bool is_queued)
    : s(fiber),
      runner_(runner),
      anchor_(std::move(anchor)),
      units_(std::move(units)),
      is_queued_(is_queued),
      began_(runner.locks_.new_age()) {
  for (const auto& unit : units_) {
    deadline_ = std::max(deadline_, unit->deadline);
    runner.service_.hear(unit->receipt.birth);  // the commit's stamp must not lie below it
  }
}

Time Batch::now() const {
  return runner_.host_.clock->now();
}

SemanticLevel Batch::level() const {
  return runner_.service_.view().level();
}

// Before that level a unit commits under its own id, and so only once.
bool Batch::has_receipts() const {
  return runner_.service_.view().level() >= kDatabasesLevel;
}

void Batch::run() {
  const Result<> ran = run_attempts();
  if (attempt_) attempt_->give_up();
  if (ran) return;
  attempt_.reset();
  sender_.reset();
  const ErrorCode code = ran.error().code;
  const bool may_be_of_one = may_retry(code) == Retry::kNever || code == ErrorCode::kNoSpace;
  if (!is_shared() || !may_be_of_one) {
    for (const auto& unit : units_) unit->fail(ran.error());
    return;
  }
  SOMETIMES(batch_is_halved);
  const auto middle = units_.begin() + static_cast<ptrdiff_t>(units_.size() / 2);
  for (const Units& units : {Units(units_.begin(), middle), Units(middle, units_.end())}) {
    Batch half(s, runner_, anchor_, units, is_queued_);
    half.run();
    has_committed_ |= half.has_committed_;
  }
}

Result<> Batch::run_attempts() {
  for (;;) {
    abort_expired();
    RETURN_IF_ERROR(find_earlier_runs());
    if (units_.empty()) return {};
    const Units kept = units_;
    const Result<AttemptEnd> end = kept.front()->attempt(*this);
    if (end == AttemptEnd::kDone) return {};
    if (end == AttemptEnd::kAgain) continue;
    // The router says kTooOld only of a commit that has never run, such as after a merge.
    const bool needs_new_id = !end && end.error().code == ErrorCode::kTooOld && !has_own_id_;
    if (!end && !needs_new_id && !(attempt_ && attempt_->is_overtaken())) return fail(end.error());
    on_conflict();
  }
}

void Batch::on_conflict() {
  SOMETIMES(batch_is_overtaken);
  ++conflicts_;
  const txn::Restart& restart = attempt_->restart();
  if (!restart.conflict.empty()) met_.insert(conflict_ = restart.conflict);
  const bool was_shared = is_shared(), is_locked = attempt_->has_met_a_lock();
  for (const auto& unit : Units(units_)) {
    // A commit that names no key may have met one of its receipts.
    unit->may_have_run |= restart.conflict.empty();
    if (is_locked && was_shared) {
      separate(*unit);
    } else if ((is_locked && unit->no_wait) || has_own_id_) {
      unit->abort(is_locked ? "another transaction has locked one of its keys"
                            : "another transaction has changed one of its keys",
                  !is_locked);
      remove(*unit);
    }
  }
  // Locks do not help against a condition that never holds.
  constexpr size_t kImmediateRetriesMax = 8;
  if (conflicts_ > kImmediateRetriesMax || runner_.service_.view().level() < kQueueLevel) pause();
}

void Batch::pause() {
  attempt_->give_up();
  const auto half = static_cast<uint64_t>(backoff_.next().nanos() / 2);
  const auto nanos = static_cast<int64_t>(half + (sender_->draw() % (half + 1)));
  s.sleep_until(std::min(now() + Duration::nanos(nanos), deadline_));
}

// A key that it has only read would become a queue of readers.
void Batch::note_contended() {
  if (is_shared()) {
    SOMETIMES(units_share_a_commit);
    runner_.service_.activity().contention.shared += units_.size();
    met_.insert(anchor_);
  }
  std::erase_if(met_, [&](const std::string& key) { return !attempt_->writes(key); });
  for (const std::string& key : met_) runner_.note_contended(key);
}

std::string_view Batch::contended_key_of(const TxnUnit& unit) const {
  const auto is_met = [&](const std::string& key) { return met_.contains(key); };
  return std::ranges::any_of(unit.written, is_met) ? runner_.most_contended(unit.written) : "";
}

void Batch::abort_expired() {
  std::erase_if(units_, [&](const auto& unit) {
    if (now() < unit->deadline) return false;
    const std::string& key = conflict_.empty() ? anchor_ : conflict_;
    unit->abort("it timed out behind other requests" +
                    (key.empty() ? "" : " for the key " + access::shown(key)),
                /*is_recorded=*/false);
    return true;
  });
}

// RUN3. A commit is refused if the anchor has one of its receipts, or may have had it.
Result<> Batch::find_earlier_runs() {
  Units requested;
  std::vector<Request> requests;
  for (const auto& unit : units_) {
    if (unit->receipt.client == 0 || !has_receipts() || !std::exchange(unit->may_have_run, false))
      continue;
    const txn::Id id = txn_id_of(unit->receipt);
    requested.push_back(unit);
    requests.push_back(
        txn_request(partition::kTxnShow, unit->receipt, anchor_,
                    make_body([&](auto& builder) { return txn::CreateShow(builder, &id); })));
    requests.back().ephemeral = unit->is_ephemeral;
  }
  if (requested.empty()) return {};
  auto next = requested.begin();
  for (const Response& response : runner_.router_.call_all(s, std::move(requests), deadline_)) {
    TxnUnit& unit = **next++;
    if (!response.ok()) return fail(response.error);
    const auto shown = Body<txn::Shown>::read(response.body);
    if (!shown) return fail(ErrorCode::kVersion, "a node's answer is malformed");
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

Result<txn::Attempt*> Batch::begin(txn::TransactionOptions options) {
  Service& service = runner_.service_;
  txn::Restart restart = attempt_ ? attempt_->restart() : txn::Restart();
  restart.conflict.clear();
  Timestamp age = attempt_ ? attempt_->age() : Timestamp(),
            observed = service.view().marks().version;
  if (conflicts_ == 0)
    std::erase_if(restart.claims, [](const auto& each) { return !each.second.held; });
  Time first_deadline = deadline_;
  options.restarts = service.view().level() >= kQueueLevel;
  for (const auto& unit : units_) {
    observed = std::max(observed, unit->observed);
    first_deadline = std::min(first_deadline, unit->deadline);
    for (const std::string& key : unit->written)
      if (options.restarts && restart.claims.size() < kKnownClaimsMax &&
          runner_.contended_.score(key, now()) > 0)
        restart.claims[{partition::position_of(key), {}}].exclusive = true;
  }
  if (!age && (conflicts_ > 0 || !restart.claims.empty())) age = began_;

  const auto new_id = [&runner = runner_] {
    return runner.ids_.next(runner.service_.view().watermark());
  };
  const OperationId id = new_id();
  has_own_id_ = !has_receipts() && units_.front()->receipt.client != 0;
  attempt_.reset();
  sender_ = std::make_unique<RouterSender>(
      runner_.router_, runner_.host_.random("attempt", id.sequence),
      has_own_id_ ? units_.front()->receipt : id, new_id, observed,
      restart.claims.empty() ? deadline_ : first_deadline, units_.front()->is_ephemeral);
  sender_->charge = std::make_shared<MemoryCharge>(
      make_counted<MemoryAccount>(service.budget(), MemoryAccount::Kind::kSignedIn));
  if (is_shared() || units_.front()->no_wait) sender_->refuse_to_wait();
  const bool claims = !restart.claims.empty();
  attempt_ = std::make_unique<txn::Attempt>(*sender_, std::move(options), age, std::move(restart));
  if (!claims) return attempt_.get();

  const auto met = await<Result<txn::Attempt::ContendedKeys>>(
      s, [&](auto done) { attempt_->claim(std::move(done)); });
  sender_->extend_deadline(deadline_);
  if (attempt_->is_overtaken()) return fail(met.error());
  if (met) met_.insert(met->begin(), met->end());
  abort_expired();
  if (units_.empty()) return fail(ErrorCode::kTimeout, "no unit is left");
  return attempt_.get();
}

Result<std::optional<txn::Committed>> Batch::commit(txn::CommitAs how) {
  // A unit's request lasts about so much longer than its deadline.
  constexpr Duration kCommitTimeMin = Duration::millis(200);
  if (now() >= deadline_ && !has_own_id_) return std::nullopt;
  sender_->extend_deadline(now() + kCommitTimeMin);
  how.anchor = anchor_;
  // Without receipts any written key will do, and one that this node leads saves a round trip.
  Service& service = runner_.service_;
  for (const std::string& key : units_.front()->written)
    if (how.anchor.empty() &&
        service.leader_of(service.view().partition_of(key)) == service.view().self() &&
        attempt_->writes(key))
      how.anchor = key;
  how.records_outcome = !how.receipts.empty();
  if (has_own_id_ && how.records_outcome) how.note = std::exchange(how.receipts, {}).front().note;
  auto committed =
      attempt_->commit(s, fit_notes(std::move(how), *attempt_, noted_commit_bytes_max(service)));
  has_committed_ = committed && *committed;
  if (has_committed_ && !has_own_id_) (*committed)->replayed = false;
  if (has_committed_) note_contended();
  return committed;
}

void Batch::extend_deadline(Time until) {
  units_.front()->deadline = deadline_ = std::max(deadline_, until);
  sender_->extend_deadline(deadline_);
}

void Batch::remove(const TxnUnit& unit) {
  std::erase_if(units_, [&](const auto& each) { return each.get() == &unit; });
}

void Batch::separate(const TxnUnit& unit) {
  SOMETIMES(unit_leaves_its_batch);
  runner_.run_alone(anchor_, *std::ranges::find(units_, &unit, &std::shared_ptr<TxnUnit>::get));
  remove(unit);
}

}  // namespace kahuna::node
