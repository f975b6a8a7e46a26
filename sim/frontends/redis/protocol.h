// Commands and replies of Redis as values, and their bytes in RESP2 and RESP3.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::sim::redis {

using Command = std::vector<std::string>;  // the name in upper case, and the arguments

struct Value {
  // kNoReply: the command was sent, or may have been. A map is the list of its fields and values.
  // A set or a push is a list, a double or a verbatim string is a bulk, and a boolean is an integer.
  enum class Type : uint8_t { kNoReply, kStatus, kError, kInteger, kBulk, kNil, kList, kMalformed };
  Type type = Type::kNoReply;
  std::string text;
  int64_t number = 0;
  int64_t slack = 0;  // in a reply of the model: the number may be higher by so much
  std::vector<Value> items;
  // kUnordered and kPairs occur in replies of the model: the items are sorted and may arrive in any
  // order, or they may arrive as nested pairs.
  enum class Form : uint8_t { kPlain, kPush, kUnordered, kPairs };
  Form form = Form::kPlain;

  static Value status(std::string text) { return {Type::kStatus, std::move(text)}; }
  static Value error(std::string text) { return {Type::kError, std::move(text)}; }
  static Value integer(int64_t number, int64_t slack = 0) {
    return {Type::kInteger, {}, number, slack};
  }
  static Value bulk(std::string text) { return {Type::kBulk, std::move(text)}; }
  static Value nil() { return {Type::kNil}; }
  static Value list(std::vector<Value> items, Form form = Form::kPlain) {
    return {Type::kList, {}, 0, 0, std::move(items), form};
  }

  bool is_error() const { return type == Type::kError; }
  // The command may have taken effect, or may do so later. After any other error it never does.
  bool is_unknown() const {
    return type == Type::kNoReply || (is_error() && text.starts_with("ERR outcome unknown"));
  }
};

inline const Value kMissingReply;
// kMissingReply: the list has no such item.
const Value& item_of(const Value& list, size_t place);
// The items of nested lists in one list. A value that is no list is its only item.
std::vector<Value> flatten(const Value& value);

// A short word that stands for an element of `bytes` bytes, such as "m7*300*". encode() repeats it to
// that size and decode() shortens it again, so transcripts and states of the model stay small. Words
// sort as their elements do. `name` has no "*", and at most eight letters.
std::string long_word(std::string_view name, size_t bytes);
// The bytes that a word stands for.
std::string full_text(const std::string& word);

// Splits "SET a 1" at its blanks.
Command command_of(std::string_view text);
// The row of a command in sim/cli/public_calls.h.
std::string call_name(std::string_view command);
std::string encode(const Command& command);
// Takes one reply from the front of `bytes`. None: it is not whole yet, and `bytes` is unspecified.
// A type in the form of the other version is kMalformed.
std::optional<Value> decode(std::string_view& bytes, bool is_resp3);

// For people.
std::string describe(const Command& command);
std::string describe(const Value& value);

}  // namespace kahuna::sim::redis
