#include "sim/frontends/redis/round.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/faults/spec.h"
#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {
namespace {

// Also by commands that the model lacks.
bool may_write(const Command& command) {
  return is_write(command) || !is_well_formed(command);
}

}  // namespace

Round::Texts Round::call(const std::string& text) {
  constexpr int kAttemptsMax = 4;
  std::vector<Command> commands;
  for (const std::string& each : split_list(text, ';')) commands.push_back(command_of(each));
  const bool writes = std::ranges::any_of(commands, may_write);
  for (int attempt = 0; attempt < kAttemptsMax && !has_ended_; ++attempt) {
    if (caller().pool.is_stopped()) break;
    last_call_ = caller().begin(kDatabaseRoundKey, setup_.arrival, writes);
    last_text_ = text;
    last_reply_ = caller().send(suspend(), commands, random(), database());
    if (caller().end(last_call_, last_reply_)) {
      Texts texts;
      for (const Value& item : flatten(last_reply_))
        texts.push_back(item.type == Value::Type::kBulk ? item.text : describe(item));
      return texts;
    }
    has_ended_ = has_unknown_write_ = writes && !last_call_.is_refused();
    // Only nodes that are down or cut off may know a cursor.
    require(!last_reply_.text.starts_with("READONLY"), "no followed key");
    require(!is_command_error(last_reply_) || last_reply_.text.starts_with("EXECABORT") ||
                last_reply_.text == "ERR invalid cursor",
            "no such error");
    sleep(Duration::millis(300));
  }
  has_ended_ = true;
  return {};
}

void Round::require(bool holds, std::string_view rule) {
  if (holds || std::exchange(has_ended_, true)) return;
  caller().transcript().wrong_replies.push_back(
      fmt::format("{:.100} in #{} answers {:.300}; expected: {:.300}", last_text_,
                  last_call_.operation, describe(last_reply_), rule));
}

void Round::expect(const std::string& text, const std::string& items) {
  const Texts reply = call(text);
  require(items.empty() || reply == command_of(items), items);
}

// It may still arrive later, unless it was refused.
void Round::expect_no_effect(const std::string& text) {
  if (has_ended_ || caller().pool.is_stopped()) return;
  last_call_ = caller().begin(kDatabaseRoundKey, setup_.arrival, /*writes=*/true);
  last_text_ = text;
  std::vector<Command> commands;
  for (const std::string& each : split_list(text, ';')) commands.push_back(command_of(each));
  last_reply_ = caller().send(suspend(), commands, random(), database());
  if (last_reply_.text.starts_with("READONLY")) last_reply_ = {.type = Value::Type::kNil};
  if (!caller().end(last_call_, last_reply_)) has_ended_ = has_unknown_write_ = true;
  const Value& last = last_reply_.items.empty() ? last_reply_ : last_reply_.items.back();
  require(last.type == Value::Type::kNil || describe(last) == "0", "no effect");
}

void Round::sleep(Duration time) const {
  suspend().sleep_until(suspend().fibers().clock().now() + time);
}

}  // namespace kahuna::sim::redis
