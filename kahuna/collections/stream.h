// A Redis stream during one command. One tree holds its entries, and another its consumer groups
// (stream_groups.h). A stream is never flat, and may be empty. COL1 to COL3 hold.
//
//   STR1 no entry has an id above the last id;
//   STR2 every change that can end a blocked read changes the stream's version.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "kahuna/collections/format.h"
#include "kahuna/collections/whole_stream.h"

namespace kahuna::collections {

// All zero: the key holds no stream.
struct StreamVersion {
  uint64_t tree = 0, signals = 0;
  friend bool operator==(const StreamVersion&, const StreamVersion&) = default;
};

// The part of a stream that needs no page.
struct StreamSummary {
  StreamHistory history;
  StreamId first_id;  // 0-0 without entries
  StreamVersion version;
  uint64_t numbers = 0;  // given to groups and consumers so far
};
// All zero if the value is no stream.
StreamSummary summary_of(std::string_view value);

// Whether both values are one stream, which has gained no entry and at most a bounded state of groups.
bool only_drains(std::string_view before, std::string_view after);

// Both ends are included.
struct IdRange {
  StreamId first = {}, last = StreamId::max();
};

// Ids as keys of a tree.
std::string id_key(StreamId id);
bool take_id_key(std::string_view& in, StreamId& id);

// It must not be used after an error, or after save().
class Stream {
 public:
  // `value` is empty for a new stream. `storage` and `key` outlive it.
  static Result<Stream> open(Storage& storage, std::string_view key, std::string_view value = {});

  std::string_view key() const { return pages_.key(); }
  bool exists() const { return pages_.tree().has_value(); }
  uint64_t size() const { return header_.size; }
  uint64_t entry_bytes() const { return header_.roots[0].leaf_bytes; }
  StreamId first_id() const { return summary_.first_id; }
  const StreamHistory& history() const { return summary_.history; }
  // The caller keeps STR1.
  void set_history(const StreamHistory& history) { summary_.history = history; }

  // Names and values in turn.
  using Fields = std::span<const std::string_view>;
  // kTooLarge: they exceed kStreamEntryBytesMax together.
  static Result<> check_fields(Fields fields);
  // `id` is above the last id.
  Result<> append(StreamId id, Fields fields);

  // Returns false to end the visit. The fields are valid during the call. It may change groups.
  using Visit = std::function<Result<bool>(StreamId, Fields)>;
  Result<> visit(IdRange range, Direction direction, const Visit& visit);
  Result<bool> contains(StreamId id);
  Result<uint64_t> count_below(StreamId id);

  // False: it was not there.
  Result<bool> erase(StreamId id);
  Result<> erase_oldest(uint64_t count);

  // Writes the changed pages, and returns the value that the caller must then give the key.
  Result<std::string> save();

 private:
  friend class StreamGroups;

  Stream(Storage& storage, std::string_view key) : pages_(storage, key) {}
  Tree entries() { return {pages_, header_.roots[0], /*is_counted=*/true}; }
  Result<> find_first_id();

  Pages pages_;
  Header header_{.type = Type::kStream};
  StreamSummary summary_;
};

}  // namespace kahuna::collections
