// Lists keys by prefix over all partitions. It reads a page from each leader, all at one timestamp, and merges
// the pages. A count of all keys adds up theirs. If the partitions' ranges leave a gap, it reads all of them again. Each loop has one.
#pragma once

#include <functional>

#include "kahuna/node/client/router.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/partition/format/map.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Listing {
 public:
  // All outlive it.
  Listing(Host& host, Handlers& handlers, Router& router, Timestamps& timestamps,
          const partition::Map& map);

  // `done` runs once, unless the node ends. The response names the timestamp of the listing.
  void serve(Request request, Callback<void(Response&&)> done);

 private:
  struct Pending;
  void on_pages(const std::shared_ptr<Pending>& pending);
  void read_new_snapshot(const std::shared_ptr<Pending>& pending);
  void expire_due_keys(const std::shared_ptr<Pending>& pending);
  void read_partitions(const std::shared_ptr<Pending>& pending);

  Host& host_;
  Router& router_;
  Timestamps& timestamps_;
  const partition::Map& map_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
