// Ends a node's plain connections once the cluster requires TLS. A marker in the directory keeps
// that across restarts, since the ports open before meta can be read. Lives on the main loop.
#pragma once

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/security.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class TlsRequirement {
 public:
  // All outlive it.
  TlsRequirement(Host& host, const Security& security, Meta& meta)
      : host_(host), security_(security), meta_(meta) {}

  // Before the ports open.
  Result<> open(Suspend s);
  // The local replica of meta has opened, or has applied entries.
  void update();

 private:
  Host& host_;
  const Security& security_;
  Meta& meta_;
  bool is_marked_ = false;  // or a fiber writes the marker
  Fibers fibers_{*host_.clock, *host_.scheduler};
};

}  // namespace kahuna::node
