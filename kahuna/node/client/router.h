// Sends a request to the leader of its key, and retries until a deadline while the leader is unknown or the
// partition has moved. The node uses it for its own requests, and for frontends whose clients do not retry.
//
//   RTR1 every attempt carries the operation id of the first, so a write happens at most once;
//   RTR2 once an attempt may have run, only the answer to a later attempt gives the outcome. Otherwise the result
//        is kUnknown. A request that regroups is exempt: repeating it must be harmless;
//   RTR3 a listing, a scan or a keyspace's read whose charge is abandoned fails with kTimeout, and is not sent. So every
//        loop over pages ends within one page after its client has gone. Other requests are sent all the same;
//   RTR4 a write that has timed out in a queue is sent again with its age, and so keeps its place;
//   RTR5 after wait_behind_own_reads(), a refused read does not time out while its connection gets large responses;
//   RTR6 the first write of a call ends by the deadline of its charge, unless it may have run. Later requests
//        ignore that deadline, since they complete or undo the work;
//   RTR7 a write that was refused is not sent again within the margin of its deadline (runtime/deadline.h). The
//        answer could come too late, and turn a certain refusal into kUnknown.
//
// Lives on the loop of its FrontendApi.
#pragma once

#include <functional>
#include <map>

#include "kahuna/node/api/frontend_api.h"
#include "runtime/backoff.h"
#include "runtime/fiber.h"
#include "runtime/timer.h"

namespace kahuna::node {

// True: an attempt that has failed with this code may have taken effect. On a first attempt, kTooOld proves that it has not.
inline bool may_have_run(ErrorCode code) {
  return code != ErrorCode::kTooOld && did_it_happen(code) == Happened::kUnknown;
}

// True: the cluster is healthy, and other requests have held the keys. Nothing was done.
bool is_queue_timeout(const Error& error);

// For a request that serves several clients, whose deadlines differ.
struct RetryLimits {
  // A refusal is final after this time, and one for memory at once. 0: only at the deadline.
  Duration refusals_for;
  // The deadline once an attempt may have run, if this is later.
  Time outcome_until;
};

class Router {
 public:
  static constexpr Duration kPauseMin = Duration::millis(5), kPauseMax = Duration::millis(200);

  // Takes each attempt in place of FrontendApi::ask(), such as to authorize it first.
  using Submit = std::function<void(Request&&, CountedPtr<Responder>, uint64_t id)>;

  // `host` and `service` outlive it.
  Router(Host& host, FrontendApi& service, Submit submit = {})
      : host_(host),
        service_(service),
        submit_(std::move(submit)),
        random_(host.random("router")) {}

  // For clients without a timeout. From now on the time in queues does not count for the deadline of a
  // request, unless its charge is abandoned.
  void wait_in_queues() { waits_in_queues_ = true; }
  // For clients that send many reads at once: the `timeout` of a read begins again with each large
  // response to its connection.
  void wait_behind_own_reads(Duration timeout) { read_renewal_ = timeout; }

  // `done` runs once, unless the node ends. The response is added to `charge`, and a read waits
  // until that has room.
  void send(Request request, Time deadline, Callback<void(Response&&)> done,
            std::shared_ptr<MemoryCharge> charge = nullptr, RetryLimits limits = {});
  // The same in a fiber, for one request or for many at once. The responses are in the order of the requests.
  Response call(Suspend s, Request request, Time deadline,
                std::shared_ptr<MemoryCharge> charge = nullptr);
  std::vector<Response> call_all(Suspend s, std::vector<Request> requests, Time deadline,
                                 const std::shared_ptr<MemoryCharge>& charge = nullptr,
                                 bool drops_values = false);

  const NodeView& view() const { return service_.view(); }
  Time now() const { return host_.clock->now(); }
  // Runs `task` after the present task of the loop, unless the router ends first.
  void post(Callback<void()> task) { host_.scheduler->post(lifetime_.guard(std::move(task))); }

  size_t open_requests() const { return pending_.size(); }

 private:
  struct Pending {
    Request request;     // with the deadline of all attempts
    Time last_response;  // or the first attempt's begin
    Callback<void(Response&&)> done;
    std::shared_ptr<MemoryCharge> charge;
    Time refusals_until = Time::max(), outcome_until;  // RetryLimits
    uint32_t pauses = 0;
    bool in_doubt = false;    // RTR2
    bool has_queued = false;  // the last attempt has timed out in a queue
  };
  class Attempt;
  void attempt(uint64_t number);
  void on_response(uint64_t number, Response&& response);
  // After a failed attempt: RTR4 and RTR5.
  void credit_waits(Pending& pending, const Response& response) const;
  // Whether this refusal ends the request, whose next attempt would be at `again`.
  bool is_final(const Pending& pending, const Error& error, Time again) const;

  Host& host_;
  FrontendApi& service_;
  const Submit submit_;
  RandomStream random_;
  bool waits_in_queues_ = false;
  Duration read_renewal_;  // 0: none
  std::map<uint64_t, Pending> pending_;
  uint64_t next_ = 1;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
