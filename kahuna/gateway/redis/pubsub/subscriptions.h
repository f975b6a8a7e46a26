// The subscribers of one loop, and the delivery of messages to them.
//
//   SUB1 a subscription begins only while this node's gap key (publisher.h) is absent;
//   SUB2 while there are subscribers, the loop reads that key twice a second. It disconnects them
//        all when the key has been written, or cannot be read;
//   SUB3 a batch that skips a number disconnects them at once. So does the first batch from a
//        publisher, if it names this node (PUB3);
//   SUB4 a loop that drops the parts of a message (PUB4) disconnects its receivers.
#pragma once

#include <array>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kahuna/gateway/redis/cluster/notices.h"
#include "kahuna/gateway/redis/pubsub/channels.h"
#include "kahuna/gateway/redis/pubsub/key_events.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

class Subscriber {
 public:
  virtual ~Subscriber() = default;
  // No call changes the subscriptions.
  virtual void push(const Reply& message) = 0;
  virtual void disconnect() = 0;
  virtual void close() = 0;  // after the pending replies

  using Names = std::set<std::string, std::less<>>;
  const Names& names(ChannelKind kind) const { return by_kind[std::to_underlying(kind)]; }
  size_t subscriptions() const { return count; }

  bool is_of_sentinel = false;  // it gets only the Sentinel's events, whatever its names are

  // Subscriptions writes these.
  std::array<Names, std::size(kChannelKinds)> by_kind;
  size_t count = 0, name_bytes = 0;
};

class Subscriptions {
 public:
  Subscriptions(Cluster& cluster, Notices& notices, Notices::Loops& loops, EventSetting& setting);

  // Precedes add(), with no suspension in between. `wants_events`: one of the names may match a
  // notification of a key.
  Result<> prepare(Suspend s, bool wants_events);
  // `id` is the client's.
  void add(uint64_t id, Subscriber& subscriber, std::string_view name, ChannelKind kind);
  void remove(uint64_t id, Subscriber& subscriber, const std::string& name, ChannelKind kind);
  void remove_all(uint64_t id, Subscriber& subscriber);

  // To the subscribers of this loop. Returns their number.
  int64_t deliver(std::string_view channel, std::string_view text);
  void disconnect_all();
  bool is_wanted() const;

 private:
  using Table = std::map<std::string, std::map<uint64_t, Subscriber*>, std::less<>>;

  struct PartialMessage {
    MemoryCharge charge;
    std::string channel, text;
    Time next_due;
  };
  // The publisher of a loop.
  struct Source {
    OperationId last_batch;
    std::optional<PartialMessage> partial;
  };
  // Subscribers of one name, and the items of their message ahead of its text.
  struct Receivers {
    const Table::mapped_type& subscribers;
    std::vector<std::string_view> items;
  };

  Table& table(ChannelKind kind, bool of_sentinel = false) {
    return tables_[std::to_underlying(kind) + (of_sentinel ? std::size(kChannelKinds) : 0)];
  }
  void add_receivers(std::string_view channel, bool of_sentinel, std::vector<Receivers>& receivers);
  std::vector<Receivers> receivers_of(std::string_view channel);
  // Reads the head of a batch. Null: it is outdated.
  Source* begin_batch(bool names_nodes, Unpacker& in);
  void on_messages(bool names_nodes, Unpacker& in, Packer& out);
  void on_part(Unpacker& in, Packer& out);
  void drop_partial(Source& source);
  void on_channels(Unpacker& in, Packer& out) const;
  void monitor(Suspend s);

  Cluster& cluster_;
  Notices::Loops& loops_;  // those with subscribers
  std::array<Table, 2 * std::size(kChannelKinds)> tables_;
  KeyEvents events_;
  std::map<std::pair<uint64_t, uint64_t>, Source> sources_;  // by node and loop
  size_t preparing_ = 0;
  bool is_monitoring_ = false;
  std::optional<Revision> gap_;     // of the absent gap key; none: subscriptions must wait
  std::optional<Error> gap_error_;  // why the last read of the gap key has failed
  Notify changed_;
};

}  // namespace kahuna::gateway::redis
