// Commands on parts of strings: ranges of bytes, and bits.
#include <algorithm>
#include <bit>
#include <utility>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis {
namespace {

// [begin, end) for Redis' inclusive indexes, of which negative ones count from the end.
struct Interval {
  int64_t begin = 0, end = 0;
};
Interval interval_of(int64_t first, int64_t last, int64_t size) {
  const auto index = [size](int64_t at) { return std::max<int64_t>(at < 0 ? size + at : at, 0); };
  const int64_t end = std::min(index(last), size - 1) + 1;
  return {std::min(index(first), end), end};
}

Reply store_text(Database& db, std::string_view key, std::string_view value, int64_t answer) {
  if (auto refusal = refuse_text(value)) return *std::move(refusal);
  db.replace(key, value);
  return Reply::integer(answer);
}

std::optional<size_t> read_bit_offset(std::string_view arg) {
  const std::optional<int64_t> offset = read_integer(arg);
  if (!offset || *offset < 0 || *offset > UINT32_MAX) return std::nullopt;
  return *offset;
}
Reply bad_bit_offset() {
  return Reply::error("ERR bit offset is not an integer or out of range");
}

int bit_at(std::string_view value, size_t offset) {
  if (offset / 8 >= value.size()) return 0;
  return (static_cast<uint8_t>(value[offset / 8]) >> (7 - (offset % 8))) & 1;
}

// Reads `start [end [BYTE|BIT]]` as an interval of bits.
std::optional<Reply> read_bits(Args range, int64_t bytes, Interval& bits) {
  if (range.size() > 3) return syntax_error();
  const std::optional<int64_t> first = range.empty() ? 0 : read_integer(range[0]);
  const std::optional<int64_t> last = range.size() < 2 ? -1 : read_integer(range[1]);
  if (!first || !last) return not_an_integer();
  const bool counts_bits = range.size() == 3 && is_keyword(range[2], "bit");
  if (range.size() == 3 && !counts_bits && !is_keyword(range[2], "byte")) return syntax_error();
  const int64_t unit = counts_bits ? 1 : 8;
  const Interval units = interval_of(*first, *last, bytes * 8 / unit);
  bits = {units.begin * unit, units.end * unit};
  return std::nullopt;
}

// Both are negative and in the wrong order.
bool is_reversed(std::string_view first, std::string_view last) {
  const int64_t start = read_integer(first).value_or(0);
  return start < 0 && read_integer(last).value_or(0) < start;
}

Duration work_of_bits(Interval bits) {
  return Duration::nanos(std::max<int64_t>(bits.end - bits.begin, 0) / 8);
}

}  // namespace

Result<Reply> getrange(Args args, Database& db) {
  const std::optional<int64_t> first = read_integer(args[2]);
  const std::optional<int64_t> last = read_integer(args[3]);
  if (!first || !last) return not_an_integer();
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  if (is_reversed(args[2], args[3])) return Reply::bulk("");
  const auto [begin, end] = interval_of(*first, *last, std::ssize(found.seen.value));
  return Reply::bulk(found.seen.value.substr(begin, end - begin));
}

Result<Reply> setrange(Args args, Database& db) {
  const std::optional<int64_t> offset = read_integer(args[2]);
  if (!offset) return not_an_integer();
  if (*offset < 0) return Reply::error("ERR offset is out of range");
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  std::string& value = found.seen.value;
  if (args[3].empty()) return Reply::integer(std::ssize(value));
  const size_t end = static_cast<size_t>(*offset) + args[3].size();
  if (end > kArgBytesMax) return string_too_long();
  value.resize(std::max(value.size(), end));
  value.replace(*offset, args[3].size(), args[3]);
  return store_text(db, args[1], value, std::ssize(value));
}

Result<Reply> getbit(Args args, Database& db) {
  const std::optional<size_t> offset = read_bit_offset(args[2]);
  if (!offset) return bad_bit_offset();
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  return found.refusal ? *found.refusal : Reply::integer(bit_at(found.seen.value, *offset));
}

Result<Reply> setbit(Args args, Database& db) {
  const std::optional<size_t> offset = read_bit_offset(args[2]);
  if (!offset) return bad_bit_offset();
  if (args[3] != "0" && args[3] != "1")
    return Reply::error("ERR bit is not an integer or out of range");
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  if (*offset / 8 >= kArgBytesMax) return string_too_long();
  std::string& value = found.seen.value;
  const int before = bit_at(value, *offset);
  value.resize(std::max(value.size(), (*offset / 8) + 1));
  char& byte = value[*offset / 8];
  if (before != args[3][0] - '0') byte = static_cast<char>(byte ^ (0x80 >> (*offset % 8)));
  return store_text(db, args[1], value, before);
}

Result<Reply> bitcount(Args args, Database& db) {
  if (args.size() == 3) return syntax_error();
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  const std::string& value = found.seen.value;
  Interval bits;
  if (auto refusal = read_bits(args.subspan(2), std::ssize(value), bits)) return *refusal;
  if (found.refusal) return *found.refusal;
  if (args.size() > 3 && is_reversed(args[2], args[3])) return Reply::integer(0);
  RETURN_IF_ERROR(db.spend(work_of_bits(bits)));
  int64_t count = 0;
  for (int64_t at = bits.begin; at < bits.end;) {
    const bool is_whole = at % 8 == 0 && at + 8 <= bits.end;
    count += is_whole ? std::popcount(static_cast<uint8_t>(value[at / 8])) : bit_at(value, at);
    at += is_whole ? 8 : 1;
  }
  return Reply::integer(count);
}

Result<Reply> bitpos(Args args, Database& db) {
  const std::optional<int64_t> bit = read_integer(args[2]);
  if (!bit) return not_an_integer();
  if (*bit != 0 && *bit != 1) return Reply::error("ERR The bit argument must be 1 or 0.");
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  const std::string& value = found.seen.value;
  Interval bits;
  if (auto refusal = read_bits(args.subspan(3), std::ssize(value), bits)) return *refusal;
  if (found.refusal) return *found.refusal;
  if (!found.seen.exists) return Reply::integer(-*bit);
  RETURN_IF_ERROR(db.spend(work_of_bits(bits)));
  const char without = *bit == 0 ? '\xff' : '\0';
  for (int64_t at = bits.begin; at < bits.end;
       at = value[at / 8] == without ? (at | 7) + 1 : at + 1)
    if (bit_at(value, at) == *bit) return Reply::integer(at);
  // Without an end, zeros follow the string.
  return Reply::integer(*bit == 0 && args.size() < 5 && bits.begin < bits.end ? bits.end : -1);
}

Result<Reply> bitop(Args args, Database& db) {
  const std::string verb = lower_case(args[1]);
  if (verb != "and" && verb != "or" && verb != "xor" && verb != "not") return syntax_error();
  if (verb == "not" && args.size() != 4)
    return Reply::error("ERR BITOP NOT must be called with a single source key.");
  std::string result;
  for (size_t i = 3; i < args.size(); ++i) {
    ASSIGN_OR_RETURN(Text found, lookup_text(db, args[i]));
    if (found.refusal) return *found.refusal;
    std::string& value = found.seen.value;
    RETURN_IF_ERROR(db.reserve(std::max(result.size(), value.size())));
    result.resize(std::max(result.size(), value.size()), verb == "not" ? '\xff' : '\0');
    value.resize(result.size());
    if (verb == "and" && i > 3)
      std::ranges::transform(result, value, result.begin(), std::bit_and<char>());
    else if (verb == "or")
      std::ranges::transform(result, value, result.begin(), std::bit_or<char>());
    else
      std::ranges::transform(result, value, result.begin(), std::bit_xor<char>());
  }
  if (auto refusal = refuse_text(result)) return *std::move(refusal);
  result.empty() ? db.remove(args[2]) : db.put(args[2], result, std::nullopt);
  return Reply::integer(std::ssize(result));
}

}  // namespace kahuna::gateway::redis
