// Commands on parts of strings: ranges of bytes, and bits.
#include <algorithm>
#include <bit>
#include <utility>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/probe.h"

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

// The simulator reads the keys of these commands only through Redis, so they may get pages early.
Result<OpenText> open_to_write(Database& db, std::string_view key) {
  constexpr size_t kTinyPageBytes = 8, kTinyBytesMax = 64;
  ASSIGN_OR_RETURN(OpenText found, open_text(db, key));
  if (found.exists && found.text.size() <= kTinyBytesMax && FAULT_POINT(short_string_lies_in_pages))
    found.text.use_pages(kTinyPageBytes);
  return found;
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

// Calls visit(bytes, their bits to look at, the offset of their first bit) until it returns false.
template <class Visit>
Result<> visit_bits(Database& db, collections::StoredString& text, Interval bits, Visit visit) {
  constexpr int64_t kBitsAtOnce = int64_t{1} << 22;
  while (bits.begin < bits.end) {
    const int64_t first = bits.begin / 8 * 8, count = std::min(bits.end - first, kBitsAtOnce);
    RETURN_IF_ERROR(db.spend(Duration::nanos(count / 8)));
    ASSIGN_OR_RETURN(const std::string bytes, text.read(first / 8, (count + 7) / 8));
    if (!visit(bytes, Interval{bits.begin - first, count}, first)) break;
    bits.begin = first + count;
  }
  return {};
}

}  // namespace

Result<Reply> getrange(Args args, Database& db) {
  const std::optional<int64_t> first = read_integer(args[2]);
  const std::optional<int64_t> last = read_integer(args[3]);
  if (!first || !last) return not_an_integer();
  ASSIGN_OR_RETURN(OpenText found, open_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  if (is_reversed(args[2], args[3])) return Reply::bulk("");
  const auto [begin, end] = interval_of(*first, *last, std::ssize(found.text));
  ASSIGN_OR_RETURN(std::string part, found.text.read(begin, end - begin));
  return Reply::bulk(std::move(part));
}

Result<Reply> setrange(Args args, Database& db) {
  const std::optional<int64_t> offset = read_integer(args[2]);
  if (!offset) return not_an_integer();
  if (*offset < 0) return Reply::error("ERR offset is out of range");
  ASSIGN_OR_RETURN(OpenText found, open_to_write(db, args[1]));
  if (found.refusal) return *found.refusal;
  if (args[3].empty()) return Reply::integer(std::ssize(found.text));
  const size_t end = static_cast<size_t>(*offset) + args[3].size();
  if (end > kArgBytesMax) return string_too_long();
  RETURN_IF_ERROR(found.text.write(*offset, args[3]));
  return store_text(db, args[1], found.text, Reply::integer(std::ssize(found.text)));
}

Result<Reply> getbit(Args args, Database& db) {
  const std::optional<size_t> offset = read_bit_offset(args[2]);
  if (!offset) return bad_bit_offset();
  ASSIGN_OR_RETURN(OpenText found, open_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  ASSIGN_OR_RETURN(const std::string byte, found.text.read(*offset / 8, 1));
  return Reply::integer(bit_at(byte, *offset % 8));
}

Result<Reply> setbit(Args args, Database& db) {
  const std::optional<size_t> offset = read_bit_offset(args[2]);
  if (!offset) return bad_bit_offset();
  if (args[3] != "0" && args[3] != "1")
    return Reply::error("ERR bit is not an integer or out of range");
  ASSIGN_OR_RETURN(OpenText found, open_to_write(db, args[1]));
  if (found.refusal) return *found.refusal;
  if (*offset / 8 >= kArgBytesMax) return string_too_long();
  ASSIGN_OR_RETURN(std::string byte, found.text.read(*offset / 8, 1));
  byte.resize(1);
  const int before = bit_at(byte, *offset % 8);
  if (before != args[3][0] - '0') byte[0] = static_cast<char>(byte[0] ^ (0x80 >> (*offset % 8)));
  RETURN_IF_ERROR(found.text.write(*offset / 8, byte));
  return store_text(db, args[1], found.text, Reply::integer(before));
}

Result<Reply> bitcount(Args args, Database& db) {
  if (args.size() == 3) return syntax_error();
  ASSIGN_OR_RETURN(OpenText found, open_text(db, args[1]));
  Interval bits;
  if (auto refusal = read_bits(args.subspan(2), std::ssize(found.text), bits)) return *refusal;
  if (found.refusal) return *found.refusal;
  if (args.size() > 3 && is_reversed(args[2], args[3])) return Reply::integer(0);
  int64_t count = 0;
  const auto add = [&](std::string_view value, Interval some, int64_t) {
    for (int64_t at = some.begin; at < some.end;) {
      const bool is_whole = at % 8 == 0 && at + 8 <= some.end;
      count += is_whole ? std::popcount(static_cast<uint8_t>(value[at / 8])) : bit_at(value, at);
      at += is_whole ? 8 : 1;
    }
    return true;
  };
  RETURN_IF_ERROR(visit_bits(db, found.text, bits, add));
  return Reply::integer(count);
}

Result<Reply> bitpos(Args args, Database& db) {
  const std::optional<int64_t> bit = read_integer(args[2]);
  if (!bit) return not_an_integer();
  if (*bit != 0 && *bit != 1) return Reply::error("ERR The bit argument must be 1 or 0.");
  ASSIGN_OR_RETURN(OpenText found, open_text(db, args[1]));
  Interval bits;
  if (auto refusal = read_bits(args.subspan(3), std::ssize(found.text), bits)) return *refusal;
  if (found.refusal) return *found.refusal;
  if (!found.exists) return Reply::integer(-*bit);
  const char without = *bit == 0 ? '\xff' : '\0';
  std::optional<int64_t> position;
  const auto search = [&](std::string_view value, Interval some, int64_t first) {
    for (int64_t at = some.begin; at < some.end && !position;
         at = value[at / 8] == without ? (at | 7) + 1 : at + 1)
      if (bit_at(value, at) == *bit) position = first + at;
    return !position;
  };
  RETURN_IF_ERROR(visit_bits(db, found.text, bits, search));
  if (position) return Reply::integer(*position);
  // Without an end, zeros follow the string.
  return Reply::integer(*bit == 0 && args.size() < 5 && bits.begin < bits.end ? bits.end : -1);
}

}  // namespace kahuna::gateway::redis
