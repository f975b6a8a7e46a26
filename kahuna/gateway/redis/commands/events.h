// The events of keyspace notifications. A write carries those of its key, one byte each
// (schemas/keys.fbs), and pubsub/key_events.h delivers them.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis {

// Of one key in one commit. More than these disconnect the subscribers.
inline constexpr size_t kKeyEventsMax = size_t{256} << 10;

struct EventType {
  std::string_view name;
  char flag = 0;         // its class in notify-keyspace-events
  bool shrinks = false;  // it also precedes the `del` of a collection that it has emptied
};
// An unknown code has no flag.
const EventType& event_type(char code);
// Empty: there is no such event.
std::string event_code(std::string_view name);

enum class KeyChange : uint8_t { kValue, kValueAndExpiry, kExpiry, kNoExpiry, kRemoval };
// The events for a change that the command has made. `key` lacks the prefix of its database.
std::string events_of(const Command& command, Args args, std::string_view key, KeyChange change);
// Adds them to the request of a FastPath, which stands for so many commands.
void add_events(partition::Command& request, size_t commands = 1);

}  // namespace kahuna::gateway::redis
