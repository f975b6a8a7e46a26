#include "kahuna/node/replica/state/stages.h"

#include <span>

#include "kahuna/text/writer.h"

namespace kahuna::node {

std::string stages_json(const StageTimes& times) {
  text::Object reached;
  for (size_t i = 0; i < times.size(); ++i) {
    std::span<const uint64_t> counts = times[i].counts;
    while (!counts.empty() && counts.back() == 0) counts = counts.first(counts.size() - 1);
    reached.object(kStages[i],
                   text::Object().number("sum_ns", times[i].nanos).values("counts", counts));
  }
  return text::Object()
      .values("bounds_us", FineLatencies::kBoundsMicros)
      .object("reached", reached)
      .take();
}

}  // namespace kahuna::node
