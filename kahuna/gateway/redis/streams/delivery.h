// One consumer's read or claim on one stream. It creates the consumer and keeps its times.
#pragma once

#include "kahuna/gateway/redis/streams/access.h"

namespace kahuna::gateway::redis::streams {

class Delivery {
 public:
  // `db` and `stream` outlive it.
  static Result<Delivery> begin(Database& db, Stream& stream, Group group,
                                std::string_view consumer, Now now);

  // Entries that the group has not received. With `is_acknowledged` they do not become pending.
  Result<Reply> read_new(uint64_t count, bool is_acknowledged);
  // The consumer's own pending entries.
  Result<Reply> read_again(StreamId after, uint64_t count);

  // The pending entries of any consumer that have been idle for so long, the oldest delivery first.
  Result<Reply> claim_idle(int64_t idle_ms_min, uint64_t count);

  // False: the stream no longer has the entry, which is then no longer pending.
  Result<bool> keep_if_present(StreamId id);
  // Makes the entry this consumer's, and returns it or its id.
  Result<Reply> claim(const PendingEntry& entry, bool only_id);
  // Moves the group forward, never back.
  Result<> skip_to(StreamId id);

  // Stores the stream if that is needed.
  Result<> finish();

 private:
  Delivery(Database& db, Stream& stream, Group group, Now now)
      : db_(db), stream_(stream), groups_(stream), group_(std::move(group)), now_(now) {}

  Database& db_;
  Stream& stream_;
  StreamGroups groups_;
  Group group_;
  Consumer consumer_;
  Now now_;
  bool is_new_consumer_ = false, has_changed_ = false;
};

}  // namespace kahuna::gateway::redis::streams
