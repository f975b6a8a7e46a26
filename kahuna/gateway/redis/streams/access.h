// Parses ids, and opens, lists and stores streams for commands. A command stores only after its last
// check, so that an error reply has changed nothing.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

#include "kahuna/collections/stream_groups.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/streams/streams.h"
#include "kahuna/gateway/redis/types/access.h"

namespace kahuna::gateway::redis::streams {

using collections::Direction, collections::IdRange, collections::PendingEntry, collections::Stream,
    collections::StreamGroups, collections::StreamId;
using types::bulk_reply, types::count_reply, types::list_reply, types::nil_list,
    types::parse_integer, types::refuse, types::refuse_syntax, types::reserve_element,
    types::within_limits;
using Consumer = StreamGroups::Consumer;
using Group = StreamGroups::Group;

inline constexpr uint64_t kNoLimit = UINT64_MAX;

// "5-3", or "5" with the given sequence.
Result<StreamId> parse_id(std::string_view text, uint64_t sequence = 0);
Result<std::vector<StreamId>> parse_ids(Args texts);
// Also "-" and "+".
Result<StreamId> parse_bound(std::string_view text, uint64_t sequence = 0);
// A bound after "(" is excluded.
Result<IdRange> parse_range(std::string_view first, std::string_view last);
// A negative number counts as 0.
Result<uint64_t> parse_clamped(std::string_view text);
std::unexpected<Error> refuse_subcommand(Args args);

// A missing key is a new stream.
Result<Stream> open_stream(Database& db, std::string_view key);
// Keeps the key's expiry.
Result<> store_stream(Database& db, Stream& stream);

// These refuse a missing group with the two texts of Redis. `context` ends the first text.
Result<Group> find_key_and_group(Stream& stream, std::string_view name,
                                 std::string_view context = "");
Result<Group> find_group(Stream& stream, std::string_view name);

Reply id_reply(StreamId id);
// These reserve the memory of their replies.
Result<Reply> entry_reply(Database& db, StreamId id, Stream::Fields fields);
// `count` is above 0.
Result<Reply> entries_reply(Database& db, Stream& stream, IdRange range, uint64_t count,
                            Direction direction = Direction::kForward);
// The first entry of the range in that direction, or nil.
Result<Reply> one_entry_reply(Database& db, Stream& stream, IdRange range,
                              Direction direction = Direction::kForward);

struct PendingQuery {
  const Consumer* owner = nullptr;
  IdRange range = {};
  uint64_t count = kNoLimit;
  int64_t delivered_ms_max = INT64_MAX;
};
Result<std::vector<PendingEntry>> list_pending(Database& db, Stream& stream, const Group& group,
                                               const PendingQuery& query);

// The clock of an earlier leader may have been ahead, and a dump may hold any time.
inline int64_t idle_ms(int64_t since_ms, Now now) {
  return std::max<int64_t>(now - std::max<int64_t>(since_ms, 0), 0);
}

}  // namespace kahuna::gateway::redis::streams
