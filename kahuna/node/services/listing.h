// Keys by prefix, over all partitions: each one's leader is asked for a page of its own, all at one
// time, and the pages are merged. If the partitions' ranges leave a gap, all are asked again.
// Lives on the home loop.
#pragma once

#include <functional>

#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/routing/router.h"
#include "kahuna/partition/map.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Listing {
 public:
  // All outlive it.
  Listing(Host& host, Handlers& handlers, Router& router, Timestamps& timestamps,
          const partition::Map& map);

  // `done` runs once, unless the node ends. The answer names the time that it shows.
  void ask(Request request, Callback<void(Response&&)> done);

 private:
  struct Asked;
  void on_pages(const std::shared_ptr<Asked>& asked);
  void ask_partitions(const std::shared_ptr<Asked>& asked);

  Host& host_;
  Router& router_;
  Timestamps& timestamps_;
  const partition::Map& map_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
