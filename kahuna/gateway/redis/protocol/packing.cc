#include "kahuna/gateway/redis/protocol/packing.h"

#include "runtime/varint.h"

namespace kahuna::gateway::redis {
namespace {

// The first number of a reply has its kind, and these bits for the parts that follow.
constexpr uint64_t kKindBits = 0xf, kHasNumber = 0x10, kHasText = 0x20, kHasItems = 0x40;
constexpr int kPackedDepthMax = 256;

}  // namespace

Packer& Packer::number(uint64_t value) {
  append_varint(bytes, value);
  return *this;
}

Packer& Packer::text(std::string_view value) {
  number(value.size());
  bytes.append(value);
  return *this;
}

Packer& Packer::reply(const Reply& value) {
  number(static_cast<uint64_t>(value.kind) | (value.number != 0 ? kHasNumber : 0) |
         (value.text.empty() ? 0 : kHasText) | (value.items.empty() ? 0 : kHasItems));
  if (value.number != 0) number(static_cast<uint64_t>(value.number));
  if (!value.text.empty()) text(value.text);
  if (!value.items.empty()) number(value.items.size());
  for (const Reply& item : value.items) reply(item);
  return *this;
}

uint64_t Unpacker::malformed() {
  is_sound_ = false;
  rest_ = {};
  return 0;
}

uint64_t Unpacker::number() {
  uint64_t value = 0;
  return take_varint(rest_, value) ? value : malformed();
}

size_t Unpacker::count() {
  const uint64_t value = number();
  return value <= rest_.size() ? value : malformed();
}

std::string_view Unpacker::text() {
  const size_t size = count();
  const std::string_view value = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return value;
}

Reply Unpacker::reply(int depth) {
  const uint64_t head = number();
  if ((head & kKindBits) > static_cast<uint64_t>(Reply::Kind::kKeyed) || depth > kPackedDepthMax) {
    malformed();
    return {};
  }
  Reply value{.kind = static_cast<Reply::Kind>(head & kKindBits)};
  if ((head & kHasNumber) != 0) value.number = static_cast<int64_t>(number());
  if ((head & kHasText) != 0) value.text = text();
  const size_t items = (head & kHasItems) != 0 ? count() : 0;
  value.items.reserve(depth < 2 ? items : 0);
  for (size_t i = 0; i < items && is_sound_; ++i) value.items.push_back(reply(depth + 1));
  return value;
}

}  // namespace kahuna::gateway::redis
