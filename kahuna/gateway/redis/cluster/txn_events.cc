#include "kahuna/gateway/redis/cluster/txn_events.h"

#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::gateway::redis {

void TxnEvents::add_change(std::string_view key, KeyChange change) {
  add(key, events_of(*command_, args_, partition::split_database(key).key, change));
}

void TxnEvents::add(std::string_view key, std::string_view events) {
  std::string& its = events_[std::string(key)];
  if (its.size() <= kKeyEventsMax) its += events;
}

void TxnEvents::pass_to(txn::Attempt& attempt, Pacer pacer) {
  constexpr Duration kKeyWork = Duration::nanos(500);
  for (auto& [key, events] : events_) {
    pacer.spend(kKeyWork);
    // Code 0 sends nothing. Without any code, the write would count as one of a native client.
    if (events.empty()) events.push_back(0);
    if (attempt.writes(key)) attempt.set_events(key, std::move(events));
  }
}

}  // namespace kahuna::gateway::redis
