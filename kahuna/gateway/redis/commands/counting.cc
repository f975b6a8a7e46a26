// Commands on numeric values.
#include <cmath>
#include <limits>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr partition::CommandKind kAdd = partition::kind_of(partition::RequestKind::Add);

struct Amount {
  int64_t number = 1;
  std::optional<Reply> refusal;
};

Amount amount_of(Args args) {
  const bool subtracts = is_keyword(args[0], "decr") || is_keyword(args[0], "decrby");
  Amount amount;
  if (args.size() > 2) {
    const std::optional<int64_t> number = read_integer(args[2]);
    if (!number) return {.refusal = not_an_integer()};
    amount.number = *number;
  }
  if (subtracts && amount.number == std::numeric_limits<int64_t>::min())
    return {.refusal = Reply::error("ERR decrement would overflow")};
  if (subtracts) amount.number = -amount.number;
  return amount;
}

bool encode_incr(Args args, partition::Command& command) {
  const std::optional<int64_t> amount = amount_added(args);
  if (amount) encode_addition(args[1], *amount, command);
  return amount.has_value();
}

std::optional<Reply> decode_incr(Args, node::Response& response) {
  const auto added = Body<counters::Added>::read(response.body);
  if (!added) return std::nullopt;
  return Reply::integer((*added)->value());
}

}  // namespace

const FastPath kFastIncr{encode_incr, decode_incr};

std::optional<int64_t> amount_added(Args args) {
  const Amount amount = amount_of(args);
  if (amount.refusal) return std::nullopt;
  return amount.number;
}

void encode_addition(std::string_view key, int64_t amount, partition::Command& command) {
  command.kind = kAdd;
  command.key = key;
  command.body = make_body(
      [&](auto& builder) { return counters::CreateAdd(builder, amount, /*flushable=*/true); });
}

Result<Reply> incr(Args args, Database& db) {
  const Amount amount = amount_of(args);
  if (amount.refusal) return *amount.refusal;
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  const std::optional<int64_t> before = found.seen.exists ? read_integer(found.seen.value) : 0;
  if (!before) return not_an_integer();
  int64_t sum = 0;
  if (__builtin_add_overflow(*before, amount.number, &sum))
    return Reply::error("ERR increment or decrement would overflow");
  db.replace(args[1], std::to_string(sum));
  return Reply::integer(sum);
}

Result<Reply> incrbyfloat(Args args, Database& db) {
  Reply no_float = Reply::error("ERR value is not a valid float");
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  const std::optional<long double> amount = read_float(args[2]);
  const std::optional<long double> before = found.seen.exists ? read_float(found.seen.value) : 0;
  if (!amount || !before) return no_float;
  if (!std::isfinite(*before + *amount))
    return Reply::error("ERR increment would produce NaN or Infinity");
  const std::string sum = float_text(*before + *amount);
  db.replace(args[1], sum);
  return Reply::bulk(sum);
}

}  // namespace kahuna::gateway::redis
