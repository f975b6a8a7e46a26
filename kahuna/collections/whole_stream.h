// The parts of a Redis stream as plain values, and a whole stream in memory, for dumps and exports.
// Times are milliseconds since 1970.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/collections/storage.h"

namespace kahuna::collections {

// Of all fields together: the longest string, and room for others.
inline constexpr size_t kStreamEntryBytesMax = size_t{17} << 20;
// Of a group or a consumer.
inline constexpr size_t kStreamNameBytesMax = size_t{8} << 10;

struct StreamId {
  uint64_t ms = 0, sequence = 0;

  static constexpr StreamId max() { return {UINT64_MAX, UINT64_MAX}; }
  // Reads "5-3", or "5" with the given sequence.
  static std::optional<StreamId> read(std::string_view text, uint64_t sequence = 0);
  std::string text() const;
  // None: there is no such id.
  std::optional<StreamId> next() const;
  std::optional<StreamId> previous() const;

  friend auto operator<=>(const StreamId&, const StreamId&) = default;
};

struct StreamEntry {
  StreamId id;
  std::vector<std::string> fields;  // names and values in turn; at least one pair
};

// The record of entries that may be gone.
struct StreamHistory {
  StreamId last_id, max_deleted_id;
  uint64_t entries_added = 0;
};

// An entry that a consumer has received and not acknowledged. The entry itself may be gone.
struct PendingEntry {
  StreamId id;
  std::string consumer;
  int64_t delivered_ms = 0;
  uint64_t deliveries = 1;
};

struct StreamConsumer {
  std::string name;
  int64_t seen_ms = 0;     // its last attempt to read or claim
  int64_t active_ms = -1;  // its last success; -1: none
};

struct WholeGroup {
  std::string name;
  StreamId last_id;           // the last one delivered
  int64_t entries_read = -1;  // -1: unknown
  std::vector<StreamConsumer> consumers;
  std::vector<PendingEntry> pending;
};

struct WholeStream {
  StreamHistory history;
  std::vector<StreamEntry> entries;  // by rising id; may be empty
  std::vector<WholeGroup> groups;
};

// Lists groups and consumers by name, and pending entries by id. `reserve` gets the bytes of each
// part, and can end the call with an error.
Result<WholeStream> read_stream(Storage& storage, std::string_view key, std::string_view value,
                                const std::function<Result<>(size_t)>& reserve = {});

// kInvalid names a contradiction, such as ids that do not rise. kTooLarge names a limit.
Result<> check_stream(const WholeStream& whole);

// Checks the stream, writes its pages, and returns the value for the key. `earlier` is the result of
// a call for its first entries, without groups.
Result<std::string> write_stream(Storage& storage, std::string_view key, const WholeStream& whole,
                                 std::string_view earlier = {});

}  // namespace kahuna::collections
