// Runs reads that follow each other on one connection at the same time, and keeps their order.
//
// Concurrent reads of several leaders take effect in any order. But a key that had the same state
// in an earlier read had that state when the round began. So a round answers:
//
//   RR1 the leading reads that find their keys unchanged. They take effect when the round begins;
//   RR2 the first other read, which takes effect where it ran.
//
// The later reads go into the next round, for which this round's results are the earlier reads. So
// a pipeline over recently read keys takes one round, and a pipeline over other keys takes two.
// Each key that changes meanwhile may add one more.
//
// Runs on one loop.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/entry.h"

namespace kahuna::gateway::redis {

// Fingerprints of the states in which reads have found keys. Keys share buckets, which drop their
// oldest fingerprint first. A lost fingerprint costs a round, and never the order.
class SeenStates {
 public:
  using Bucket = std::array<uint64_t, 8>;

  explicit SeenStates(uint64_t seed) : seed_(seed) {}

  uint64_t hash_of(std::string_view key) const;
  Bucket& bucket_of(uint64_t key_hash);
  void add(uint64_t key_hash, uint64_t fingerprint);

 private:
  const uint64_t seed_;          // clients do not know it
  std::vector<Bucket> buckets_;  // empty until the first round
};

// One for each read of the round. None: the read must be repeated. The first read always has an
// outcome. An error may stand anywhere, since a failed read has no place in the order.
using Outcomes = std::vector<std::optional<node::Response>>;

// Each entry is a single read (request.h). `done` runs once, perhaps inside this call, unless the
// node ends. `cluster` and `seen` outlive the round.
void read_round(Cluster& cluster, SeenStates& seen, std::span<const CountedPtr<Entry>> reads,
                Callback<void(Outcomes)> done);

}  // namespace kahuna::gateway::redis
