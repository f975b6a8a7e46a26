// Decides when a client's request may begin. One window (window.h) keeps the queues of the log, the
// disks and the links short. The backlog waits in one fair queue (fair_queue.h), where it can be
// reordered. Each loop has one of each, for all protocols. README.md has the reasons.
//
//   ADM1 the requests of one connection begin in their order. Only renewals, releases, retries and
//        the later steps of transactions overtake, and a release does not overtake a request for a lock;
//   ADM2 a request of a sparse flow (flow.h) passes the queue. It waits only for other such requests,
//        while its user has had more than its share, or for the rate of its user;
//   ADM3 a user's rate applies once, on the loop of the connection;
//   ADM4 a flow that is a bulk load on the loop of its connection is one at every leader too;
//   ADM5 a forwarded request keeps only a quarter of its share in this window. So the backlog of a
//        follower reaches the fair queue of the leader, and the link between them is still bounded;
//   ADM6 a connection whose timeouts are too short for the large window gets the small one, as a
//        sparse client does. Otherwise all its writes would be refused beside a bulk load.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>

#include "kahuna/node/admission/demand.h"
#include "kahuna/node/admission/fair_queue.h"
#include "kahuna/node/admission/window.h"
#include "kahuna/node/api/activity.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Admission {
 public:
  // Stands for one request from open() to close(). Never 0. All methods ignore a closed permit.
  using Permit = Token;

  // Requests that take longer than half of `slow` leave a note with their connection.
  Admission(Host& host, const AdmissionOptions& options, Duration slow);

  void share(std::shared_ptr<SparseClients> sparse) { window_.sparse_clients = std::move(sparse); }
  SparseClients& sparse_clients() const { return *window_.sparse_clients; }
  // Asks the other nodes for their sparse clients, while this loop has a bulk load. May be empty.
  std::function<void()> poll_members;

  // Call it for each request of a client of this loop (ADM6).
  void note_deadline(Flow& flow, const Deadline& deadline) {
    if (flow.has_time_for_bulk) return;
    const Time now = host_.clock->now();
    flow.has_time_for_bulk = deadline.left(now) >= window_.timeout_for_bulk();
    if (!flow.has_time_for_bulk) sparse_clients().here.set(now);
  }
  // For a client of this loop. Adds the expected work of the response to `demand`.
  Permit open(Flow& flow, Demand& demand);
  // For a request that another node or loop has admitted.
  Permit open(const ClientTag& client, Demand demand);
  // True: the request may begin now. Otherwise call enqueue() or close().
  bool try_admit(Permit permit);
  // `on_admitted` runs in a later task, unless the permit is closed first. `write` is the id of a
  // write, by which its retry goes ahead of the connection's newer requests.
  void enqueue(Permit permit, Callback<void()> on_admitted, const OperationId& write = {});
  // Admits a queued request out of turn. Its callback is dropped.
  void admit_now(Permit permit);
  // Sets the stage for the report of a slow request. Waiting for other clients ends its work.
  void note_wait(Permit permit, Wait wait);
  // The request goes to another node or loop, which admits it again (ADM5).
  void pass_on(Permit permit);
  // Returns whether the request has waited for other clients.
  bool close(Permit permit, bool is_ok, size_t response_bytes);
  // From now on a pause follows each write of a bulk load: `interval`, and a part of its work.
  void space_writes(Duration interval, uint32_t percent_of_work) {
    window_.write_interval = interval;
    window_.write_pause_percent = percent_of_work;
  }
  // Admits all requests from now on, for a node that stops.
  void stop();

  // A request that arrives now leaves the queue by this time.
  Time last_start(const Deadline& deadline) const;
  // False: a write that begins now would probably end as unknown.
  bool can_end_by(const Deadline& deadline) const {
    return host_.clock->now() + (window_.time_to_end() / 2) <= deadline.end();
  }
  // Whether the user of the request has a rate limit.
  bool is_throttled(Permit permit);
  // The requests that the permit's connection has queued or in flight.
  size_t open_requests(Permit permit);
  // For a request that was admitted too late to begin.
  void count_timeout() { ++figures_.timeouts; }
  size_t open_permits() const { return entries_.size(); }
  const AdmissionFigures& figures() const { return figures_; }

 private:
  enum class State : uint8_t { kNew, kQueued, kInWindow, kPassed, kWaiting };
  struct Entry {
    CountedPtr<Flow> flow;
    CountedPtr<Pool> pool;                    // null: its work does not count for one
    std::shared_ptr<UserState> limited_user;  // null: its user had no rate, or this is not its loop
    Time began, admitted;
    Share share;
    uint32_t in_window_us = 0;  // the part of its share that the window holds
    uint32_t requests = 0, bytes = 0;
    Demand::Type type{};
    State state = State::kNew;
    Wait wait = Wait::kRead;
    bool is_step = false, is_one_entry = false;
    bool is_urgent = false;     // Flow::urgent counts it
    bool is_paid = false;       // to its user's rate
    bool is_throttled = false;  // by that rate
    bool was_alone = false;     // the loop was nearly idle at its admission
    uint8_t key_bytes = 0;
    std::array<char, SlowRequest::kKeyBytesMax> key;

    bool is_working() const { return state == State::kInWindow || state == State::kPassed; }
  };

  Permit add(Flow& flow, const Demand& demand);
  void classify(Entry& entry, Time now);
  void advance_period(Time now);
  bool is_nearly_idle() { return queue_.empty() && window_.is_nearly_empty(); }
  void admit(Entry& entry, State state, Time now);
  void end_work(Entry& entry);
  void leave_queue(Entry& entry, Time now);
  void measure(const Entry& entry, State state, Time now);
  static void note_slow_step(const Entry& entry, Time now);

  // Drops the requests at the front of the queue that have left it. Null: none is left.
  Entry* front_of(Flow& flow);
  // False: the user's rate does not allow the request now.
  bool try_pay(Entry& entry, Time now) const;
  // Likewise, or other flows of the user wait for that rate already.
  bool try_pay_in_turn(Entry& entry, Time now) const;
  void schedule(CountedPtr<Flow> flow);
  // Returns the time at which the next throttled flow may go on.
  Time resume_throttled(Time now);
  void note_bulk_load(Time now);
  void admit_next(Time now);
  void dispatch_soon();
  void dispatch();

  Host& host_;
  const AdmissionOptions options_;
  const Duration slow_step_;
  Waiting<Entry> entries_;
  FairQueue queue_;
  Window window_{options_};
  std::map<uint64_t, LazyDeque<CountedPtr<Flow>>> throttled_;  // by user, in turn
  std::unordered_map<uint64_t, CountedPtr<Flow>> remote_flows_;
  size_t remote_flows_max_ = 0;  // idle ones are removed at this size
  bool is_dispatch_due_ = false, is_stopped_ = false;
  AdmissionFigures figures_;
  Alarm alarm_{*host_.clock, [this] { dispatch(); }};
};

}  // namespace kahuna::node
