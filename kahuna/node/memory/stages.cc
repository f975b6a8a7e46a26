#include "kahuna/node/memory/stages.h"

#include "kahuna/node/status.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {

StageTimes stages_of(const NodeStatus& status) {
  StageTimes all;
  for (const LoopStatus& part : status.parts)
    for (size_t i = 0; i < all.size(); ++i) all[i].add(part.counters.stages[i]);
  all[static_cast<size_t>(Stage::kSent)].add(status.writes_sent);
  return all;
}

std::string stages_json(const StageTimes& times) {
  text::Object reached;
  for (size_t i = 0; i < times.size(); ++i)
    reached.object(
        kStages[i],
        text::Object().number("sum_ns", times[i].nanos).values("counts", times[i].counts));
  return text::Object()
      .values("bounds_us", FineLatencies::kBoundsMicros)
      .object("reached", reached)
      .take();
}

}  // namespace kahuna::node
