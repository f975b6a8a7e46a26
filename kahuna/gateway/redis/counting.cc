// Numbers under keys.
#include <limits>

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/values.h"
#include "kahuna/partition/kinds.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr partition::CommandKind kAdd = partition::kind_of(partition::RequestKind::Add);

struct Amount {
  int64_t number = 1;
  std::optional<Reply> refusal;
};

Amount amount_of(Words words) {
  const bool subtracts = is_word(words[0], "decr") || is_word(words[0], "decrby");
  Amount amount;
  if (words.size() > 2) {
    const std::optional<int64_t> number = read_integer(words[2]);
    if (!number) return {.refusal = not_an_integer()};
    amount.number = *number;
  }
  if (subtracts && amount.number == std::numeric_limits<int64_t>::min())
    return {.refusal = Reply::error("ERR decrement would overflow")};
  if (subtracts) amount.number = -amount.number;
  return amount;
}

bool ask_incr(Words words, partition::Command& command) {
  const std::optional<int64_t> amount = amount_added(words);
  if (amount) ask_addition(words[1], *amount, command);
  return amount.has_value();
}

std::optional<Reply> answer_incr(Words, node::Response& response) {
  const auto added = Body<counters::Added>::read(response.body);
  if (!added) return std::nullopt;
  return Reply::integer((*added)->value());
}

}  // namespace

const Plain kPlainIncr{ask_incr, answer_incr};

std::optional<int64_t> amount_added(Words words) {
  const Amount amount = amount_of(words);
  if (amount.refusal) return std::nullopt;
  return amount.number;
}

void ask_addition(std::string_view key, int64_t amount, partition::Command& command) {
  command.kind = kAdd;
  command.key = key;
  command.body = make_body([&](auto& builder) { return counters::CreateAdd(builder, amount); });
}

Result<Reply> incr(Words words, Work& work) {
  const Amount amount = amount_of(words);
  if (amount.refusal) return *amount.refusal;
  ASSIGN_OR_RETURN(const Text found, look_for_text(work, words[1]));
  if (found.refusal) return *found.refusal;
  const std::optional<int64_t> before = found.seen.exists ? read_integer(found.seen.value) : 0;
  if (!before) return not_an_integer();
  int64_t sum = 0;
  if (__builtin_add_overflow(*before, amount.number, &sum))
    return Reply::error("ERR increment or decrement would overflow");
  work.replace(words[1], std::to_string(sum));
  return Reply::integer(sum);
}

Result<Reply> incrbyfloat(Words words, Work& work) {
  Reply no_float = Reply::error("ERR value is not a valid float");
  ASSIGN_OR_RETURN(const Text found, look_for_text(work, words[1]));
  if (found.refusal) return *found.refusal;
  const std::optional<long double> amount = read_float(words[2]);
  const std::optional<long double> before = found.seen.exists ? read_float(found.seen.value) : 0;
  if (!amount || !before) return no_float;
  const std::string sum = float_text(*before + *amount);
  if (!read_float(sum)) return Reply::error("ERR increment would produce NaN or Infinity");
  work.replace(words[1], sum);
  return Reply::bulk(sum);
}

}  // namespace kahuna::gateway::redis
