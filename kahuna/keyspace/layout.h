// The layout of a keyspace's records (README.md). Structs are stored as they are, little-endian.
#pragma once

#include <array>
#include <bit>
#include <type_traits>

#include "kahuna/keyspace/messages.h"
#include "kahuna/keyspace/records.h"

namespace kahuna::keyspace {

// A change's place in the history: its revision, then 16 bits for its order within it. 0: none.
using Place = uint64_t;
constexpr Place first_place_of(int64_t revision) {
  return Place(revision) << 16;
}
constexpr int64_t revision_at(Place place) {
  return int64_t(place >> 16);
}
// The first kChangesMax changes of a revision have a place each. Later ones share places: up to so
// many with ascending keys have one place, and the names of their records end with their keys.
inline constexpr size_t kSharersMax = 256;
constexpr bool is_shared(Place place) {
  return place - first_place_of(revision_at(place)) >= kChangesMax;
}

enum class Shelf : char {
  kAttached = 'a',
  kChange = 'c',
  kDeleted = 'd',
  kKey = 'k',
  kLease = 'l',
  kUnwritten = 'm',
  kWriting = 'n',
  kPiece = 'p',
  kUpload = 'q',
  kReleased = 'r',
  kSweep = 's',
  kTicks = 't'
};
inline constexpr size_t kShelfBytes = 8 + 1;  // the keyspace's id, and the shelf

struct Root {
  Status status;
  uint64_t log_term = 0;  // of the last writer
  Place swept = 0;        // the first change that no sweep has looked at
  uint32_t is_destroyed = 0;
  uint32_t is_writing = 0;  // some changes of the revision are still unwritten (KSM5 of machine.h)
};

// A restore skipped the revisions above `from` and below `to`. The revision `to` has the keys of
// `from`, and no change. The root's record holds one after the Root for each restore, oldest first.
struct Jump {
  int64_t from = 0, to = 0;
};

// One change of a key.
struct Mark {
  static constexpr uint32_t kStride = 64;
  Place place = 0;
  // The key's latest earlier changes whose `number` is a multiple of 1, kStride and kStride².
  std::array<Place, 3> earlier{};
  int64_t created = 0, version = 0, lease = 0;  // as in Pair
  uint32_t number = 0;                          // counts the key's changes
  uint32_t value_bytes = 0, earlier_value_bytes = 0;
  uint16_t key_bytes = 0;
  uint16_t is_last = 0;  // of its revision

  Shelf shelf() const { return version > 0 ? Shelf::kKey : Shelf::kDeleted; }
  // For the last change at a place.
  Place next_place() const { return is_last ? first_place_of(revision_at(place) + 1) : place + 1; }
  Pair pair(std::string key) const {
    return {std::move(key), {}, created, revision_at(place), version, lease};
  }
};

// A change that a later entry writes. Its key and value follow it.
struct Unwritten {
  Place place = 0;
  int64_t created = 0, version = 0, lease = 0;  // as in Pair
  uint32_t value_bytes = 0;
  uint16_t key_bytes = 0;
  uint16_t is_last = 0;  // of its revision
};

struct LeaseRecord {
  int64_t seconds = 0;  // 0: it has ended, and some of its keys are still there
};

// The revisions at the last ticks, the oldest first. A tick is a quarter of the history.
using Ticks = std::array<int64_t, 4>;

static_assert(sizeof(Root) == 80 && sizeof(Mark) == 72 &&
              std::endian::native == std::endian::little);

template <class T>
  requires std::has_unique_object_representations_v<T>
std::string_view stored_bytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}
// The struct with which a record begins.
template <class T>
T stored_as(std::string_view bytes, Records& records) {
  T value{};
  if (bytes.size() < sizeof value)
    records.report_damage();
  else
    bytes.copy(reinterpret_cast<char*>(&value), sizeof value);
  return value;
}

// Parts of names. They order as their arguments do.
std::string number_part(uint64_t number);
std::string key_part(std::string_view key);
uint64_t number_in(std::string_view part);
std::string key_in(std::string_view part);
// The first name after all that begin with `prefix`; empty: there is none.
std::string behind(std::string prefix);

}  // namespace kahuna::keyspace
