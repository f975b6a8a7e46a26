// The reader of a replication stream or an append-only file, and the messages of an import, against
// arbitrary bytes. The test checks:
// 1. The steps and the error are the same in one piece and in many.
// 2. The offsets rise, and each step unpacks to as many commands as it counts.
// 3. A message that decodes is the same after it was encoded again.
#include <string>
#include <utility>

#include "kahuna/follow/steps.h"
#include "runtime/check.h"

namespace kahuna::follow {
namespace {

constexpr size_t kStepBytesMax = 400;

std::string outline(std::string_view bytes, size_t piece_bytes) {
  StepReader reader({}, kStepBytesMax);
  std::deque<Step> steps;
  Result<> status;
  for (size_t at = 0; at < bytes.size() && status; at += piece_bytes)
    status = reader.read(bytes.substr(at, piece_bytes), steps);
  std::string text = status ? std::string(reader.is_midway() ? "midway" : "") : status.error().text;
  uint64_t end = 0;
  for (const Step& step : steps) {
    const auto commands = unpack_commands(step.commands);
    CHECK(commands && commands->size() == step.count && step.commands.size() <= kStepBytesMax);
    CHECK(std::exchange(end, step.end) < step.end && step.end <= bytes.size());
    text += std::to_string(step.end) + step.commands;
    for (const int database : step.flushed) text += std::to_string(database);
    for (const std::string& loss : step.losses) text += loss;
  }
  return text;
}

template <class Message>
void check_message(std::optional<Message> (*decode)(std::string_view), std::string_view bytes) {
  const std::optional<Message> message = decode(bytes);
  if (!message) return;
  const std::string encoded = encode(*message);
  const std::optional<Message> again = decode(encoded);
  CHECK(again && encode(*again) == encoded);
}

void check(std::string_view bytes) {
  CHECK(outline(bytes, bytes.size()) == outline(bytes, 1 + (bytes.size() % 7)));
  if (const auto commands = unpack_commands(bytes))
    for (const PackedCommand& command : *commands) CHECK(!command.args.empty());
  check_message(decode_state, bytes);
  check_message(decode_request, bytes);
  check_message(decode_response, bytes);
}

}  // namespace
}  // namespace kahuna::follow

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::follow::check({reinterpret_cast<const char*>(data), size});
  return 0;
}
