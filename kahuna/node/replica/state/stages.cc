#include "kahuna/node/replica/state/stages.h"

#include "kahuna/text/writer.h"

namespace kahuna::node {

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
