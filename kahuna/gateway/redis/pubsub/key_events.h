// Notifications of deleted and expired keys. A loop with subscribers for them watches all keys
// (kahuna/node/services/watches.h), so it sees each event once, also across a failover.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/redis/cluster/notices.h"
#include "kahuna/gateway/redis/commands/command.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

class Subscriptions;

// The key of the setting notify-keyspace-events, which the whole cluster shares.
std::string events_setting_key();
// Whether a subscription may receive notifications of keys.
bool may_match_events(std::string_view name, bool is_pattern);

class KeyEvents {
 public:
  KeyEvents(Cluster& cluster, Notices& notices, const Notices::Loops& loops,
            Subscriptions& subscribers);

  // Returns when the setting is read and the watch has begun. False: one has failed in that time.
  bool begin(Suspend s, Time until);
  bool is_watching() const { return is_watching_; }
  // False: the old setting stays, because the read has failed or no subscriber needs it.
  bool read_setting(Suspend s);

  size_t subscriptions = 0;  // for which may_match_events() holds

 private:
  void watch(Suspend s);
  void notify(std::string_view name, bool has_expired);

  Cluster& cluster_;
  Subscriptions& subscribers_;
  std::string setting_;
  Revision setting_revision_;
  size_t beginning_ = 0;
  bool is_running_ = false, is_watching_ = false;
  Notify changed_;
};

}  // namespace kahuna::gateway::redis
