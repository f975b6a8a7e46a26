#include "kahuna/partition/format/position.h"

#include <algorithm>
#include <bit>

#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/append.h"
#include "runtime/hash.h"

namespace kahuna::partition {

namespace {

constexpr char kTenant = '\x00';  // a varint, one byte today
constexpr char kMetaMode = '\x00';
constexpr char kHashMode = '\x01';
constexpr char kRangeMode = '\x02';
constexpr size_t kHashBytes = 8;
constexpr size_t kPrefixBytes = 1 + 1 + kHashBytes;
constexpr size_t kMetaPrefixBytes = 1 + 1;
constexpr std::string_view kPageMark("\0\5", 2), kKeyEnd("\0\1", 2);

std::string hash_prefix(uint64_t hash) {
  std::string prefix;
  append_all(prefix, kTenant, kHashMode, std::byteswap(hash));
  return prefix;
}

void append_escaped(std::string& position, std::string_view key) {
  for (size_t zero; (zero = key.find('\0')) != key.npos; key.remove_prefix(zero + 1))
    position.append(key.substr(0, zero + 1)).push_back('\xff');
  position.append(key);
}

uint64_t hash_of_space(std::string_view space) {
  return hash64(as_bytes(space));
}

bool are_page_digits(std::string_view text) {
  // No branch depends on a digit, since the digits are random.
  size_t count = 0;
  for (const char c : text)
    count += size_t{static_cast<uint8_t>(c - '0') < 10} + size_t{static_cast<uint8_t>(c - 'a') < 6};
  return count == text.size();
}

}  // namespace

std::string_view owner_of_page(std::string_view name) {
  if (!name.starts_with(kPagePrefix) || name.size() <= kPagePrefix.size() + kPageDigits ||
      !are_page_digits(name.substr(kPagePrefix.size(), kPageDigits)))
    return {};
  return name.substr(kPagePrefix.size() + kPageDigits);
}

size_t owner_bytes_of_page(std::string_view position) {
  if (position.size() <= kPrefixBytes + kPageDigits + 4) return 0;
  const size_t mark = position.size() - kPageDigits - 4;
  if (position.substr(mark, 2) != kPageMark) return 0;
  size_t zero = position.find('\0', kPrefixBytes);
  while (zero < mark && position[zero + 1] == '\xff') zero = position.find('\0', zero + 2);
  return zero == mark ? mark + 2 : 0;
}

std::string_view space_of(std::string_view key) {
  const void* slash = key.empty() ? nullptr : memrchr(key.data(), '/', key.size());
  return slash ? std::string_view(key.data(), static_cast<const char*>(slash)) : key;
}

[[gnu::noinline]] static std::string position_of_any(std::string_view key) {
  if (const std::string_view owner = owner_of_page(key); !owner.empty()) {
    std::string position = hash_prefix(hash_of_space(space_of(owner)));
    position.reserve(kPrefixBytes + owner.size() + kPageMark.size() + kPageDigits + kKeyEnd.size());
    append_escaped(position, owner);
    append_all(position, kPageMark, key.substr(kPagePrefix.size(), kPageDigits), kKeyEnd);
    return position;
  }
  const bool is_meta = key.starts_with(kReservedPrefix) && !key.starts_with(kNamedPrefix);
  std::string position = is_meta
                             ? std::string{kTenant, kMetaMode}
                             : hash_prefix(hash_of_space(space_of(key)));
  position.reserve(position.size() + key.size() + 2);
  append_escaped(position, key);
  position.push_back('\x00');
  position.push_back('\x01');
  return position;
}

[[gnu::flatten]] void assign_position(std::string_view key, std::string& position) {
  if (key.starts_with(kReservedPrefix) || key.contains('\0'))
    position = position_of_any(key);
  else
    assign_all(position, kTenant, kHashMode, std::byteswap(hash_of_space(space_of(key))), key, kKeyEnd);
}

std::string position_of(std::string_view key) {
  std::string position;
  assign_position(key, position);
  return position;
}

std::string key_of(std::string_view position) {
  if (position.size() < kMetaPrefixBytes || position[0] != kTenant) return {};
  size_t prefix = position[1] == kMetaMode ? kMetaPrefixBytes : kPrefixBytes;
  if (position.size() < prefix + 2 || position[1] > kHashMode) return {};
  std::string_view body = position.substr(prefix, position.size() - prefix - 2);
  if (!position.ends_with(std::string_view("\x00\x01", 2))) return {};
  if (!body.contains('\0')) return std::string(body);
  std::string key;
  if (owner_bytes_of_page(position) > 0) {
    key.reserve(kPagePrefix.size() + body.size());
    key.append(kPagePrefix).append(body.substr(body.size() - kPageDigits));
    body.remove_suffix(kPageDigits + kPageMark.size());
  }
  key.reserve(body.size());
  for (size_t i = 0; i < body.size(); ++i) {
    key.push_back(body[i]);
    if (body[i] != '\x00') continue;
    if (++i == body.size() || body[i] != '\xff') return {};
  }
  return key;
}

bool is_user_key(std::string_view position) {
  if (position.size() <= kPrefixBytes + 2 || !position.starts_with(user_positions())) return false;
  size_t zero = position.find('\0', kPrefixBytes);
  while (zero < position.size() - 2 && position[zero + 1] == '\xff')
    zero = position.find('\0', zero + 2);
  return zero == position.size() - 2 && position.back() == '\x01';
}

PositionRange positions_of_space(std::string_view space) {
  uint64_t hash = hash_of_space(space);
  std::string end = hash == UINT64_MAX ? std::string{kTenant, kRangeMode} : hash_prefix(hash + 1);
  return {hash_prefix(hash), std::move(end)};
}

std::string position_in(std::string_view space, std::string_view key) {
  std::string position = hash_prefix(hash_of_space(space));
  append_escaped(position, key);
  return position;
}

uint64_t add_to_sum(uint64_t sum, std::string_view key, int64_t revision, uint64_t identity) {
  return hash64(as_bytes(key), sum * 0x9e3779b97f4a7c15ull + static_cast<uint64_t>(revision) + 1) +
         identity;
}

std::string position_of_hash(uint64_t hash) {
  return hash_prefix(hash);
}

std::string_view user_positions() {
  static constexpr char kFirst[] = {kTenant, kHashMode};
  return {kFirst, sizeof kFirst};
}

std::string_view space_start(std::string_view position) {
  return position.starts_with(user_positions()) ? position.substr(0, kPrefixBytes) : position;
}

std::string next_space_start(std::string_view boundary) {
  std::string start(space_start(boundary));
  if (start.size() == boundary.size()) return start;
  for (size_t i = kPrefixBytes; i-- > 0;) {
    start[i] = static_cast<char>(static_cast<uint8_t>(start[i]) + 1);
    if (start[i] != '\0') break;
  }
  return start;
}

bool is_boundary(std::string_view position) {
  if (position.size() < kPrefixBytes || !position.starts_with(user_positions())) return false;
  // Leases lie under a first byte 00. Any other 00 that is no escape ends a key, and the key's versions and a
  // sequence's idempotency records follow there.
  const std::string_view key = position.substr(kPrefixBytes);
  for (size_t i = 0; i < key.size(); ++i)
    if (key[i] == '\0' && (i == 0 || i + 1 == key.size() || key[i + 1] != '\xff')) return false;
  return true;
}

std::string boundary_before(std::string_view key) {
  const std::string_view space = space_of(key);
  const bool is_first = key.size() <= space.size() + 1 || key.starts_with('\0');
  return position_in(space, is_first ? std::string_view() : key);
}

}  // namespace kahuna::partition
