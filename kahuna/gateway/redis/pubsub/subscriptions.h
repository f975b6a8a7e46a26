// The subscribers of one loop, and the delivery of messages to them.
//
//   SUB1 a subscription begins only while this node's gap key (publisher.h) is absent;
//   SUB2 while there are subscribers, the loop reads that key twice a second. It disconnects them
//        all when the key has been written, or cannot be read;
//   SUB3 a batch that skips a number disconnects them at once. So does the first batch from a
//        publisher, if it names this node (PUB3).
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kahuna/gateway/redis/cluster/notices.h"
#include "kahuna/gateway/redis/pubsub/key_events.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

class Subscriber {
 public:
  virtual ~Subscriber() = default;
  // Neither call changes the subscriptions.
  virtual void push(const Reply& message) = 0;
  virtual void disconnect() = 0;

  using Names = std::set<std::string, std::less<>>;
  Names channels, patterns;
  size_t name_bytes = 0;
  size_t subscriptions() const { return channels.size() + patterns.size(); }
};

class Subscriptions {
 public:
  Subscriptions(Cluster& cluster, Notices& notices, Notices::Loops& loops);

  // Precedes add(), with no suspension in between. `wants_events`: one of the names may match a
  // notification of a key.
  Result<> prepare(Suspend s, bool wants_events);
  // `id` is the client's.
  void add(uint64_t id, Subscriber& subscriber, std::string_view name, bool is_pattern);
  void remove(uint64_t id, Subscriber& subscriber, const std::string& name, bool is_pattern);
  void remove_all(uint64_t id, Subscriber& subscriber);

  // To the subscribers of this loop. Returns their number.
  int64_t deliver(std::string_view channel, std::string_view text);
  void disconnect_all();
  bool is_wanted() const { return !channels_.empty() || !patterns_.empty() || preparing_ > 0; }

 private:
  using Table = std::map<std::string, std::map<uint64_t, Subscriber*>, std::less<>>;

  void on_messages(bool names_nodes, Unpacker& in, Packer& out);
  void on_channels(Unpacker& in, Packer& out) const;
  void monitor(Suspend s);

  Cluster& cluster_;
  Notices::Loops& loops_;  // those with subscribers
  Table channels_, patterns_;
  KeyEvents events_;
  std::map<std::pair<uint64_t, uint64_t>, OperationId> last_batches_;  // by node and loop
  size_t preparing_ = 0;
  bool is_monitoring_ = false;
  std::optional<Revision> gap_;  // of the absent gap key; none: subscriptions must wait
  Notify changed_;
};

}  // namespace kahuna::gateway::redis
