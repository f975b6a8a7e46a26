// Keeps keys that have left a lease out of its limit and its listing. A key leaves by a write in its
// own partition, so the lease still has its attachment (partition/format/lease.h).
//
//   LK1 `lease-show` reads the attached keys, and shows those that belong to the lease;
//   LK2 a sweep detaches the others (LSE4). It begins once a lease has got about as many new
//       attachments as it has in all, so each attachment costs about two reads;
//   LK3 a full lease refuses a key only after a whole sweep that began after the request.
//
// Each loop has one, for the leases of the partitions that it leads. Sweeps may overlap, or end early.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/handlers/leases.h"
#include "kahuna/node/routing/service.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class LeaseKeys {
 public:
  // All outlive it.
  LeaseKeys(Host& host, Fibers& fibers, Router& router, Service& service, Leases& ends);

 private:
  struct Attachment;
  struct Page;
  using Attachments = std::vector<Attachment>;
  using Waiters = std::vector<std::shared_ptr<Call>>;
  // The attachments that wait for room, since before the present pass or since later.
  struct Sweep {
    Waiters early, late;
  };

  void attach(const std::shared_ptr<Call>& call, bool may_wait);
  Result<Response> show(Suspend s, const Request& request);

  // `waiter` may be null.
  void begin_sweep(const std::string& lease, std::shared_ptr<Call> waiter);
  Result<> run_pass(Suspend s, const std::string& lease, Sweep& sweep);
  Result<> detach(Suspend s, const std::string& lease, Attachments keys);

  Result<Page> read_page(Suspend s, const std::string& lease, std::string_view from, Time deadline);
  // Sets Attachment::belongs.
  Result<> read_keys(Suspend s, const std::string& lease, Attachments& keys, Time deadline);
  Result<std::vector<Response>> call_in_batches(Suspend s, std::vector<Request> requests,
                                                Time deadline);

  Fibers& fibers_;
  Router& router_;
  Service& service_;
  Leases& leases_;
  OperationIds ids_;
  std::map<std::string, Sweep> sweeps_;  // by lease
};

}  // namespace kahuna::node
