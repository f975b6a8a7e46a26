// Tells the keys of leases that have ended (partition/lease.h, J2), then the leases that all have been
// told. The leader of a lease's partition begins, and so does each later one until the lease is gone: what
// is told twice changes nothing.
//
// Lives on the home loop.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "kahuna/node/routing/router.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Leases {
 public:
  static constexpr Duration kPatience = Duration::seconds(10);  // of one request
  static constexpr Duration kPause = Duration::seconds(1);      // after one that failed

  // All outlive it.
  Leases(Host& host, Router& router, Service& service)
      : host_(host),
        router_(router),
        service_(service),
        client_(host.random("leases").next() | 1) {}

  // That lease has ended.
  void finish(std::string lease);
  size_t ending() const { return under_way_.size(); }

 private:
  struct Page;
  void show(const std::string& lease);
  void tell(const std::shared_ptr<Page>& page);
  void forget(const std::shared_ptr<Page>& page);
  void try_again(const std::string& lease);
  void ask(Request request, Callback<void(Response&&)> done);

  Host& host_;
  Router& router_;
  Service& service_;
  const uint64_t client_;  // of its own operations' ids
  uint64_t sequence_ = 0;
  // With how many keys may be told at once. After a failure that is one: a partition that remembers few
  // operations refuses those that were begun before others.
  std::map<std::string, size_t> under_way_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
