#include "kahuna/gateway/grpc/entries.h"

namespace kahuna::gateway::grpc {

using compat::Type;

compat::Moment read_moment(const Fields& message, Number first) {
  if (first == 0) return {};
  return {message.small(first), message.number(first + 1),
          static_cast<uint32_t>(message.number(first + 2))};
}

compat::SessionRef read_within(const Fields& request, const RequestNumbers& numbers) {
  compat::SessionRef within{.session = read_moment(request, numbers.session)};
  if (numbers.operation == 0) return within;
  within.coordinator_key = request.text(numbers.operation);
  within.operation_high = static_cast<uint64_t>(request.number(numbers.operation + 1));
  within.operation_low = static_cast<uint64_t>(request.number(numbers.operation + 2));
  return within;
}

compat::Key read_key(const Fields& request, const RequestNumbers& numbers) {
  return {.key = request.text(numbers.key),
          .ephemeral = is_ephemeral(request, numbers.durability),
          .within = read_within(request, numbers)};
}

compat::Read read_read(const Fields& request, const RequestNumbers& numbers) {
  return {.key = request.text(numbers.key),
          .revision = numbers.revision ? request.number(numbers.revision) : -1,
          .at = read_moment(request, numbers.at),
          .ephemeral = is_ephemeral(request, numbers.durability),
          .within = read_within(request, numbers)};
}

compat::Bounds read_bounds(const Fields& request) {
  return {.prefix = request.text(4),
          .start = request.optional_text(5),
          .end = request.optional_text(7),
          .start_inclusive = request.flag(6),
          .end_inclusive = request.flag(8)};
}

void write(Writer& reply, const compat::Entry& entry, const EntryNumbers& numbers) {
  const bool is_set = entry.type == Type::kGot || entry.type == Type::kExists;
  reply.number(numbers.type, number_of(entry.type))
      .text(numbers.key, entry.key)
      .optional_text(numbers.value, entry.value)
      .number(numbers.revision, entry.revision)
      .moment(numbers.expires, entry.expires)
      .moment(numbers.modified, entry.modified)
      .number(numbers.state, is_set ? 1 : 0)
      .number(numbers.durability, entry.ephemeral ? 0 : 1);
}

std::string written(const compat::Entry& entry, const EntryNumbers& numbers) {
  Writer reply;
  write(reply, entry, numbers);
  return reply.take();
}

}  // namespace kahuna::gateway::grpc
