// Sends the keyspace operations of a frontend. It finds the leader, retries without executing twice, and joins
// the pages of a reply.
//
// Lives on one loop. Like a Router, it is destroyed only together with its node.
#pragma once

#include <memory>

#include "kahuna/keyspace/pages.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Keyspaces {
 public:
  static constexpr Duration kTimeout = Duration::seconds(7);
  using Done = Callback<void(Result<keyspace::Reply>)>;

  struct Options {
    bool is_local;           // as in Request
    bool is_one_page;        // the caller continues with the reply's cursor
    size_t pairs_bytes_max;  // as in keyspace::Pages
    bool is_release;         // as in Request
  };

  // A loop has one at most that writes. Both outlive it.
  Keyspaces(Host& host, FrontendApi& service);
  // `done` runs once, perhaps inside this call. `timeout` applies to each page. After kUnknown a write may have
  // happened; after any other error it has not. A grant of the lease 0 gets an id that is drawn here. The pages
  // are added to `charge`.
  void send(std::string_view name, keyspace::Request operation, Done done,
            Duration timeout = kTimeout, std::shared_ptr<MemoryCharge> charge = nullptr,
            Options options = {false, false, 0, false});
  // For a lease or an upload. It is positive.
  int64_t draw_id() { return int64_t(random_.next() >> 1 | uint64_t{1} << 62); }

 private:
  struct Pending {
    std::string key;
    keyspace::Pages pages;
    Done done;
    Duration timeout;
    std::shared_ptr<MemoryCharge> charge;
    Options options;
  };
  void read_page(std::unique_ptr<Pending> pending);
  void on_page(std::unique_ptr<Pending> pending, Response& response);

  Clock& clock_;
  FrontendApi& service_;
  Router router_;
  RandomStream random_;
  OperationIds ids_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
