// Serializes the values of operations.h for another node. Integers take 8 bytes, and strings and
// lists follow their length. fields() lists the members of each type for both directions, and a
// change of such a list needs a new kPackVersion.
#pragma once

#include <concepts>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "kahuna/gateway/compat/operations.h"

namespace kahuna::gateway::compat {

inline constexpr uint64_t kPackVersion = 2;

template <class Value, class T>
concept Of = std::same_as<std::remove_const_t<Value>, T>;

void fields(auto& pack, Of<Moment> auto& x) {
  pack(x.node, x.ms, x.counter);
}
void fields(auto& pack, Of<SessionRef> auto& x) {
  pack(x.session, x.coordinator_key, x.operation_high, x.operation_low, x.user);
}
void fields(auto& pack, Of<Set> auto& x) {
  pack(x.key, x.value, x.compare_value, x.compare_revision, x.flags, x.expires_ms, x.ephemeral,
       x.within);
}
void fields(auto& pack, Of<Key> auto& x) {
  pack(x.key, x.ephemeral, x.within);
}
void fields(auto& pack, Of<Read> auto& x) {
  pack(x.key, x.revision, x.at, x.ephemeral, x.within);
}
void fields(auto& pack, Of<Entry> auto& x) {
  pack(x.key, x.type, x.value, x.revision, x.expires, x.modified, x.ephemeral);
}
void fields(auto& pack, Of<Bounds> auto& x) {
  pack(x.prefix, x.start, x.end, x.start_inclusive, x.end_inclusive);
}
void fields(auto& pack, Of<Range> auto& x) {
  pack(x.bounds, x.limit, x.cursor, x.at, x.ephemeral, x.within);
}
void fields(auto& pack, Of<Page> auto& x) {
  pack(x.type, x.items, x.cursor, x.has_more);
}
void fields(auto& pack, Of<LockKeys> auto& x) {
  pack(x.what, x.bounds, x.shared, x.expires_ms, x.ephemeral, x.within);
}
void fields(auto& pack, Of<Held> auto& x) {
  pack(x.type, x.holder);
}
// It only goes to another loop of the same node, so its fields need no version.
void fields(auto& pack, Of<Begin> auto& x) {
  pack(x.coordinator_key, x.timeout_ms, x.is_optimistic, x.only_durable, x.validates_reads, x.at,
       x.user, x.yields);
}
void fields(auto& pack, Of<End> auto& x) {
  pack(x.type, x.anchor, x.committed);
}

template <class Value>
concept Number = std::integral<Value> || std::is_enum_v<Value>;

class Packer {
 public:
  void operator()(const auto&... values) { (add(values), ...); }
  std::string bytes;

 private:
  void add(const Number auto& value) {
    const auto number = static_cast<uint64_t>(value);
    bytes.append(reinterpret_cast<const char*>(&number), sizeof number);
  }
  void add(const std::string& text) {
    add(text.size());
    bytes += text;
  }
  template <class T>
  void add(const std::optional<T>& value) {
    add(value.has_value());
    if (value) add(*value);
  }
  template <class T>
  void add(const std::vector<T>& values) {
    add(values.size());
    for (const T& value : values) add(value);
  }
  void add(const auto& value) { fields(*this, value); }
};

// When bytes are missing, `is_valid` becomes false, and the values that follow stay as they are.
class Unpacker {
 public:
  explicit Unpacker(std::string_view bytes) : left_(bytes) {}
  void operator()(auto&... values) { (take(values), ...); }
  bool is_valid = true;

 private:
  template <Number T>
  void take(T& value) {
    uint64_t number = 0;
    is_valid = is_valid && left_.size() >= sizeof number;
    if (!is_valid) return;
    std::memcpy(&number, left_.data(), sizeof number);
    left_.remove_prefix(sizeof number);
    value = static_cast<T>(number);
  }
  // Each item has at least one byte.
  size_t take_size() {
    size_t size = 0;
    take(size);
    is_valid = is_valid && size <= left_.size();
    return is_valid ? size : 0;
  }
  void take(std::string& text) {
    const size_t size = take_size();
    text = left_.substr(0, size);
    left_.remove_prefix(size);
  }
  template <class T>
  void take(std::optional<T>& value) {
    bool has_value = false;
    take(has_value);
    if (has_value) take(value.emplace());
  }
  template <class T>
  void take(std::vector<T>& values) {
    for (size_t left = take_size(); left > 0 && is_valid; --left) take(values.emplace_back());
  }
  void take(auto& value) { fields(*this, value); }

  std::string_view left_;
};

}  // namespace kahuna::gateway::compat
