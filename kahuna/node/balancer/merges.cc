#include "kahuna/node/balancer/merges.h"

#include <algorithm>

#include "kahuna/partition/format/split_merge_tables.h"
#include "kahuna/partition/state/split_merge.h"
#include "runtime/probe.h"

namespace kahuna::node {

Request split_merge_request(PartitionId partition, partition::Command command) {
  return {.command = std::move(command), .partition = partition, .own = true};
}

void Merges::complete(const partition::Descriptor& frozen) {
  if (!running_.insert(frozen.id).second) return;
  fibers_.spawn("merge", [this, frozen](Suspend s) {
    run(s, frozen);
    running_.erase(frozen.id);
  });
}

Response Merges::call(Suspend s, Request request) {
  return router_.call(s, std::move(request), fibers_.clock().now() + kTimeout);
}

void Merges::run(Suspend s, const partition::Descriptor& frozen) {
  Request read = split_merge_request(frozen.id, {.kind = partition::kContent});
  read.limit = static_cast<uint32_t>(bytes_max_);
  Response content = call(s, std::move(read));
  if (!content.ok()) return;
  // The timestamp is issued after the freeze. So it is above every snapshot that the frozen partition has served.
  const Response now = call(s, {.command = {.kind = kTimestampRequest}});
  const auto body = Body<split_merge::RangeCommand>::read(content.body);
  if (!now.ok() || !body) return;
  const uint64_t generation = (*body)->left_generation();
  const auto right =
      std::ranges::lower_bound(map_, frozen.start, {}, &partition::Descriptor::start);
  partition::Command absorb{
      .kind = partition::kAbsorb, .heard = now.version, .body = std::move(content.body)};
  const Response reply = call(s, split_merge_request(std::prev(right)->id, std::move(absorb)));
  if (!reply.ok()) return;
  if (reply.answer == Answer::kDone) return;
  SOMETIMES(merge_is_refused);
  call(s, split_merge_request(frozen.id, partition::unfreeze_command(generation)));
}

}  // namespace kahuna::node
