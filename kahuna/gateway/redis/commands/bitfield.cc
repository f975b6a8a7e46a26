// BITFIELD and BITFIELD_RO: integers of 1 to 64 bits at any place of a string.
#include <algorithm>
#include <vector>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis {
namespace {

__extension__ using Wide = __int128;  // holds the sum of any field and any increment

enum class Overflow : uint8_t { kWrap, kSaturate, kFail };
enum class FieldVerb : uint8_t { kGet, kSet, kIncrement };

struct FieldOperation {
  FieldVerb verb = FieldVerb::kGet;
  Overflow overflow = Overflow::kWrap;
  bool is_signed = false;
  int64_t bits = 0, offset = 0, operand = 0;

  Wide min() const { return is_signed ? -(Wide{1} << (bits - 1)) : 0; }
  Wide max() const { return min() + (Wide{1} << bits) - 1; }
  Wide wrapped(Wide number) const { return ((number - min()) & (max() - min())) + min(); }

  Wide read(std::string_view text) const {
    Wide number = 0;
    for (int64_t at = offset; at < offset + bits; ++at) {
      const int byte = at / 8 < std::ssize(text) ? static_cast<uint8_t>(text[at / 8]) : 0;
      number = (number << 1) | ((byte >> (7 - (at % 8))) & 1);
    }
    return wrapped(number);
  }
  void write(std::string& text, Wide number) const {
    for (int64_t at = offset + bits - 1; at >= offset; --at, number >>= 1) {
      const int mask = 0x80 >> (at % 8);
      text[at / 8] = static_cast<char>((text[at / 8] & ~mask) | ((number & 1) != 0 ? mask : 0));
    }
  }
};

// `arguments` are the type, the offset and, except for GET, the operand.
std::optional<Reply> read_field(Args arguments, FieldOperation& operation) {
  const std::string_view type = arguments[0];
  operation.is_signed = type.starts_with('i') || type.starts_with('I');
  const bool is_typed = operation.is_signed || type.starts_with('u') || type.starts_with('U');
  operation.bits = is_typed ? read_integer(type.substr(1)).value_or(0) : 0;
  if (operation.bits < 1 || operation.bits > (operation.is_signed ? 64 : 63))
    return Reply::error(
        "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
        "i64 is.");
  const bool counts_fields = arguments[1].starts_with('#');
  const Wide offset = Wide{read_integer(arguments[1].substr(counts_fields ? 1 : 0)).value_or(-1)} *
                      (counts_fields ? operation.bits : 1);
  if (offset < 0 || offset > UINT32_MAX)
    return Reply::error("ERR bit offset is not an integer or out of range");
  operation.offset = static_cast<int64_t>(offset);
  const std::optional<int64_t> operand = arguments.size() > 2 ? read_integer(arguments[2]) : 0;
  if (!operand) return not_an_integer();
  operation.operand = *operand;
  return std::nullopt;
}

std::optional<Reply> read_operations(Args rest, std::vector<FieldOperation>& operations) {
  Overflow overflow = Overflow::kWrap;
  while (!rest.empty()) {
    const std::string verb = lower_case(rest[0]);
    if (verb == "overflow" && rest.size() >= 2) {
      const std::string name = lower_case(rest[1]);
      if (name != "wrap" && name != "sat" && name != "fail")
        return Reply::error("ERR Invalid OVERFLOW type specified");
      overflow = name == "sat" ? Overflow::kSaturate : Overflow::kWrap;
      if (name == "fail") overflow = Overflow::kFail;
      rest = rest.subspan(2);
      continue;
    }
    const size_t arguments = verb == "get" ? 2 : 3;
    if ((verb != "get" && verb != "set" && verb != "incrby") || rest.size() <= arguments)
      return syntax_error();
    FieldOperation& operation = operations.emplace_back(FieldOperation{.overflow = overflow});
    if (verb != "get") operation.verb = verb == "set" ? FieldVerb::kSet : FieldVerb::kIncrement;
    if (auto refusal = read_field(rest.subspan(1, arguments), operation)) return refusal;
    rest = rest.subspan(1 + arguments);
  }
  return std::nullopt;
}

Reply apply_to_field(const FieldOperation& operation, std::string& text) {
  const Wide before = operation.read(text);
  if (operation.verb == FieldVerb::kGet) return Reply::integer(static_cast<int64_t>(before));
  const bool sets = operation.verb == FieldVerb::kSet;
  Wide after = sets ? operation.operand : before + operation.operand;
  // Redis reads a negative number for an unsigned field as a large one.
  if (sets && !operation.is_signed) after = static_cast<uint64_t>(operation.operand);
  if (operation.overflow == Overflow::kFail && after != operation.wrapped(after))
    return Reply::nil();
  after = operation.overflow == Overflow::kSaturate
              ? std::clamp(after, operation.min(), operation.max())
              : operation.wrapped(after);
  operation.write(text, after);
  return Reply::integer(static_cast<int64_t>(sets ? before : after));
}

}  // namespace

Result<Reply> bitfield(Args args, Database& db) {
  std::vector<FieldOperation> operations;
  if (auto refusal = read_operations(args.subspan(2), operations)) return *std::move(refusal);
  size_t written_end = 0;
  for (const FieldOperation& each : operations)
    if (each.verb != FieldVerb::kGet)
      written_end = std::max<size_t>(written_end, (each.offset + each.bits + 7) / 8);
  if (written_end > 0 && is_keyword(args[0], "bitfield_ro"))
    return Reply::error("ERR BITFIELD_RO only supports the GET subcommand");
  ASSIGN_OR_RETURN(OpenText found, open_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  if (written_end > kArgBytesMax) return string_too_long();
  if (written_end > found.text.size()) RETURN_IF_ERROR(found.text.write(written_end, {}));
  Reply reply = Reply::list({});
  for (FieldOperation each : operations) {
    const int64_t first = each.offset / 8;
    each.offset %= 8;
    ASSIGN_OR_RETURN(std::string bytes, found.text.read(first, (each.offset + each.bits + 7) / 8));
    reply.items.push_back(apply_to_field(each, bytes));
    if (each.verb != FieldVerb::kGet) RETURN_IF_ERROR(found.text.write(first, bytes));
  }
  if (written_end == 0) return reply;
  return store_text(db, args[1], found.text, std::move(reply));
}

}  // namespace kahuna::gateway::redis
