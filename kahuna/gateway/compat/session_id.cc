#include "kahuna/gateway/compat/session_id.h"

#include <algorithm>
#include <bit>

#include "runtime/hash.h"
#include "runtime/levels.h"

namespace kahuna::gateway::compat {
namespace {

constexpr int kNodeBits = 12, kCountBits = 10, kMantissaBits = 36, kStartBits = 41;
constexpr int kLowerBits = 32 - kCountBits;  // of the start, in the counter

constexpr uint64_t lowest(uint64_t number, int bits) {
  return number & ((uint64_t{1} << bits) - 1);
}

uint64_t pack(Watermark start) {
  const int width = static_cast<int>(std::bit_width(start.value()));
  const int shift = std::max(width - kMantissaBits, 0);
  return static_cast<uint64_t>(shift) << kMantissaBits | start.value() >> shift;
}
Watermark unpack(uint64_t packed) {
  return Watermark(lowest(packed, kMantissaBits) << (packed >> kMantissaBits));
}

uint64_t start_in(const Moment& session) {
  return static_cast<uint64_t>(static_cast<uint32_t>(session.node) >> kNodeBits) << kLowerBits |
         session.counter >> kCountBits;
}
Moment with_start(Moment session, uint64_t packed) {
  session.node |= static_cast<int32_t>(packed >> kLowerBits << kNodeBits);
  session.counter |= static_cast<uint32_t>(packed << kCountBits);
  return session;
}

}  // namespace

Moment make_session_id(int32_t node, int64_t ms, uint32_t count, Watermark known) {
  return with_start({.node = node, .ms = ms, .counter = count}, pack(known));
}

int32_t node_of(const Moment& session) {
  return static_cast<int32_t>(lowest(static_cast<uint32_t>(session.node), kNodeBits));
}

std::vector<int32_t> member_numbers(std::span<const NodeId> members, SemanticLevel level) {
  constexpr int32_t kNumbers = (1 << kNodeBits) - 1;
  std::vector<int32_t> numbers;
  for (const NodeId member : members) {
    auto number = static_cast<int32_t>(member.value() % kNumbers) + 1;
    while (level >= kMemberNumbersLevel && std::ranges::count(numbers, number) > 0)
      number = (number % kNumbers) + 1;
    numbers.push_back(number);
  }
  return numbers;
}

OperationId operation_of(const Moment& session, const std::string& coordinator_key) {
  // Clients choose a key for each session, so that no two are the same after a clock was set back. Never 0.
  const uint64_t key = hash64(as_bytes(coordinator_key)) | uint64_t{1} << 63;
  const uint64_t packed = start_in(session);
  return {.client = key >> kStartBits << kStartBits | packed,
          .sequence = number_of(session),
          .birth = unpack(packed)};
}

uint64_t number_of(const Moment& session) {
  return static_cast<uint64_t>(session.ms) << (kCountBits + kNodeBits) |
         lowest(session.counter, kCountBits) << kNodeBits | static_cast<uint64_t>(node_of(session));
}

Moment session_of(uint64_t number, uint64_t client) {
  const Moment session{.node = static_cast<int32_t>(lowest(number, kNodeBits)),
                       .ms = static_cast<int64_t>(number >> (kCountBits + kNodeBits)),
                       .counter = static_cast<uint32_t>(lowest(number >> kNodeBits, kCountBits))};
  return with_start(session, lowest(client, kStartBits));
}

}  // namespace kahuna::gateway::compat
