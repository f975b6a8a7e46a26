// Decides when a client's request may begin. The work in flight stays small, so the queues of the
// log, the disks and the links stay short, and a backlog waits here, where it can be reordered.
// Each loop has one, for all protocols. README.md has the reasons.
//
//   ADM1 the requests of one connection begin in their order. Only renewals, releases, retries and
//        the later steps of transactions overtake, and a release does not overtake a request for a lock;
//   ADM2 no request waits for the end of another one for more than two periods, so admission
//        cannot deadlock;
//   ADM3 a modest connection waits only while the reserve is full, while its user has had more
//        than its share, or for the rate of its user;
//   ADM4 a user's rate applies once, on the loop of the connection;
//   ADM5 a connection is greedy if it exceeds its allowance, or if its pool does and it never
//        pauses. It is then greedy at every leader too.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>

#include "kahuna/node/admission/demand.h"
#include "kahuna/node/admission/fair_queue.h"
#include "kahuna/node/admission/modest_clients.h"
#include "kahuna/node/admission/options.h"
#include "kahuna/node/api/activity.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Admission {
 public:
  // Stands for one request from open() to close(). Never 0. All methods ignore a closed permit.
  using Permit = Token;

  // Requests that take longer than half of `slow` leave a note with their connection.
  Admission(Host& host, const AdmissionOptions& options, Duration slow);

  void share(std::shared_ptr<ModestClients> modest) { modest_ = std::move(modest); }
  ModestClients& modest_clients() { return *modest_; }
  // Asks the other nodes for their modest clients, while this loop has a bulk load. May be empty.
  std::function<void()> poll_members;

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
  // Returns whether the request has waited for other clients.
  bool close(Permit permit, bool is_ok, size_t response_bytes);
  // From now on writes take so long each, on average, and greedy connections wait for that. 0: no limit.
  void space_writes(Duration interval);
  // Admits all requests from now on, for a node that stops.
  void stop();

  // How long a request with this timeout may queue. The rest is for its work.
  Duration longest_wait(Duration timeout) const;
  // Whether the user of the request has a rate limit.
  bool is_throttled(Permit permit);
  // The requests that the permit's connection has queued or in flight.
  size_t open_requests(Permit permit);
  // For a request that was admitted too late to begin.
  void count_timeout();
  size_t open_permits() const { return entries_.size(); }
  const AdmissionFigures& figures() const { return figures_; }

 private:
  enum class State : uint8_t { kNew, kQueued, kInWindow, kInReserve, kWaiting };
  struct Entry {
    CountedPtr<Flow> flow;
    CountedPtr<Pool> pool;                    // null: its work does not count for one
    std::shared_ptr<UserState> limited_user;  // null: its user had no rate, or this is not its loop
    Time began, admitted;
    uint32_t work_us = 0, period = 0, requests = 0, bytes = 0;
    Demand::Type type{};
    State state = State::kNew;
    Wait wait = Wait::kRead;
    bool is_step = false, is_one_entry = false;
    bool is_modest = false;     // its connection was modest when it arrived
    bool is_urgent = false;     // Flow::urgent counts it
    bool is_paid = false;       // to its user's rate
    bool is_throttled = false;  // by that rate
    bool was_alone = false;     // the loop was nearly idle at its admission
    uint8_t key_bytes = 0;
    std::array<char, SlowRequest::kKeyBytesMax> key;
  };

  Permit add(Flow& flow, const Demand& demand);
  bool is_in_greedy_pool(Entry& entry, Time now);
  void advance_period(Time now);
  uint64_t shared_window_us() const;
  bool has_room(Time now);
  void pause_after(const Entry& entry, Time now);
  bool is_nearly_idle();
  void admit(Entry& entry, State state, Time now);
  void end_work(Entry& entry);
  void leave_queue(Entry& entry, Time now);
  void observe(const Entry& entry, Time now);
  static void note_slow_step(const Entry& entry, Time now);

  // Drops the requests at the front of the queue that have left it. Null: none is left.
  Entry* front_of(Flow& flow);
  // False: the user's rate does not allow the request now.
  bool try_pay(Entry& entry, Time now);
  void schedule(CountedPtr<Flow> flow);
  // Returns the time at which the next throttled flow may go on.
  Time resume_throttled(Time now);
  bool must_space(const Entry& entry, Time now) const;
  // Null: none may go on now.
  CountedPtr<Flow> next_flow(Time now);
  void dispatch_soon();
  void dispatch();

  Host& host_;
  const AdmissionOptions options_;
  const Duration slow_step_;
  Waiting<Entry> entries_;
  FairQueue queue_;
  std::map<uint64_t, LazyDeque<CountedPtr<Flow>>> throttled_;  // by user, in turn
  std::unordered_map<uint64_t, CountedPtr<Flow>> remote_flows_;
  size_t remote_flows_max_ = 0;  // idle ones are removed at this size

  WorkInFlight window_, reserve_;
  uint32_t period_ = 0;
  Time period_end_;
  Duration latency_;       // smoothed, of admitted requests; it sets the period
  Duration idle_latency_;  // smoothed, of writes on a nearly idle loop; 0: unknown
  Time shrunk_until_;      // a modest request has arrived behind a backlog
  Time paused_until_;      // the window admits nothing before
  Time recovered_at_;      // each timeout in the queue delays it
  Duration write_interval_;
  Time next_write_;                     // by that interval
  LazyDeque<CountedPtr<Flow>> spaced_;  // they have had their turn, and wait for that time
  std::shared_ptr<ModestClients> modest_ = std::make_shared<ModestClients>();

  bool is_dispatch_due_ = false, is_stopped_ = false;
  AdmissionFigures figures_;
  Alarm alarm_{*host_.clock, [this] { dispatch(); }};
  WorkInFlight completed_;  // from the window, lately; it bounds the solo window
};

}  // namespace kahuna::node
