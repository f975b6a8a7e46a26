// Parses the arguments of commands on collections, with Redis' errors.
//
// In this folder an error reply travels as an Error whose text begins with Redis' code, so that
// ASSIGN_OR_RETURN passes it on. The command's row turns it into a Reply.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis::types {

inline constexpr int64_t kIntegerMax = std::numeric_limits<int64_t>::max();

std::unexpected<Error> refuse(Reply error);
// Puts "ERR " before the text.
std::unexpected<Error> refuse(std::string_view text);
std::unexpected<Error> refuse_syntax();
bool is_refusal(const Error& error);

Result<int64_t> parse_integer(std::string_view text);
// Any integer that can be negated.
Result<int64_t> parse_signed(std::string_view text);
Result<uint64_t> parse_at_least(int64_t min, std::string_view text, std::string_view error);
Result<uint64_t> parse_count(std::string_view text);
// False for the first keyword, true for the second.
Result<bool> parse_either(std::string_view text, std::string_view no, std::string_view yes);
Result<int64_t> parse_timeout_ms(std::string_view text);

// Infinities are scores, NaN is not. None: also a number that a double cannot hold.
std::optional<double> read_score(std::string_view text);
// The shortest text that reads back as the same number, laid out as Redis 7.2 does.
std::string score_text(double score);

// The ranks [first, first + count).
struct Ranks {
  uint64_t first = 0, count = 0;
};
// Both indexes are included. Negative ones count from the end.
Ranks ranks_between(int64_t start, int64_t stop, uint64_t size);

// "numkeys key... low|high [COUNT count]" of LMPOP and ZMPOP, after the timeout of their blocking
// forms.
struct MultiPop {
  Args keys;
  bool is_high = false;
  uint64_t count = 1;
};
Result<MultiPop> parse_multi_pop(Args args, std::string_view low, std::string_view high);

}  // namespace kahuna::gateway::redis::types
