#include "kahuna/node/memory/stages.h"

namespace kahuna::node {
namespace {

std::string numbers_json(const auto& numbers) {
  std::string out;
  for (const auto each : numbers) out += (out.empty() ? "" : ",") + std::to_string(each);
  return "[" + out + "]";
}

}  // namespace

std::string stages_json(const StageTimes& times) {
  std::string out =
      "{\"bounds_us\":" + numbers_json(FineLatencies::kBoundsMicros) + ",\"reached\":{";
  for (size_t i = 0; i < times.size(); ++i)
    out += (i == 0 ? "\"" : ",\"") + std::string(kStages[i]) +
           "\":{\"sum_ns\":" + std::to_string(times[i].nanos) +
           ",\"counts\":" + numbers_json(times[i].counts) + "}";
  return out + "}}";
}

}  // namespace kahuna::node
