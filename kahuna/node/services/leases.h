// Deletes the keys of expired leases, and then the leases (partition/lease.h, J2).
//
// The leader of a lease's partition starts the work. Each later leader repeats it until the lease is gone, which is
// harmless. Runs on the main loop.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/routing/router.h"

namespace kahuna::node {

class Leases {
 public:
  // All outlive it. The fibers are cancelled before it is destroyed.
  Leases(Host& host, Fibers& fibers, Router& router, Service& service)
      : clock_(*host.clock),
        fibers_(fibers),
        router_(router),
        service_(service),
        ids_(host, "leases") {}

  void finish(std::string lease);
  size_t ending() const { return batch_sizes_.size(); }

 private:
  enum class Progress : uint8_t { kFinished, kPageDeleted, kFailed };
  struct Key {
    std::string name;
    uint64_t place;
  };

  void enqueue(std::string lease);
  void work(Suspend s);
  Progress delete_page(Suspend s, const std::string& lease);
  bool delete_keys(Suspend s, const std::string& lease, const std::vector<Key>& keys);
  Time deadline() const;

  Clock& clock_;
  Fibers& fibers_;
  Router& router_;
  Service& service_;
  OperationIds ids_;
  // For each expired lease, the number of keys that are deleted at once. After a failure that is one, because a
  // partition with few operation records refuses the requests that others have overtaken.
  std::map<std::string, size_t> batch_sizes_;
  std::deque<std::string> queue_;
  size_t workers_ = 0;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
