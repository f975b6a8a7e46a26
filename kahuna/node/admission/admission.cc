#include "kahuna/node/admission/admission.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/clients/user_limits.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kGreedyTime = Duration::seconds(1);
// A connection is busy once it has had requests open for over a quarter of the time, for a while.
constexpr int64_t kBusyWeight = 4;
constexpr Duration kBusyLead = Duration::millis(500);
// A period lasts a few latencies, so only a request that waits for something else outlasts it.
constexpr Duration kPeriodMin = Duration::millis(25), kPeriodMax = Duration::millis(500);
constexpr int64_t kLatenciesPerPeriod = 4;
// The first write may have waited for an election, or behind a flood.
constexpr Duration kFirstLatencyMax = Duration::millis(5);
// The loop is overloaded while more than 40 requests a second time out in the queue.
constexpr Duration kTimeoutWeight = Duration::millis(25), kOverloadLead = Duration::seconds(1);
constexpr Duration kSlowRenewal = Duration::millis(250);
constexpr Duration kPauseMax = Duration::millis(50);
// Spaced writes go in batches of this time.
constexpr Duration kWriteBurst = Duration::millis(10);
// A throttled user is checked so often, since an operator may raise its limit.
constexpr Duration kThrottlePauseMax = Duration::millis(100);
constexpr uint32_t kUrgentMax = 256;             // in flight for one connection
constexpr size_t kPageBytes = size_t{1} << 20U;  // expected of a connection's first range
constexpr uint32_t kLargeRangeMicros = 1'000;
constexpr size_t kSlowStepsMax = 16, kRemoteFlowsMin = 1024;

uint64_t micros(Duration work) {
  return static_cast<uint64_t>(work.micros());
}

// Two slots are the time within which the work in the solo window should end.
uint32_t slot_of(Time now) {
  return static_cast<uint32_t>((now - Time()).millis() / 125);
}

bool is_read(Demand::Type type) {
  return type == Demand::Type::kPointRead || type == Demand::Type::kRangeRead;
}

// Pages gain nothing from batches, and those of one turn delay every step of other requests. So
// they take more of the window. So do commits, whose work at other partitions nobody admits.
uint32_t room_for(Demand::Type type, bool is_step, uint32_t work_us) {
  constexpr uint32_t kPageWeight = 8, kCommitWeight = 2;
  if (type == Demand::Type::kCompound && is_step) return kCommitWeight * work_us;
  return type == Demand::Type::kRangeRead && work_us > kLargeRangeMicros ? kPageWeight * work_us
                                                                         : work_us;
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
  if (client.is_greedy) flow->greedy_until = host_.clock->now() + kGreedyTime;
  demand.work_us = client.work_us;
  return add(*flow, demand);
}

[[gnu::flatten]] Admission::Permit Admission::add(Flow& flow, const Demand& demand) {
  ++flow.open;
  const Permit permit = entries_.add({.flow = CountedPtr<Flow>(&flow),
                                      .began = host_.clock->now(),
                                      .work_us = std::max(demand.work_us, 1U),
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
  Flow& flow = *entry.flow;
  const Time now = entry.began;
  if (now >= period_end_) advance_period(now);
  const bool overtakes = entry.type == Demand::Type::kRenewal ||
                         (entry.type == Demand::Type::kRelease && flow.acquires == 0);
  entry.is_modest = now >= flow.greedy_until;
  entry.is_urgent = overtakes && flow.urgent < kUrgentMax;
  if (entry.is_urgent || is_stopped_) {
    flow.urgent += entry.is_urgent ? 1 : 0;
    admit(entry, State::kInWindow, now);
    return true;
  }
  if (flow.is_scheduled ||
      flow.in_flight.at(period_) + entry.work_us > micros(options_.allowance)) {
    flow.is_greedy_alone = true;
    flow.greedy_until = now + kGreedyTime;
  } else {
    flow.is_greedy_alone &= !entry.is_modest;
    if (!flow.is_greedy_alone && flow.rested_at > now + kBusyLead && is_in_greedy_pool(entry, now))
      flow.greedy_until = now + kGreedyTime;
  }
  entry.is_modest = now >= flow.greedy_until;
  if (flow.is_scheduled || !try_pay(entry, now)) return false;
  if (FAULT_POINT(request_finds_no_room_in_admission)) return false;
  if (entry.is_modest && reserve_.at(period_) + entry.work_us <= micros(options_.reserve) &&
      (queue_.empty() ||
       queue_.try_charge(flow.user_hash, entry.work_us, micros(options_.window)))) {
    // Only the end of the request shows whether its client is modest, or begins a bulk load.
    if (!queue_.empty()) shrunk_until_ = now + ModestClients::kMemory;
    admit(entry, State::kInReserve, now);
    return true;
  }
  if (!queue_.empty() || !has_room(now) || must_space(entry, now) ||
      (!spaced_.empty() && !is_read(entry.type)))
    return false;
  admit(entry, State::kInWindow, now);
  return true;
}

// Small pools exceed their allowance only if they together have more in flight than a bulk load.
[[gnu::noinline]] bool Admission::is_in_greedy_pool(Entry& entry, Time now) {
  entry.pool = entry.flow->pool;
  if (!entry.pool) return false;
  const uint64_t work = entry.pool->in_flight.at(period_);
  if (work > micros(options_.allowance) &&
      std::max(work, reserve_.at(period_)) > shared_window_us()) {
    SOMETIMES(pool_of_connections_is_greedy);
    entry.pool->greedy_until = now + kGreedyTime;
  }
  return now < entry.pool->greedy_until;
}

Duration Admission::longest_wait(Duration timeout) const {
  // Under overload a request has spent unknown time in the network, and newer ones fill its place.
  if (recovered_at_ > host_.clock->now() + kOverloadLead)
    return std::max(std::min(timeout / 3, timeout - (latency_ * 3)), Duration::micros(1));
  const Duration work = std::max(latency_ * kLatenciesPerPeriod, Deadline::margin(timeout));
  return timeout - std::min(work, timeout * 2 / 5);
}

void Admission::count_timeout() {
  ++figures_.timeouts;
  const Time now = host_.clock->now();
  recovered_at_ =
      std::min(std::max(recovered_at_, now) + kTimeoutWeight, now + (kOverloadLead * 2));
}

void Admission::enqueue(Permit permit, Callback<void()> on_admitted, const OperationId& write) {
  SOMETIMES(request_waits_for_admission);
  Entry& entry = *entries_.find(permit);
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
  entry.was_alone =
      entry.is_one_entry && entry.work_us <= micros(options_.allowance) && is_nearly_idle();
  entry.state = state;
  entry.admitted = now;
  entry.period = period_;
  (state == State::kInReserve ? reserve_ : window_)
      .add(period_, room_for(entry.type, entry.is_step, entry.work_us));
  if (write_interval_ > Duration() && !is_read(entry.type))
    next_write_ = std::clamp(next_write_, now - kWriteBurst, now + kPauseMax) + write_interval_;
  Flow& flow = *entry.flow;
  flow.in_flight.add(period_, entry.work_us);
  if (entry.pool) entry.pool->in_flight.add(period_, entry.work_us);
  flow.totals.requests += entry.requests;
  flow.totals.bytes += entry.bytes;
  flow.totals.work_us += entry.work_us;
}

void Admission::leave_queue(Entry& entry, Time now) {
  --figures_.queued;
  ++figures_.waits;
  figures_.wait_nanos += static_cast<uint64_t>((now - entry.began).nanos());
  Flow& flow = *entry.flow;
  if (entry.type == Demand::Type::kAcquire) --flow.acquires;
  // The time in the queue does not count as a time within the allowance.
  if (!entry.is_modest)
    flow.greedy_until = std::min(flow.greedy_until + (now - entry.began), now + kGreedyTime);
  if (entry.is_throttled) entry.limited_user->count_throttled();
}

void Admission::end_work(Entry& entry) {
  if (entry.state != State::kInWindow && entry.state != State::kInReserve) return;
  (entry.state == State::kInReserve ? reserve_ : window_)
      .remove(entry.period, room_for(entry.type, entry.is_step, entry.work_us));
  entry.flow->in_flight.remove(entry.period, entry.work_us);
  if (entry.pool) entry.pool->in_flight.remove(entry.period, entry.work_us);
  entry.state = State::kWaiting;
  if (!queue_.empty() || !spaced_.empty()) dispatch_soon();
}

void Admission::note_wait(Permit permit, Wait wait) {
  Entry* entry = entries_.find(permit);
  if (!entry) return;
  entry->wait = wait;
  if (wait == Wait::kOtherClients) end_work(*entry);
}

[[gnu::flatten]] bool Admission::close(Permit permit, bool is_ok, size_t response_bytes) {
  Entry* entry = entries_.find(permit);
  if (!entry) return false;
  const bool has_waited = entry->state == State::kWaiting;
  Flow& flow = *entry->flow;
  const Time now = host_.clock->now();
  if (entry->state == State::kQueued) {
    leave_queue(*entry, now);
    count_timeout();
  }
  if (entry->state == State::kQueued || entry->state == State::kNew) entry->admitted = now;
  const bool has_worked = entry->state == State::kInWindow || entry->state == State::kInReserve;
  if (is_ok && entry->state == State::kInWindow)
    completed_.add(slot_of(now), room_for(entry->type, entry->is_step, entry->work_us));
  end_work(*entry);
  if (is_ok && has_worked) observe(*entry, now);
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
  entries_.erase(permit);
  return has_waited;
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

// --- the window ---

[[gnu::noinline]] void Admission::advance_period(Time now) {
  const Duration length =
      std::clamp(std::max(latency_, idle_latency_) * kLatenciesPerPeriod, kPeriodMin, kPeriodMax);
  period_ += now >= period_end_ + length ? 2 : 1;
  period_end_ = now + length;
  queue_.forget_idle_users();
}

uint64_t Admission::shared_window_us() const {
  return micros(options_.window + (idle_latency_ * 3 / 4));
}

[[gnu::noinline]] bool Admission::has_room(Time now) {
  const uint64_t in_flight = window_.at(period_);
  if (in_flight < shared_window_us()) return now >= paused_until_;
  modest_->note_bulk_load(now);
  if (poll_members && modest_->take_poll(now))
    host_.scheduler->post(alarm_.guard([this] { poll_members(); }));
  if (now < shrunk_until_ || modest_->is_active(now)) return false;
  // Work counts processor time. A slow disk or link may need seconds for a whole solo window.
  constexpr uint64_t kFirstPart = 8;
  const uint64_t whole = micros(options_.solo_window + idle_latency_);
  return in_flight < std::clamp(completed_.at(slot_of(now)), whole / kFirstPart, whole);
}

// A request that exceeds the window cannot be cut. A pause keeps the mean work in flight near the
// window, so that modest clients do not always find such a request ahead of them.
void Admission::pause_after(const Entry& entry, Time now) {
  // The listings of all nodes meet at the same leaders, while a write waits at its own leader.
  const uint64_t percent_max = is_read(entry.type) ? 700 : 100;
  const uint64_t window = shared_window_us();
  if (entry.work_us <= window || queue_.empty() || !modest_->is_active(now)) return;
  SOMETIMES(admission_pauses_after_a_large_request);
  const uint64_t percent = std::min((entry.work_us - window) * 100 / window, percent_max);
  const Duration pause = (now - entry.admitted) * static_cast<int64_t>(percent) / 100;
  paused_until_ = now + std::min(pause, kPauseMax);
}

bool Admission::is_nearly_idle() {
  return window_.at(period_) + reserve_.at(period_) <= micros(options_.allowance) && queue_.empty();
}

void Admission::observe(const Entry& entry, Time now) {
  Time& rested_at = entry.flow->rested_at;
  rested_at = std::min(std::max(rested_at, entry.began) + ((now - entry.began) * kBusyWeight),
                       now + (kBusyLead * 2));
  // A later request of the connection may have exceeded its allowance.
  if (entry.is_modest && entry.flow->greedy_until <= entry.began) {
    // Nobody waits for a renewal, so it slows a bulk load only when its lease is at risk.
    if (entry.type != Demand::Type::kRenewal || now - entry.began > kSlowRenewal)
      modest_->note_here(now);
  } else if (entry.is_modest) {
    shrunk_until_ = {};
  }
  pause_after(entry, now);
  if (entry.type == Demand::Type::kAcquire) return;
  const Duration took = std::min(now - entry.admitted, kPeriodMax);
  // A transaction may have waited for other clients.
  if (entry.type != Demand::Type::kCompound) latency_ += (took - latency_) / 32;
  if (!entry.is_one_entry) return;
  // Load only adds to a latency. So any write lowers the estimate, and only a lone one raises it.
  const Duration sample = std::min(took, options_.idle_latency_max);
  if (idle_latency_ == Duration()) {
    idle_latency_ = std::min(sample, kFirstLatencyMax);
  } else if (sample < idle_latency_) {
    idle_latency_ += (sample - idle_latency_) / 4;
  } else if (entry.was_alone && is_nearly_idle() && !modest_->has_bulk_load(now)) {
    idle_latency_ += (std::min(sample, idle_latency_ * 4) - idle_latency_) / 16;
  }
}

// --- the backlog ---

Admission::Entry* Admission::front_of(Flow& flow) {
  for (; !flow.next_queue().empty(); flow.next_queue().pop_front())
    if (Entry* entry = entries_.find(flow.next_queue().front().permit);
        entry && entry->state == State::kQueued)
      return entry;
  return nullptr;
}

bool Admission::try_pay(Entry& entry, Time now) {
  if (!entry.limited_user || entry.is_paid || is_stopped_) return true;
  if (throttled_.contains(entry.flow->user_hash) || entry.limited_user->ready_at() > now)
    return false;
  entry.limited_user->spend(now, entry.requests, entry.bytes);
  entry.is_paid = true;
  return true;
}

void Admission::schedule(CountedPtr<Flow> flow) {
  Entry* next = front_of(*flow);
  flow->is_scheduled = next != nullptr;
  if (!next) return;
  if (try_pay(*next, host_.clock->now())) return queue_.push(std::move(flow), next->work_us);
  SOMETIMES(user_is_throttled);
  next->is_throttled = true;
  const uint64_t user = flow->user_hash;
  throttled_[user].push_back(std::move(flow));
}

Time Admission::resume_throttled(Time now) {
  Time due = Time::max();
  for (auto it = throttled_.begin(); it != throttled_.end();) {
    LazyDeque<CountedPtr<Flow>>& flows = it->second;
    for (; !flows.empty(); flows.pop_front()) {
      Flow& flow = *flows.front();
      Entry* next = front_of(flow);
      flow.is_scheduled = next != nullptr;
      if (!next) continue;
      if (next->limited_user && !next->is_paid && !is_stopped_) {
        if (const Time ready = next->limited_user->ready_at(); ready > now) {
          due = std::min({due, ready, now + kThrottlePauseMax});
          break;
        }
        next->limited_user->spend(now, next->requests, next->bytes);
        next->is_throttled = true;
      }
      next->is_paid = true;
      queue_.push(flows.front(), next->work_us);
    }
    it = flows.empty() ? throttled_.erase(it) : std::next(it);
  }
  return due;
}

void Admission::space_writes(Duration interval) {
  write_interval_ = interval;
  if (interval == Duration()) next_write_ = {};
  if (!spaced_.empty()) dispatch_soon();
}

bool Admission::must_space(const Entry& entry, Time now) const {
  return now < next_write_ && !is_read(entry.type) && !is_stopped_;
}

CountedPtr<Flow> Admission::next_flow(Time now) {
  const bool resumes = !spaced_.empty() && (now >= next_write_ || is_stopped_);
  if ((!resumes && queue_.empty()) || (!has_room(now) && !is_stopped_)) return nullptr;
  if (!resumes) return queue_.pop();
  CountedPtr<Flow> flow = std::move(spaced_.front());
  spaced_.pop_front();
  return flow;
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

void Admission::dispatch() {
  // A request that ends at once, such as a refused one, frees its place at once.
  constexpr size_t kRequestsPerTaskMax = 4096;
  const Time now = host_.clock->now();
  if (now >= period_end_) advance_period(now);
  is_dispatch_due_ = true;
  Time due = Time::max();
  for (size_t count = 0;; ++count) {
    if (!throttled_.empty() && (count == 0 || queue_.empty())) due = resume_throttled(now);
    if (count == kRequestsPerTaskMax) {
      due = now;
      break;
    }
    CountedPtr<Flow> flow = next_flow(now);
    if (!flow) break;
    Entry* next = front_of(*flow);
    if (next && must_space(*next, now)) {
      spaced_.push_back(std::move(flow));
      continue;
    }
    Callback<void()> on_admitted;
    // The request for which the flow was scheduled may have left the queue.
    if (next && try_pay(*next, now)) {
      on_admitted = std::move(flow->next_queue().front().on_admitted);
      flow->next_queue().pop_front();
      leave_queue(*next, now);
      admit(*next, State::kInWindow, now);
    }
    schedule(std::move(flow));
    if (on_admitted) on_admitted();
  }
  is_dispatch_due_ = false;
  if (!throttled_.empty() && due == Time::max()) due = now + Duration::millis(1);
  if (!queue_.empty() || !spaced_.empty())
    due = std::min(due, now < paused_until_ ? paused_until_ : period_end_);
  if (!spaced_.empty() && now < next_write_) due = std::min(due, next_write_ + kWriteBurst / 2);
  if (due != Time::max()) alarm_.by(due);
}

}  // namespace kahuna::node
