// The consumer groups of a stream, with their consumers and pending entries. All are records in the
// stream's second tree. Records name a group or a consumer by a number that is never used again.
//
//   GRP1 a pending entry has one record under its group, and one under its consumer, which exists.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/collections/stream.h"

namespace kahuna::collections {

// kTooLarge above kStreamNameBytesMax.
Result<> check_stream_name(std::string_view name);

class StreamGroups {
 public:
  // `number` is 0 until the first put().
  struct Group {
    std::string name;
    StreamId last_id;
    int64_t entries_read = -1;
    uint64_t number = 0;
  };
  struct Consumer : StreamConsumer {
    uint64_t number = 0;
  };
  // Returns false to end the visit. It may read groups, but not change them.
  template <class Record>
  using Visit = std::function<Result<bool>(const Record&)>;

  // The stream outlives it.
  explicit StreamGroups(Stream& stream) : stream_(stream) {}

  Result<std::optional<Group>> find(std::string_view name);
  Result<uint64_t> count();
  Result<> visit(const Visit<Group>& visit);
  Result<> put(Group& group);
  // As put(), for a group that may receive entries again (STR2).
  Result<> reposition(Group& group);
  // With its consumers and pending entries.
  Result<> erase(const Group& group);

  Result<std::optional<Consumer>> find_consumer(const Group& group, std::string_view name);
  Result<uint64_t> count_consumers(const Group& group);
  Result<> visit_consumers(const Group& group, const Visit<Consumer>& visit);
  Result<> put_consumer(const Group& group, Consumer& consumer);
  // With its pending entries, and returns their number.
  Result<uint64_t> erase_consumer(const Group& group, const Consumer& consumer);

  // An `owner` of null stands for all consumers.
  Result<std::optional<PendingEntry>> find_pending(const Group& group, StreamId id);
  Result<uint64_t> count_pending(const Group& group, const Consumer* owner = nullptr);
  Result<> visit_pending(const Group& group, const Consumer* owner, IdRange range,
                         const Visit<PendingEntry>& visit);
  // The group has pending entries.
  Result<IdRange> pending_range(const Group& group);
  // Gives the entry to `owner`, which is stored, whatever consumer had it or `entry` names.
  Result<> put_pending(const Group& group, const Consumer& owner, const PendingEntry& entry);
  // False: it was not pending.
  Result<bool> erase_pending(const Group& group, StreamId id);

 private:
  struct Ranks {
    uint64_t first = 0, count = 0;
  };

  Tree tree() { return {stream_.pages_, stream_.header_.roots[1], /*is_counted=*/true}; }
  Result<Ranks> ranks_of(std::string prefix);
  Result<uint64_t> count_prefix(const std::string& prefix);
  Result<uint64_t> erase_prefix(const std::string& prefix);
  // `from` and the visited keys lack the prefix.
  Result<> walk_prefix(const std::string& prefix, std::string_view from, const Tree::Visit& visit);
  // The number of the consumer; 0: the entry is not pending.
  Result<uint64_t> owner_of(const Group& group, StreamId id);

  Stream& stream_;
};

}  // namespace kahuna::collections
