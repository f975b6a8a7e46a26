// Collects the events (commands/events.h) of one transaction attempt, by key.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/commands/events.h"
#include "kahuna/txn/attempt.h"
#include "runtime/pacer.h"

namespace kahuna::gateway::redis {

// Keys have the prefixes of their databases.
class TxnEvents {
 public:
  // The later changes are this command's. Its arguments stay valid while it makes them.
  void begin(const Command& command, Args args, bool is_wanted) {
    command_ = is_wanted ? &command : nullptr;
    args_ = args;
  }
  void on_change(std::string_view key, KeyChange change) {
    if (command_) add_change(key, change);
  }
  void on_event(std::string_view key, std::string_view name) {
    if (command_) add(key, event_code(name));
  }
  // Whichever command has noticed them.
  void on_expired_fields(std::string_view key, bool is_emptied) {
    add(key, event_code("hexpired"));
    if (is_emptied) add(key, event_code("del"));
  }
  bool is_empty() const { return events_.empty(); }
  // Follows the attempt's writes.
  void pass_to(txn::Attempt& attempt, Pacer pacer);

 private:
  void add_change(std::string_view key, KeyChange change);
  void add(std::string_view key, std::string_view events);

  const Command* command_ = nullptr;  // null: notifications are off
  Args args_;
  std::map<std::string, std::string> events_;
};

}  // namespace kahuna::gateway::redis
