// The keys that one cache would evict next from one partition, by rank. While all evictable keys
// fit, the order is exact. Otherwise the highest ranks are left out, and a walk that circles through
// the records puts them again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace kahuna::partition {

class Candidates {
 public:
  struct Key {
    uint64_t rank = 0, fingerprint = 0;
    uint64_t bytes = 0;  // without its pages
    std::optional<uint64_t> tree = {};
  };
  using Order = std::map<std::pair<uint64_t, std::string_view>, Key>;  // by rank and position

  Candidates() = default;
  Candidates(const Candidates&) = delete;
  Candidates& operator=(const Candidates&) = delete;

  void set_memory(size_t bytes_max) { bytes_max_ = bytes_max; }
  // Adds or replaces the key. `position` does not point into order().
  void put(std::string_view position, const Key& key);
  // The key is no longer evictable.
  void erase(std::string_view position);
  // The key is still evictable, and the walk will find it.
  void leave_out(std::string_view position);
  // Invalidates only that iterator.
  void rerank(Order::const_iterator key, uint64_t rank);
  const Order& order() const { return order_; }

  // The keys that have gone or changed their rank since walked_to(), except for lack of memory.
  size_t losses() const { return losses_; }

  // Some evictable keys may be missing.
  bool is_partial() const { return is_partial_; }
  // The walk goes on there; empty: at the partition's start.
  const std::string& cursor() const { return cursor_; }
  // The walk has put the keys before `next`; empty: all up to the partition's end.
  void walked_to(std::string next);

 private:
  // Returns the rank that the key had.
  std::optional<uint64_t> remove(std::string_view position);

  std::map<std::string, uint64_t, std::less<>> ranks_;
  Order order_;
  size_t bytes_ = 0, bytes_max_ = 0, losses_ = 0;
  std::string cursor_;
  bool is_partial_ = false, is_lap_partial_ = false;
};

}  // namespace kahuna::partition
