#include "kahuna/node/admission/admission.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/clients/user_limits.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr uint32_t kUrgentMax = 256;             // in flight for one connection
constexpr size_t kPageBytes = size_t{1} << 20U;  // expected of a connection's first range
constexpr size_t kSlowStepsMax = 16, kRemoteFlowsMin = 1024;

bool is_read(Demand::Type type) {
  return type == Demand::Type::kPointRead || type == Demand::Type::kRangeRead;
}

// Follows a rise at once, and a fall by halves.
uint32_t learned(uint32_t expected_us, uint32_t seen_us) {
  return seen_us >= expected_us ? seen_us : seen_us + ((expected_us - seen_us) / 2);
}

}  // namespace

Admission::Admission(Host& host, const AdmissionOptions& options, Duration slow)
    : host_(host),
      options_(options),
      slow_step_(slow > Duration() ? slow / 2 : Duration::nanos(INT64_MAX)) {}

// --- one request ---

Admission::Permit Admission::open(Flow& flow, Demand& demand) {
  if (demand.type == Demand::Type::kPointRead) demand.work_us += flow.point_response_us;
  if (demand.type == Demand::Type::kRangeRead)
    demand.work_us += flow.range_response_us.value_or(work_of_response(demand.type, kPageBytes));
  return add(flow, demand);
}

Admission::Permit Admission::open(const ClientTag& client, Demand demand) {
  if (remote_flows_.size() >= remote_flows_max_) {
    std::erase_if(remote_flows_, [](const auto& each) { return each.second->open == 0; });
    remote_flows_max_ = (2 * remote_flows_.size()) + kRemoteFlowsMin;
  }
  CountedPtr<Flow>& flow = remote_flows_[client.connection];
  if (!flow) flow = make_counted<Flow>();
  flow->user_hash = client.user;
  if (client.is_bulk) flow->bulk_until = host_.clock->now() + RecentFlag::kLasts;  // ADM4
  demand.work_us = client.work_us;
  return add(*flow, demand);
}

[[gnu::flatten]] Admission::Permit Admission::add(Flow& flow, const Demand& demand) {
  ++flow.open;
  const Permit permit = entries_.add({.flow = CountedPtr<Flow>(&flow),
                                      .began = host_.clock->now(),
                                      .share = {.work_us = std::max(demand.work_us, 1U)},
                                      .requests = demand.requests,
                                      .bytes = static_cast<uint32_t>(demand.bytes),
                                      .type = demand.type,
                                      .is_step = demand.is_step,
                                      .is_one_entry = demand.is_one_entry});
  Entry& entry = *entries_.find(permit);
  if (flow.user_state && flow.user_state->has_rate()) entry.limited_user = flow.user_state;
  entry.key_bytes = static_cast<uint8_t>(demand.key.copy(entry.key.data(), entry.key.size()));
  if (!is_read(demand.type)) entry.wait = Wait::kReplication;
  return permit;
}

[[gnu::flatten]] bool Admission::try_admit(Permit permit) {
  Entry& entry = *entries_.find(permit);
  CHECK(entry.state == State::kNew);
  Flow& flow = *entry.flow;
  const Time now = entry.began;
  const uint32_t work_us = entry.share.work_us;
  advance_period(now);
  const bool overtakes = entry.type == Demand::Type::kRenewal ||
                         (entry.type == Demand::Type::kRelease && flow.acquires == 0);
  entry.is_urgent = overtakes && flow.urgent < kUrgentMax;
  if (entry.is_urgent || is_stopped_) {
    flow.urgent += entry.is_urgent ? 1 : 0;
    admit(entry, State::kInWindow, now);
    return true;
  }
  classify(entry, now);
  if (flow.is_scheduled || !try_pay_in_turn(entry, now)) return false;
  if (FAULT_POINT(request_finds_no_room_in_admission)) return false;
  const bool passes =  // ADM2
      flow.is_sparse(now) && window_.has_room_for_sparse(work_us) &&
      (queue_.empty() ||
       queue_.try_charge(flow.user_hash, work_us, work_us_of(options_.window_min)));
  if (!passes) {
    note_bulk_load(now);
    if (!queue_.empty() || !window_.has_room(now)) return false;
  }
  admit(entry, passes ? State::kPassed : State::kInWindow, now);
  return true;
}

void Admission::classify(Entry& entry, Time now) {
  Flow& flow = *entry.flow;
  if (flow.is_scheduled ||
      flow.in_flight.at(window_.period()) + entry.share.work_us > work_us_of(options_.allowance))
    flow.bulk_until = now + RecentFlag::kLasts;
  if (now < flow.bulk_until || !flow.never_pauses(now) || !flow.pool) return;
  entry.pool = flow.pool;
  if (entry.pool->in_flight.at(window_.period()) < work_us_of(options_.window_min)) return;
  SOMETIMES(pool_of_connections_is_a_bulk_load);
  entry.pool->bulk_until = now + RecentFlag::kLasts;
}

void Admission::note_bulk_load(Time now) {
  if (window_.bulk.at(window_.period()) < work_us_of(options_.window_min)) return;
  sparse_clients().bulk_load.set(now);
  if (poll_members && sparse_clients().take_poll(now))
    host_.scheduler->post(alarm_.guard([this] { poll_members(); }));
}

// The request gets half of its time in any case, since the latency may fall meanwhile.
Time Admission::last_start(const Deadline& deadline) const {
  const Duration left = deadline.left(host_.clock->now());
  const Duration for_work = std::min(window_.time_to_end(), left / 2);
  return std::min(deadline.end_of_wait(), deadline.end() - for_work);
}

void Admission::enqueue(Permit permit, Callback<void()> on_admitted, const OperationId& write) {
  SOMETIMES(request_waits_for_admission);
  Entry& entry = *entries_.find(permit);
  CHECK(entry.state == State::kNew);
  Flow& flow = *entry.flow;
  entry.state = State::kQueued;
  ++figures_.queued;
  if (entry.type == Demand::Type::kAcquire) ++flow.acquires;
  const bool is_renewal = entry.type == Demand::Type::kRenewal;
  entry.is_paid |= is_renewal;
  const bool is_retry =
      write.client != 0 && write.client == flow.writer && write.sequence <= flow.sequence;
  if (write.client != 0 && !is_retry) {
    flow.writer = write.client;
    flow.sequence = write.sequence;
  }
  (entry.is_step || is_renewal || is_retry ? flow.steps : flow.queue)
      .push_back({permit, std::move(on_admitted)});
  if (flow.is_scheduled) return;
  schedule(entry.flow);
  dispatch_soon();
}

void Admission::admit_now(Permit permit) {
  Entry* entry = entries_.find(permit);
  if (!entry || entry->state != State::kQueued) return;
  const Time now = host_.clock->now();
  leave_queue(*entry, now);
  admit(*entry, State::kInWindow, now);
}

void Admission::admit(Entry& entry, State state, Time now) {
  entry.was_alone = entry.is_one_entry && entry.share.work_us <= work_us_of(options_.allowance) &&
                    is_nearly_idle();
  entry.state = state;
  entry.admitted = now;
  entry.share.period = window_.period();
  (state == State::kPassed ? window_.sparse : window_.bulk).add(entry.share);
  entry.in_window_us = entry.share.work_us;
  if (state == State::kInWindow && !entry.is_urgent && !is_read(entry.type))
    window_.space_write(entry.share.work_us, now);
  Flow& flow = *entry.flow;
  flow.in_flight.add(entry.share);
  if (entry.pool) entry.pool->in_flight.add(entry.share);
  flow.totals.requests += entry.requests;
  flow.totals.bytes += entry.bytes;
  flow.totals.work_us += entry.share.work_us;
}

void Admission::leave_queue(Entry& entry, Time now) {
  CHECK_GT(figures_.queued, 0U);
  --figures_.queued;
  ++figures_.waits;
  figures_.wait_nanos += static_cast<uint64_t>((now - entry.began).nanos());
  if (entry.type == Demand::Type::kAcquire) --entry.flow->acquires;
  if (entry.is_throttled) entry.limited_user->count_throttled();
}

void Admission::end_work(Entry& entry) {
  if (!entry.is_working()) return;
  (entry.state == State::kPassed ? window_.sparse : window_.bulk)
      .remove({entry.in_window_us, entry.share.period});
  entry.flow->in_flight.remove(entry.share);
  if (entry.pool) entry.pool->in_flight.remove(entry.share);
  entry.state = State::kWaiting;
  if (!queue_.empty()) dispatch_soon();
}

void Admission::note_wait(Permit permit, Wait wait) {
  Entry* entry = entries_.find(permit);
  if (!entry) return;
  entry->wait = wait;
  if (wait == Wait::kOtherClients) end_work(*entry);
}

void Admission::pass_on(Permit permit) {
  constexpr uint32_t kKeptPart = 4;
  Entry* entry = entries_.find(permit);
  if (!entry || entry->state != State::kInWindow) return;
  const uint32_t kept = entry->share.work_us / kKeptPart;
  window_.bulk.remove({std::exchange(entry->in_window_us, kept) - kept, entry->share.period});
  if (!queue_.empty()) dispatch_soon();
}

[[gnu::flatten]] bool Admission::close(Permit permit, bool is_ok, size_t response_bytes) {
  Entry* entry = entries_.find(permit);
  if (!entry) return false;
  const State state = entry->state;
  const bool has_worked = entry->is_working();
  Flow& flow = *entry->flow;
  const Time now = host_.clock->now();
  if (state == State::kQueued) {
    leave_queue(*entry, now);
    count_timeout();
  }
  if (state == State::kQueued || state == State::kNew) entry->admitted = now;
  end_work(*entry);
  if (is_ok && has_worked) measure(*entry, state, now);
  if (is_ok && entry->type == Demand::Type::kPointRead)
    flow.point_response_us =
        learned(flow.point_response_us, work_of_response(entry->type, response_bytes));
  if (is_ok && entry->type == Demand::Type::kRangeRead)
    flow.range_response_us =
        learned(flow.range_response_us.value_or(0), work_of_response(entry->type, response_bytes));
  flow.totals.bytes += response_bytes;
  if (entry->limited_user) entry->limited_user->spend(now, 0, response_bytes);
  if (now - entry->began > slow_step_) note_slow_step(*entry, now);
  flow.urgent -= entry->is_urgent ? 1 : 0;
  --flow.open;
  CHECK_LE(flow.urgent + flow.acquires, flow.open);
  entries_.erase(permit);
  return state == State::kWaiting;
}

// The request has succeeded in that state.
void Admission::measure(const Entry& entry, State state, Time now) {
  const Duration took = now - entry.admitted;
  // The first request of a bulk load looks sparse until the next ones arrive. Nobody waits for a
  // renewal, so it slows a bulk load only when its lease may be at risk.
  if (entry.flow->is_sparse(entry.began) &&
      (entry.type != Demand::Type::kRenewal || took > options_.delay * 2))
    sparse_clients().here.set(now);
  entry.flow->count_request(entry.began, now);
  if (state == State::kInWindow)
    window_.count_bulk(entry.share.work_us, took,
                       entry.in_window_us == entry.share.work_us && !queue_.empty(), now);
  // Locks and transactions may have waited for other clients.
  if (entry.type != Demand::Type::kAcquire && entry.type != Demand::Type::kCompound)
    window_.count_latency(took);
  if (entry.is_one_entry) window_.count_write(took, entry.was_alone && is_nearly_idle(), now);
}

bool Admission::is_throttled(Permit permit) {
  const Entry* entry = entries_.find(permit);
  return entry && entry->limited_user;
}

size_t Admission::open_requests(Permit permit) {
  const Entry* entry = entries_.find(permit);
  return entry ? entry->flow->open : 0;
}

[[gnu::noinline]] void Admission::note_slow_step(const Entry& entry, Time now) {
  Flow& flow = *entry.flow;
  if (flow.id == 0) return;  // its own loop reports it
  const bool has_queued = entry.admitted - entry.began > now - entry.admitted;
  const Wait in_queue = entry.limited_user ? Wait::kUserLimit : Wait::kAdmission;
  if (flow.slow_steps.size() >= kSlowStepsMax) flow.slow_steps.erase(flow.slow_steps.begin());
  flow.slow_steps.push_back({.began = entry.began,
                             .key = std::string(entry.key.data(), entry.key_bytes),
                             .wait = has_queued ? in_queue : entry.wait});
}

// --- the backlog ---

void Admission::advance_period(Time now) {
  if (now < window_.period_end()) return;
  window_.advance(now);
  queue_.forget_idle_users();
}

Admission::Entry* Admission::front_of(Flow& flow) {
  for (; !flow.next_queue().empty(); flow.next_queue().pop_front())
    if (Entry* entry = entries_.find(flow.next_queue().front().permit);
        entry && entry->state == State::kQueued)
      return entry;
  return nullptr;
}

bool Admission::try_pay(Entry& entry, Time now) const {
  if (!entry.limited_user || entry.is_paid || is_stopped_) return true;
  if (entry.limited_user->ready_at() > now) return false;
  entry.limited_user->spend(now, entry.requests, entry.bytes);
  entry.is_paid = true;
  return true;
}

bool Admission::try_pay_in_turn(Entry& entry, Time now) const {
  if (!entry.limited_user || entry.is_paid || is_stopped_) return true;
  return !throttled_.contains(entry.flow->user_hash) && try_pay(entry, now);
}

void Admission::schedule(CountedPtr<Flow> flow) {
  Entry* next = front_of(*flow);
  flow->is_scheduled = next != nullptr;
  if (!next) return;
  if (try_pay_in_turn(*next, host_.clock->now()))
    return queue_.push(std::move(flow), next->share.work_us);
  SOMETIMES(user_is_throttled);
  next->is_throttled = true;
  const uint64_t user = flow->user_hash;
  throttled_[user].push_back(std::move(flow));
}

Time Admission::resume_throttled(Time now) {
  // An operator may raise a limit meanwhile.
  constexpr Duration kPauseMax = Duration::millis(100);
  Time due = Time::max();
  for (auto it = throttled_.begin(); it != throttled_.end();) {
    LazyDeque<CountedPtr<Flow>>& flows = it->second;
    for (; !flows.empty(); flows.pop_front()) {
      Entry* next = front_of(*flows.front());
      flows.front()->is_scheduled = next != nullptr;
      if (!next) continue;
      if (!try_pay(*next, now)) {
        due = std::min({due, next->limited_user->ready_at(), now + kPauseMax});
        break;
      }
      queue_.push(flows.front(), next->share.work_us);
    }
    it = flows.empty() ? throttled_.erase(it) : std::next(it);
  }
  return due;
}

void Admission::stop() {
  is_stopped_ = true;
  if (figures_.queued > 0) dispatch_soon();
}

// In a task of its own, because a replica closes permits in the middle of a step.
[[gnu::noinline]] void Admission::dispatch_soon() {
  if (std::exchange(is_dispatch_due_, true)) return;
  host_.scheduler->post(alarm_.guard([this] { dispatch(); }));
}

void Admission::admit_next(Time now) {
  CountedPtr<Flow> flow = queue_.pop();
  CHECK(flow->is_scheduled);
  Entry* next = front_of(*flow);
  Callback<void()> on_admitted;
  // The request for which the flow was scheduled may have left the queue.
  if (next && try_pay_in_turn(*next, now)) {
    on_admitted = std::move(flow->next_queue().front().on_admitted);
    flow->next_queue().pop_front();
    leave_queue(*next, now);
    admit(*next, State::kInWindow, now);
  }
  schedule(std::move(flow));
  if (on_admitted) on_admitted();
}

void Admission::dispatch() {
  // A request that ends at once, such as a refused one, frees its place at once.
  constexpr size_t kRequestsPerTaskMax = 4096;
  const Time now = host_.clock->now();
  advance_period(now);
  is_dispatch_due_ = true;
  Time due = Time::max();
  for (size_t count = 0;; ++count) {
    if (!throttled_.empty() && (count == 0 || queue_.empty())) due = resume_throttled(now);
    if (queue_.empty() || !(is_stopped_ || window_.has_room(now))) break;
    if (count == kRequestsPerTaskMax) {
      due = now;
      break;
    }
    admit_next(now);
  }
  is_dispatch_due_ = false;
  if (!throttled_.empty() && due == Time::max()) due = now + Duration::millis(1);
  if (!queue_.empty()) {
    note_bulk_load(now);
    due = std::min(due, window_.next_change(now));
  }
  CHECK(figures_.queued == 0 || due != Time::max());
  if (due != Time::max()) alarm_.by(due);
}

}  // namespace kahuna::node
