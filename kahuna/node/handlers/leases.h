// Deletes the keys of expired leases, and then the leases (partition/format/lease.h, LSE2).
//
// The leader of a lease's partition starts the work. Each later leader repeats it until the lease is gone, which is
// harmless. Any number of leases may expire at once, and none may wait for another. So each runs on callbacks,
// without a stack. Each loop has one, for its partitions.
//
//   LS1 no response reports the end of a lease before its keys are deleted. That holds for a revocation, for its
//       retry, and for a revocation, renewal, attachment or `lease-show` that finds the lease ended.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/routing/service.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Leases {
 public:
  static constexpr Duration kTimeout = Duration::seconds(10);    // of one request
  static constexpr Duration kRetryDelay = Duration::seconds(1);  // after one that failed

  // All outlive it.
  Leases(Host& host, Router& router, Service& service);

  // That lease has ended, or may have.
  void finish(std::string lease);
  // LS1. Gives the response to `call` once the lease is gone or alive, or fails the call before `until`.
  void respond_after_keys(const std::shared_ptr<Call>& call, Response response, Time until);
  size_t ending() const { return endings_.size(); }

  // A handler has passed this request on to the partition.
  static bool is_passed_on(const Request& request) { return request.own && request.forwarded; }

 private:
  struct Page;
  struct Waiter {
    std::shared_ptr<Call> call;
    Response response;
    Time until;
  };
  struct Ending {
    // The number of keys that are deleted at once. It shrinks after a failure, because a partition with few
    // operation records refuses the requests that others have overtaken.
    size_t window = 0;
    std::vector<Waiter> early, late;  // came before the last read of the lease, or since
    bool is_read_outdated = false;    // finish() was called since that read began
  };
  void serve(Call&& call, bool revokes);
  void review_waiters();
  void end(const std::string& lease);
  void read_page(const std::string& lease);
  void delete_next_key(const std::shared_ptr<Page>& page);
  void detach_page(const std::shared_ptr<Page>& page);
  void retry(const std::string& lease);
  void send(Request request, Callback<void(Response&&)> done);

  Host& host_;
  Router& router_;
  Service& service_;
  OperationIds ids_;
  std::map<std::string, Ending> endings_;  // by lease
  Alarm review_{*host_.clock, [this] { review_waiters(); }};
  Lifetime lifetime_;
};

}  // namespace kahuna::node
