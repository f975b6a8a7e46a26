// Takes a backup of a running cluster: one timestamp, a hold on it, and a walk through all positions.
#pragma once

#include "kahuna/backup/retention.h"
#include "kahuna/txn/request_sender.h"
#include "runtime/fiber.h"

namespace kahuna::backup {

struct TakeOptions {
  std::string directory;  // "-": a full backup to standard output
  bool full = false;
  std::string parent = {};        // an id; empty: the cluster's newest backup there
  uint64_t bytes_per_second = 0;  // that the cluster reads; 0: no limit
  Duration keep_history = {};
  Access access = {};
  size_t chain_max = kChainMax;
};

// Sends a request to the cluster, and retries across changes of leader.
using Call = std::function<Result<txn::Reply>(Suspend, txn::Request)>;

Result<Summary> take(Suspend s, Host& host, const Call& ask, const TakeOptions& options);

struct Rotated {
  Summary summary;
  std::string warning;  // why expired backups remain; empty: none do
};
// For a schedule: aborts the cluster's unfinished uploads, takes a backup, and prunes. If the target
// is full, it prunes first and tries once more. The caller keeps `known` between its calls (prune.h).
Result<Rotated> rotate(Suspend s, Host& host, const Call& ask, TakeOptions options,
                       Retention retention, Catalog& known);

// Runs `work` on the host's Offload. It must own all that it touches.
template <class Work>
auto off_loop(Suspend s, Host& host, Work work) {
  const auto result = std::make_shared<std::optional<decltype(work())>>();
  offload(s, *host.offload, [result, work = std::move(work)] { result->emplace(work()); });
  return std::move(**result);
}

}  // namespace kahuna::backup
