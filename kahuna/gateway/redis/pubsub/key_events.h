// Keyspace notifications. A loop with subscribers for them watches all keys
// (kahuna/node/handlers/watches.h), so it sees each event once and in its key's order, also across
// a failover. The events that a write carries (commands/events.h) replace the watch's own one.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/redis/cluster/notices.h"
#include "kahuna/gateway/redis/commands/command.h"
#include "kahuna/gateway/redis/pubsub/event_setting.h"
#include "runtime/sync.h"

namespace kahuna::watch {
struct Events;
}  // namespace kahuna::watch

namespace kahuna::gateway::redis {

class Subscriptions;

// Whether a subscription may receive notifications of keys.
bool may_match_events(std::string_view name, bool is_pattern);

class KeyEvents {
 public:
  KeyEvents(Cluster& cluster, EventSetting& setting, Subscriptions& subscribers)
      : cluster_(cluster), setting_(setting), subscribers_(subscribers) {}

  // Returns when the setting is read and the watch has begun. False: one has failed in that time.
  bool begin(Suspend s, Time until);
  bool is_watching() const { return is_watching_; }
  // False: the old setting stays, because the read has failed or no subscriber needs it.
  bool read_setting(Suspend s);

  size_t subscriptions = 0;  // for which may_match_events() holds

 private:
  void watch(Suspend s);
  void notify_all(Suspend s, const watch::Events& events);
  void notify(std::string_view name, char code);

  Cluster& cluster_;
  EventSetting& setting_;
  Subscriptions& subscribers_;
  size_t beginning_ = 0;
  bool is_running_ = false, is_watching_ = false;
  Notify changed_;
};

}  // namespace kahuna::gateway::redis
