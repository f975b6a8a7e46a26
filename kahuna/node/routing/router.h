// Asks whoever leads a key, and asks again until a deadline: when there is no leader at the moment,
// or another one by now, and when the partition has moved. For what a node wants itself, and for
// front doors whose clients do not ask again.
//
//   Q1 every attempt carries the operation id of the first, so a write happens once at most;
//   Q2 once an attempt may have happened, nothing but an answer to a later one says what became of
//      it: the last word is kUnknown otherwise.
//      A request that regroups is exempt: repeating it must be harmless.
//
// Lives on the home loop.
#pragma once

#include <map>

#include "kahuna/node/routing/service.h"
#include "runtime/backoff.h"
#include "runtime/fiber.h"

namespace kahuna::node {

// True: an attempt that has failed with this code may have taken effect. On a first attempt, kTooOld proves that it has not.
inline bool may_have_run(ErrorCode code) {
  return code != ErrorCode::kTooOld && did_it_happen(code) == Happened::kUnknown;
}

class Router {
 public:
  static constexpr Duration kPauseMin = Duration::millis(5), kPauseMax = Duration::millis(200);

  // Both outlive it.
  Router(Host& host, Service& service)
      : host_(host), service_(service), random_(host.random("router")) {}

  // `done` runs once, unless the node ends. The response is added to `charge`, and a read waits
  // until that has room.
  void send(Request request, Time deadline, Callback<void(Response&&)> done,
           std::shared_ptr<MemoryCharge> charge = nullptr);
  // The same in a fiber, for one request or for many at once. The responses are in the order of the requests.
  Response call(Suspend s, Request request, Time deadline,
                std::shared_ptr<MemoryCharge> charge = nullptr);
  std::vector<Response> call_all(Suspend s, std::vector<Request> requests, Time deadline,
                                 const std::shared_ptr<MemoryCharge>& charge = nullptr,
                                 bool drops_values = false);

  size_t open_requests() const { return asked_.size(); }

 private:
  struct Asked {
    Request request;
    Time deadline;
    Callback<void(Response&&)> done;
    std::shared_ptr<MemoryCharge> charge;
    Backoff backoff{kPauseMin, kPauseMax};
    bool doubtful = false;  // Q2
  };
  class Attempt;
  void attempt(uint64_t number);
  void on_response(uint64_t number, Response&& response);

  Host& host_;
  Service& service_;
  RandomStream random_;
  std::map<uint64_t, Asked> asked_;
  uint64_t next_ = 1;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
