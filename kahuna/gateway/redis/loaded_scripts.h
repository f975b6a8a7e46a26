// The scripts that one pipeline has stored by SCRIPT LOAD. A further load of such a script needs no
// round trip. StackExchange.Redis sends a load before each call until the first one is answered.
//
//   LDS1 the node's cache alone proves nothing. It also has the texts of EVAL, which the cluster
//        forgets. So only this pipeline's own load counts;
//   LDS2 a load counts while the cache has the entry that it had before that load. SCRIPT FLUSH
//        removes that entry on every node. So the second load of a new script is the first to count.
#pragma once

#include <string>
#include <vector>

#include "kahuna/gateway/redis/cluster/entry.h"
#include "kahuna/gateway/redis/execution/text_cache.h"

namespace kahuna::gateway::redis {

class LoadedScripts {
 public:
  using Cache = TextCache<std::string>;

  // Whether the command repeats a load that still counts.
  bool skips(const Entry& entry, const Cache& cache) const {
    return !loads_.empty() && counts(entry, cache);
  }
  // The reply of a command that skips() has accepted.
  static Reply reply_to(const Entry& entry);
  // For a command that runs alone. The next on_reply() has its reply.
  void on_start(const Entry& entry, const Cache& cache);
  void on_reply(const Reply& reply) {
    if (is_loading_) end_load(reply);
  }
  // The pipeline has ended.
  void clear() { loads_.clear(); }

 private:
  struct Load {
    std::string sha;
    Cache::Text text;
  };

  bool counts(const Entry& entry, const Cache& cache) const;
  void end_load(const Reply& reply);

  std::vector<Load> loads_;  // the oldest first
  bool is_loading_ = false;  // the last one has no reply yet
};

}  // namespace kahuna::gateway::redis
