// Deletes the keys of expired leases, and then the leases (partition/format/lease.h, LSE2).
//
// The leader of a lease's partition starts the work. Each later leader repeats it until the lease is gone, which is
// harmless. Any number of leases may expire at once, and none may wait for another. So each runs on callbacks,
// without a stack. Each loop has one, for its partitions.
#pragma once

#include <map>
#include <memory>
#include <string>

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
  Leases(Host& host, Router& router, Service& service)
      : host_(host), router_(router), service_(service), ids_(host, "leases") {}

  // That lease has ended.
  void finish(std::string lease);
  size_t ending() const { return windows_.size(); }

 private:
  struct Page;
  void read_page(const std::string& lease);
  void delete_next_key(const std::shared_ptr<Page>& page);
  void detach_page(const std::shared_ptr<Page>& page);
  void retry(const std::string& lease);
  void send(Request request, Callback<void(Response&&)> done);

  Host& host_;
  Router& router_;
  Service& service_;
  OperationIds ids_;
  // For each expired lease, the number of keys that are deleted at once. After a failure that is one, because a
  // partition with few operation records refuses the requests that others have overtaken.
  std::map<std::string, size_t> windows_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
