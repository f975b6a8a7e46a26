// One loop's copy of the setting notify-keyspace-events, which the whole cluster shares.
//
//   EVS1 a write leaves out its events only while the loop has a lease on the setting. So no write
//        waits for the setting, and an idle loop does not read it;
//   EVS2 write() returns when each member has the new setting, or its leases have ended.
#pragma once

#include <string>

#include "kahuna/gateway/redis/cluster/notices.h"

namespace kahuna::gateway::redis {

class EventSetting {
 public:
  EventSetting(Cluster& cluster, Notices& notices, const Notices::Loops& all_loops);

  // Whether a write that begins now must carry its events. Renews the lease in the background.
  bool needs_events() {
    return cluster_.host.clock->now() < renews_at_ ? is_for_commands_ : needs_events_at_renewal();
  }
  // Whether subscribers get the events of that class.
  bool sends(char flag) const;
  const std::string& text() const { return text_; }

  Result<> read(Suspend s);
  Result<> write(Suspend s, const std::string& text);

 private:
  bool needs_events_at_renewal();
  void take(Revision revision, std::string_view text);

  Cluster& cluster_;
  Notices& notices_;
  std::string text_;
  Revision revision_;
  bool is_for_commands_ = false;  // it has a class beside expiries and evictions
  bool is_renewing_ = false;
  Time renews_at_, lease_end_;
};

}  // namespace kahuna::gateway::redis
