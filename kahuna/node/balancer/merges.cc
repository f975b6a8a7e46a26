#include "kahuna/node/balancer/merges.h"

#include <algorithm>

#include "kahuna/partition/reshape.h"
#include "kahuna/partition/reshape_tables.h"
#include "runtime/probe.h"

namespace kahuna::node {

Request reshape_request(PartitionId partition, partition::Command command) {
  return {.command = std::move(command), .partition = partition, .own = true};
}

void Merges::ask(PartitionId frozen, Request request, Callback<void(Response&&)> next) {
  under_way_.insert(frozen);
  const bool goes_on = request.kind() == partition::kAbsorb && MUTANT(unfreezes_without_an_answer);
  router_.ask(std::move(request), host_.clock->now() + kPatience,
              [this, frozen, goes_on, next = std::move(next)](Response&& response) mutable {
                under_way_.erase(frozen);
                if (response.ok() || goes_on) next(std::move(response));
              });
}

void Merges::see_to(const partition::Descriptor& frozen) {
  if (under_way_.contains(frozen.id)) return;
  Request read = reshape_request(frozen.id, {.kind = partition::kContent});
  read.limit = static_cast<uint32_t>(bytes_max_);
  ask(frozen.id, std::move(read), [this, frozen](Response&& content) {
    // The timestamp is issued after the freeze. So it is above every snapshot that the frozen partition has served.
    ask(frozen.id, {.command = {.kind = kTimestampRequest}},
        [this, frozen, body = std::move(content.body)](Response&& now) mutable {
          offer(frozen,
                {.kind = partition::kAbsorb, .heard = now.version, .body = std::move(body)});
        });
  });
}

void Merges::offer(const partition::Descriptor& frozen, partition::Command absorb) {
  const auto body = Body<reshape::Reshape>::read(absorb.body);
  if (!body) return;
  const uint64_t generation = (*body)->left_generation();
  const PartitionId left =
      std::prev(std::ranges::lower_bound(map_, frozen.start, {}, &partition::Descriptor::start))
          ->id;
  ask(frozen.id, reshape_request(left, std::move(absorb)),
      [this, id = frozen.id, generation](Response&& response) {
        if (response.answer == Answer::kDone) return;
        SOMETIMES(merge_is_refused);
        ask(id, reshape_request(id, partition::unfreeze_command(generation)), [](Response&&) {});
      });
}

}  // namespace kahuna::node
