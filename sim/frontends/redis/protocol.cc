#include "sim/frontends/redis/protocol.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "sim/faults/spec.h"

namespace kahuna::sim::redis {
namespace {

// The long_word() at the start of the text; empty: there is none.
std::string_view leading_word(std::string_view text) {
  constexpr size_t kWordBytesMax = 15;
  text = text.substr(0, kWordBytesMax);
  const size_t first = text.find('*');
  if (first == std::string_view::npos) return {};
  const size_t second = text.find_first_not_of("0123456789", first + 1);
  if (second == std::string_view::npos || second == first + 1 || text[second] != '*') return {};
  return text.substr(0, second + 1);
}

std::string lengthen(std::string_view word) {
  size_t size = 0;
  std::from_chars(word.begin() + word.find('*') + 1, word.end(), size);
  std::string text;
  while (text.size() < size) text += word;
  text.resize(size);
  return text;
}

std::string shorten(std::string_view text) {
  const std::string_view word = leading_word(text);
  if (word.empty()) return std::string(text);
  return lengthen(word) == text ? std::string(word) : "damaged " + std::string(text);
}

}  // namespace

std::string long_word(std::string_view name, size_t bytes) {
  return fmt::format("{}*{}*", name, bytes);
}

std::string full_text(const std::string& word) {
  return leading_word(word).empty() ? word : lengthen(word);
}

const Value& item_of(const Value& list, size_t place) {
  return place < list.items.size() ? list.items[place] : kMissingReply;
}

std::vector<Value> flatten(const Value& value) {
  if (value.type != Value::Type::kList) return {value};
  std::vector<Value> values;
  for (const Value& item : value.items)
    for (Value& each : flatten(item)) values.push_back(std::move(each));
  return values;
}

std::string call_name(std::string_view command) {
  std::string name = "redis.";
  for (const char letter : command)
    name += std::isgraph(uint8_t(letter)) ? char(std::tolower(letter)) : '?';
  return name;
}

Command command_of(std::string_view text) {
  return split_list(text, ' ');
}

std::string encode(const Command& command) {
  std::string bytes = fmt::format("*{}\r\n", command.size());
  for (const std::string& word : command) {
    const std::string argument = full_text(word);
    bytes += fmt::format("${}\r\n{}\r\n", argument.size(), argument);
  }
  return bytes;
}

std::optional<Value> decode(std::string_view& bytes, bool is_resp3) {
  const size_t end = bytes.find("\r\n");
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view line = bytes.substr(0, end);
  bytes.remove_prefix(end + 2);
  const auto malformed = [&] { return Value{Value::Type::kMalformed, std::string(line)}; };
  if (line.starts_with('+')) return Value::status(std::string(line.substr(1)));
  if (line.starts_with('-')) return Value::error(std::string(line.substr(1)));
  if (line == "_" || line == "$-1" || line == "*-1")
    return (line == "_") == is_resp3 ? Value::nil() : malformed();
  if (!is_resp3 && line.find_first_of(",#=%~>") == 0) return malformed();
  if (line.starts_with(',')) return Value::bulk(std::string(line.substr(1)));
  if (line == "#t" || line == "#f") return Value::integer(line == "#t");
  int64_t number = 0;
  if (line.size() < 2 || std::from_chars(&line[1], line.end(), number).ptr != line.end())
    return malformed();
  if (line[0] == ':') return Value::integer(number);
  if (number < 0) return malformed();
  const auto size = static_cast<size_t>(number);
  if (line[0] == '$' || line[0] == '=') {
    if (bytes.size() < size + 2) return std::nullopt;
    const size_t format = line[0] == '=' ? std::min<size_t>(size, 4) : 0;  // "txt:"
    Value value = Value::bulk(shorten(bytes.substr(format, size - format)));
    bytes.remove_prefix(size + 2);
    return value;
  }
  if (line.find_first_of("*%~>") != 0) return malformed();
  Value list = Value::list({}, line[0] == '>' ? Value::Form::kPush : Value::Form::kPlain);
  for (size_t left = line[0] == '%' ? 2 * size : size; left > 0; --left) {
    std::optional<Value> item = decode(bytes, is_resp3);
    if (!item) return std::nullopt;
    list.items.push_back(*std::move(item));
  }
  return list;
}

std::string describe(const Command& command) {
  std::string text;
  for (const std::string& argument : command) {
    const bool needs_quotes = argument.empty() || argument.contains(' ');
    text += (text.empty() ? "" : " ") + (needs_quotes ? '"' + argument + '"' : argument);
  }
  std::ranges::replace(text, '\n', ' ');
  return text;
}

std::string describe(const Value& value) {
  switch (value.type) {
    case Value::Type::kNoReply: return "no reply";
    case Value::Type::kStatus: return value.text;
    case Value::Type::kError: return "-" + value.text;
    case Value::Type::kInteger:
      return value.slack == 0 ? std::to_string(value.number)
                              : fmt::format("{}..{}", value.number, value.number + value.slack);
    case Value::Type::kBulk: return '"' + value.text + '"';
    case Value::Type::kNil: return "nil";
    case Value::Type::kMalformed: return "malformed: " + value.text;
    case Value::Type::kList: break;
  }
  std::string items;
  for (const Value& item : value.items) items += (items.empty() ? "" : ", ") + describe(item);
  return "[" + items + "]";
}

}  // namespace kahuna::sim::redis
