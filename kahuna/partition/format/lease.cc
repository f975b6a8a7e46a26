#include "kahuna/partition/format/lease.h"

#include <charconv>

#include "runtime/bytes.h"

namespace kahuna::partition {
namespace {

constexpr size_t kNameBytes = 16;
constexpr size_t kHashPrefixBytes = 1 + 1 + 8;
// No key's position continues like this after its hash: a byte 00 of a key is followed by FF.
constexpr std::string_view kMark("\x00\x02", 2), kEnd("\x00\x01", 2), kKeys("\x00\x03", 2);

std::string base_of(std::string_view name) {
  std::string position = position_of(name).substr(0, kHashPrefixBytes);
  position += kMark;
  position += name;
  return position;
}

}  // namespace

std::string lease_name(uint64_t id) {
  return hex_digits(id, kNameBytes);
}

std::optional<uint64_t> lease_id(std::string_view name) {
  uint64_t id = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), id, 16);
  const bool whole = error == std::errc() && end == name.data() + name.size();
  return whole && id != 0 && lease_name(id) == name ? std::optional(id) : std::nullopt;
}

std::string lease_position(std::string_view name) {
  return base_of(name) + std::string(kEnd);
}

std::string attachment_position(std::string_view name, std::string_view key) {
  return attachments(name, key).start + std::string(kEnd);
}

PositionRange attachments(std::string_view name, std::string_view from) {
  const std::string base = base_of(name);
  std::string start = base + std::string(kKeys);
  for (char c : from) {
    start.push_back(c);
    if (c == '\0') start.push_back('\xff');
  }
  return {std::move(start), base + std::string("\x00\x04", 2)};
}

std::string attached_key(std::string_view name, std::string_view position) {
  position.remove_prefix(base_of(name).size() + kKeys.size());
  position.remove_suffix(kEnd.size());
  std::string key;
  for (size_t i = 0; i < position.size(); ++i) {
    key.push_back(position[i]);
    if (position[i] == '\0') ++i;
  }
  return key;
}

std::optional<std::string> lease_at(std::string_view position) {
  const size_t bytes = kHashPrefixBytes + kMark.size() + kNameBytes + kEnd.size();
  if (position.size() != bytes || position.substr(kHashPrefixBytes, kMark.size()) != kMark)
    return std::nullopt;
  return std::string(position.substr(kHashPrefixBytes + kMark.size(), kNameBytes));
}

}  // namespace kahuna::partition
