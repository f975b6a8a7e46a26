#include "kahuna/gateway/redis/values.h"

#include "kahuna/gateway/redis/limits.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kLengthBytes = 4;

void add(std::string& out, std::string_view text) {
  for (size_t i = 0; i < kLengthBytes; ++i) out += static_cast<char>(text.size() >> (8 * i) & 0xff);
  out += text;
}

std::optional<std::string_view> take(std::string_view& bytes) {
  if (bytes.size() < kLengthBytes) return std::nullopt;
  size_t size = 0;
  for (size_t i = 0; i < kLengthBytes; ++i)
    size |= size_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
  bytes.remove_prefix(kLengthBytes);
  if (bytes.size() < size) return std::nullopt;
  const std::string_view text = bytes.substr(0, size);
  bytes.remove_prefix(size);
  return text;
}

}  // namespace

Reply wrong_type() {
  return Reply::error("WRONGTYPE Operation against a key holding the wrong kind of value");
}

Result<Text> lookup_text(Database& db, std::string_view key) {
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(key));
  Text text{.seen = std::move(seen), .refusal = {}};
  if (is_hash(text.seen.value)) text.refusal = wrong_type();
  return text;
}

std::optional<Reply> refuse_text(std::string_view value) {
  if (is_hash(value))
    return Reply::error("ERR a value may not begin with the bytes that mark a hash");
  if (value.size() <= kArgBytesMax) return std::nullopt;
  return Reply::error("ERR value is too long: " + std::to_string(value.size()) +
                      " bytes, at most " + std::to_string(kArgBytesMax));
}

std::optional<Fields> read_hash(std::string_view value) {
  if (!is_hash(value)) return std::nullopt;
  value.remove_prefix(kHashBegin.size());
  Fields fields;
  while (!value.empty()) {
    const auto field = take(value);
    const auto text = field ? take(value) : std::nullopt;
    if (!text) return std::nullopt;
    fields.emplace_back(*field, *text);
  }
  return fields;
}

std::string write_hash(const Fields& fields) {
  std::string out(kHashBegin);
  for (const auto& [field, value] : fields) {
    add(out, field);
    add(out, value);
  }
  return out;
}

}  // namespace kahuna::gateway::redis
