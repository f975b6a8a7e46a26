#include "kahuna/node/api/reading.h"

#include <cstring>

namespace kahuna::node {

size_t bytes_of(const ReadAnswer& answer) {
  size_t bytes = answer.body.size() + (answer.record ? answer.record->value.size() : 0);
  for (const partition::ScanItem& item : answer.page.items)
    bytes += item.key.size() + item.record.value.size();
  return bytes;
}

// The length of the intent, in 8 bytes; both parts begin at multiples of 8.
std::string refused_body(std::string_view intent, ByteView command) {
  uint64_t length = intent.size();
  std::string body(reinterpret_cast<const char*>(&length), sizeof length);
  body.append(intent);
  body.resize((body.size() + 7) / 8 * 8);
  body.append(reinterpret_cast<const char*>(command.data()), command.size());
  return body;
}

std::optional<Refused> read_refused(std::string_view body) {
  uint64_t length = 0;
  if (body.size() < sizeof length) return std::nullopt;
  std::memcpy(&length, body.data(), sizeof length);
  const size_t command = (sizeof length + length + 7) / 8 * 8;
  if (length > body.size() || command >= body.size()) return std::nullopt;
  const Payload aligned(body.substr(command));
  auto decoded = partition::decode(aligned.view());
  if (!decoded) return std::nullopt;
  return Refused{std::string(body.substr(sizeof length, length)), std::move(*decoded)};
}

static Result<ReadAnswer> inspect(partition::StateMachine& state, const partition::Query& query) {
  state.set_inspecting(true);
  Result<ReadAnswer> answer = partition::read(state, query);
  state.set_inspecting(false);
  return answer;
}

Result<ReadAnswer> read_applied(partition::StateMachine& state, const ReadRequest& request) {
  return request.query.inspects ? inspect(state, request.query)
                                : partition::read(state, request.query);
}

}  // namespace kahuna::node
