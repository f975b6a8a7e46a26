#include "kahuna/gateway/redis/types/field_arguments.h"

#include <array>
#include <utility>

#include "kahuna/collections/field_deadlines.h"
#include "kahuna/gateway/redis/commands/expiry.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis::types {
namespace {

using FieldCondition = FieldCommand::Condition;

Result<int64_t> parse_deadline(std::string_view text, TimeUnit unit, std::string_view command,
                               int64_t now_ms) {
  ASSIGN_OR_RETURN(const int64_t count, parse_integer(text));
  if (count < 0) return refuse("invalid expire time, must be >= 0");
  const int64_t factor = unit == TimeUnit::kSeconds || unit == TimeUnit::kSecondOfEpoch ? 1000 : 1;
  const int64_t base = unit == TimeUnit::kSeconds || unit == TimeUnit::kMillis ? now_ms : 0;
  if (count > (collections::kFieldDeadlineMsMax - base) / factor)
    return refuse("invalid expire time in '" + lower_case(command) + "' command");
  return base + (count * factor);
}

TimeUnit unit_of_hexpire(std::string_view name) {
  if (is_keyword(name, "hexpire")) return TimeUnit::kSeconds;
  if (is_keyword(name, "hpexpire")) return TimeUnit::kMillis;
  return is_keyword(name, "hexpireat") ? TimeUnit::kSecondOfEpoch : TimeUnit::kMillisOfEpoch;
}

FieldCondition condition_on_deadline(std::string_view arg) {
  using enum FieldCommand::Condition;
  constexpr std::array<std::pair<std::string_view, FieldCondition>, 4> kNames{
      {{"nx", kIfAbsent}, {"xx", kIfPresent}, {"gt", kIfLater}, {"lt", kIfEarlier}}};
  for (const auto& [name, condition] : kNames)
    if (is_keyword(arg, name)) return condition;
  return kNone;
}

// The arguments behind FIELDS, which is args[at]. Returns the place of the last one.
Result<size_t> take_fields(Args args, size_t at, size_t width, std::string_view bad_count,
                           FieldCommand& command) {
  if (!command.fields.empty()) return refuse("FIELDS keyword specified multiple times");
  if (args.size() - at < 3)
    return refuse(is_keyword(args[0], "hgetex") || is_keyword(args[0], "hsetex")
                      ? "wrong number of arguments"
                      : "FIELDS requires at least numfields and one field argument");
  ASSIGN_OR_RETURN(const uint64_t count, parse_at_least(1, args[at + 1], bad_count));
  if (count > (args.size() - at - 2) / width) return refuse("wrong number of arguments");
  command.fields = args.subspan(at + 2, count * width);
  return at + 1 + command.fields.size();
}

std::unexpected<Error> refuse_argument(std::string_view arg) {
  return refuse("unknown argument: " + printable(arg));
}

// The option at args[at] of HGETEX or HSETEX. Returns the place of its last argument.
Result<size_t> take_option(Args args, size_t at, bool sets, int64_t now_ms, FieldCommand& command) {
  using enum FieldCommand::Expiry;
  if (is_keyword(args[at], "fields"))
    return take_fields(args, at, sets ? 2 : 1, "invalid number of fields", command);
  if (sets && (is_keyword(args[at], "fnx") || is_keyword(args[at], "fxx"))) {
    if (command.condition != FieldCondition::kNone)
      return refuse("Only one of FXX or FNX arguments can be specified");
    command.condition =
        is_keyword(args[at], "fnx") ? FieldCondition::kIfAbsent : FieldCondition::kIfPresent;
    return at;
  }
  const std::optional<TimeUnit> unit = unit_of(args[at]);
  if (!unit && !is_keyword(args[at], sets ? "keepttl" : "persist"))
    return refuse_argument(args[at]);
  if (command.expiry != kUnnamed)
    return refuse(std::string("Only one of EX, PX, EXAT, PXAT or ") +
                  (sets ? "KEEPTTL" : "PERSIST") + " arguments can be specified");
  command.expiry = sets ? kKeep : kPersist;
  if (!unit) return at;
  if (at + 1 == args.size()) return refuse("missing expire time");
  command.expiry = kAt;
  ASSIGN_OR_RETURN(command.deadline_ms, parse_deadline(args[at + 1], *unit, args[0], now_ms));
  return at + 1;
}

}  // namespace

Result<FieldCommand> parse_hexpire(Args args, int64_t now_ms) {
  FieldCommand command{.expiry = FieldCommand::Expiry::kAt};
  ASSIGN_OR_RETURN(command.deadline_ms,
                   parse_deadline(args[2], unit_of_hexpire(args[0]), args[0], now_ms));
  bool contradicts = false;
  for (size_t i = 3; i < args.size(); ++i) {
    if (is_keyword(args[i], "fields")) {
      ASSIGN_OR_RETURN(
          i, take_fields(args, i, 1, "Parameter `numFields` should be greater than 0", command));
      continue;
    }
    const FieldCondition condition = condition_on_deadline(args[i]);
    if (condition == FieldCondition::kNone) return refuse_argument(args[i]);
    const FieldCondition before = std::exchange(command.condition, condition);
    contradicts = contradicts || (before != FieldCondition::kNone && before != condition);
  }
  if (command.fields.empty()) return refuse("missing FIELDS argument");
  if (contradicts) return refuse("Multiple condition flags specified");
  return command;
}

Result<FieldCommand> parse_get_or_set(Args args, int64_t now_ms) {
  FieldCommand command;
  for (size_t i = 2; i < args.size(); ++i) {
    ASSIGN_OR_RETURN(i, take_option(args, i, is_keyword(args[0], "hsetex"), now_ms, command));
  }
  if (command.fields.empty()) return refuse("missing FIELDS argument");
  return command;
}

Result<Args> parse_fields(Args args) {
  if (!is_keyword(args[2], "fields"))
    return refuse("Mandatory argument FIELDS is missing or not at the right position");
  ASSIGN_OR_RETURN(const uint64_t count,
                   parse_at_least(1, args[3], "Number of fields must be a positive integer"));
  if (count != args.size() - 4)
    return refuse("The `numfields` parameter must match the number of arguments");
  return args.subspan(4);
}

}  // namespace kahuna::gateway::redis::types
