#include "kahuna/script/value.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <utility>

#include "runtime/check.h"

namespace kahuna::script {

struct Value::Held {
  std::string text;
  std::vector<Value> items;
  std::vector<std::string> names;
  int depth = 0;
  Memory* memory = nullptr;
  size_t bytes = 0;

  Held(std::string t, std::vector<Value> i, std::vector<std::string> n, Memory* m)
      : text(std::move(t)), items(std::move(i)), names(std::move(n)), memory(m) {
    for (const Value& item : items) depth = std::max(depth, item.depth());
    if (!memory) return;
    constexpr size_t kBlock = 32;  // what the allocator and the count of owners take
    bytes = sizeof *this + kBlock + items.capacity() * sizeof(Value);
    if (text.size() >= sizeof(std::string)) bytes += text.capacity();
    for (const std::string& name : names) bytes += sizeof(std::string) + name.size();
    memory->take(bytes);
  }
  ~Held() {
    if (memory) memory->give(bytes);
  }
  Held(const Held&) = delete;
};

Value::Value(std::string text, Memory* memory)
    : type_(Type::kText),
      held_(std::make_shared<const Held>(std::move(text), std::vector<Value>(),
                                         std::vector<std::string>(), memory)) {}

Value::Value(std::vector<Value> items, Memory* memory)
    : type_(Type::kArray),
      held_(std::make_shared<const Held>(std::string(), std::move(items),
                                         std::vector<std::string>(), memory)) {}

Value::Value(std::vector<std::string> names, std::vector<Value> items, Memory* memory)
    : type_(Type::kObject),
      held_(std::make_shared<const Held>(std::string(), std::move(items), std::move(names),
                                         memory)) {}

const std::string& Value::text() const {
  CHECK(type_ == Type::kText);
  return held_->text;
}
const std::vector<Value>& Value::items() const {
  CHECK(type_ == Type::kArray || type_ == Type::kObject);
  return held_->items;
}
const std::vector<std::string>& Value::names() const {
  CHECK(type_ == Type::kObject);
  return held_->names;
}
int Value::depth() const {
  return type_ == Type::kArray || type_ == Type::kObject ? held_->depth + 1 : 0;
}
const Value* Value::member(std::string_view name) const {
  for (size_t i = 0; i < names().size(); ++i)
    if (names()[i] == name) return &items()[i];
  return nullptr;
}

std::string_view name_of(Value::Type type) {
  switch (type) {
    case Value::Type::kNull: return "null";
    case Value::Type::kBool: return "a boolean";
    case Value::Type::kInteger: return "an integer";
    case Value::Type::kDecimal: return "a decimal number";
    case Value::Type::kText: return "a text";
    case Value::Type::kArray: return "an array";
    case Value::Type::kObject: return "an object";
  }
  return "";
}

// --- texts of numbers ---

// The fewest digits that read back as the same number; from 10^15 on, and below 10^-5, with an exponent.
std::string text_of(double decimal) {
  if (std::isnan(decimal)) return "NaN";
  if (std::isinf(decimal)) return decimal > 0 ? "Infinity" : "-Infinity";
  if (decimal == 0) return std::signbit(decimal) ? "-0" : "0";
  char buffer[32] = {};
  const auto end =
      std::to_chars(buffer, buffer + sizeof buffer - 1, decimal, std::chars_format::scientific);
  const std::string_view written(buffer, static_cast<size_t>(end.ptr - buffer));
  const size_t e = written.find('e');
  std::string digits;
  for (const char c : written.substr(0, e))
    if (c >= '0' && c <= '9') digits += c;
  const bool negative = written[0] == '-';
  const int exponent = std::atoi(written.data() + e + 1);
  std::string text = negative ? "-" : "";
  if (exponent >= 15 || exponent < -5) {
    text += digits[0];
    if (digits.size() > 1) text += "." + digits.substr(1);
    const int size = std::abs(exponent);
    text += exponent < 0 ? "E-" : "E+";
    return text + (size < 10 ? "0" : "") + std::to_string(size);
  }
  if (exponent < 0)
    return text + "0." + std::string(static_cast<size_t>(-exponent - 1), '0') + digits;
  const auto whole = static_cast<size_t>(exponent) + 1;
  if (digits.size() <= whole) return text + digits + std::string(whole - digits.size(), '0');
  return text + digits.substr(0, whole) + "." + digits.substr(whole);
}

std::string text_of(const Value& value) {
  switch (value.type()) {
    case Value::Type::kBool: return value.truth() ? "true" : "false";
    case Value::Type::kInteger: return std::to_string(value.integer());
    case Value::Type::kDecimal: return text_of(value.decimal());
    case Value::Type::kText: return value.text();
    default: return {};
  }
}

bool read_number(std::string_view text, Value& number) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  const bool has_plus = text.starts_with('+');
  if (has_plus) text.remove_prefix(1);
  if (text.empty() || (has_plus && text.starts_with('-'))) return false;
  int64_t integer = 0;
  if (const auto read = std::from_chars(text.data(), text.data() + text.size(), integer);
      read.ec == std::errc() && read.ptr == text.data() + text.size()) {
    number = Value(integer);
    return true;
  }
  const char first = text[text[0] == '-' && text.size() > 1 ? 1 : 0];
  if (first != '.' && (first < '0' || first > '9')) return false;  // "inf", "nan"
  double decimal = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), decimal);
  if (read.ec != std::errc() || read.ptr != text.data() + text.size()) return false;
  number = Value(decimal);
  return true;
}

// --- operators ---

namespace {

std::unexpected<Error> unfit(const Value& a, std::string_view sign, const Value& b) {
  return fail(ErrorCode::kInvalid, "Invalid operands: " + std::string(name_of(a.type())) + " " +
                                       std::string(sign) + " " + std::string(name_of(b.type())));
}

// Texts count as the numbers that they name.
bool as_number(const Value& value, Value& number) {
  if (value.is_number()) {
    number = value;
    return true;
  }
  return value.type() == Value::Type::kText && read_number(value.text(), number);
}

int64_t wrapped(uint64_t bits) {
  return static_cast<int64_t>(bits);
}

// Exact, also between whole and decimal numbers. Unordered: 2.
int order(const Value& a, const Value& b) {
  if (a.type() == Value::Type::kInteger && b.type() == Value::Type::kInteger)
    return a.integer() < b.integer() ? -1 : a.integer() > b.integer() ? 1 : 0;
  const auto exact = [](const Value& value) -> long double {
    return value.type() == Value::Type::kInteger ? static_cast<long double>(value.integer())
                                                 : static_cast<long double>(value.decimal());
  };
  static_assert(std::numeric_limits<long double>::digits >= 63);
  const long double x = exact(a), y = exact(b);
  return x < y ? -1 : x > y ? 1 : x == y ? 0 : 2;
}

}  // namespace

Result<Value> add(const Value& a, const Value& b, size_t text_max, Memory& memory) {
  if (a.type() == Value::Type::kText && b.type() == Value::Type::kText) {
    if (a.text().size() + b.text().size() > text_max)
      return fail(ErrorCode::kInvalid,
                  "A text has at most " + std::to_string(text_max >> 20) + " MiB");
    return Value(a.text() + b.text(), &memory);
  }
  Value x, y;
  if (!as_number(a, x) || !as_number(b, y)) {
    Error error = unfit(a, "+", b).error();
    if (a.type() == Value::Type::kText && b.is_number())
      error.text += "; to join them, write to_string(…) around the number";
    return fail(std::move(error));
  }
  if (x.type() == Value::Type::kInteger && y.type() == Value::Type::kInteger)
    return Value(wrapped(static_cast<uint64_t>(x.integer()) + static_cast<uint64_t>(y.integer())));
  return Value(x.decimal() + y.decimal());
}

Result<Value> calculate(Arithmetic what, const Value& a, const Value& b) {
  constexpr std::string_view kSigns[] = {"-", "*", "/", "%"};
  Value x, y;
  const bool both_texts = a.type() == Value::Type::kText && b.type() == Value::Type::kText;
  if (both_texts || !as_number(a, x) || !as_number(b, y))
    return unfit(a, kSigns[static_cast<size_t>(what)], b);
  const bool divides = what == Arithmetic::kDivide || what == Arithmetic::kRemainder;
  if (divides && y.decimal() == 0) return fail(ErrorCode::kInvalid, "Division by zero");
  if (x.type() == Value::Type::kInteger && y.type() == Value::Type::kInteger) {
    const auto u = static_cast<uint64_t>(x.integer()), v = static_cast<uint64_t>(y.integer());
    switch (what) {
      case Arithmetic::kSubtract: return Value(wrapped(u - v));
      case Arithmetic::kMultiply: return Value(wrapped(u * v));
      // The smallest number has no negation.
      case Arithmetic::kDivide:
        return Value(y.integer() == -1 ? wrapped(0 - u) : x.integer() / y.integer());
      case Arithmetic::kRemainder:
        return Value(y.integer() == -1 ? int64_t{0} : x.integer() % y.integer());
    }
  }
  switch (what) {
    case Arithmetic::kSubtract: return Value(x.decimal() - y.decimal());
    case Arithmetic::kMultiply: return Value(x.decimal() * y.decimal());
    case Arithmetic::kDivide: return Value(x.decimal() / y.decimal());
    case Arithmetic::kRemainder: return Value(std::fmod(x.decimal(), y.decimal()));
  }
  return Value();
}

Result<bool> equals(const Value& a, const Value& b) {
  using Type = Value::Type;
  if (a.is_null() || b.is_null()) return a.is_null() && b.is_null();
  if (a.type() == Type::kText && b.type() == Type::kText) return a.text() == b.text();
  if (a.type() == Type::kBool && b.type() == Type::kBool) return a.truth() == b.truth();
  const bool comparable =
      (a.is_number() || a.type() == Type::kText) && (b.is_number() || b.type() == Type::kText);
  if (!comparable) return unfit(a, "==", b);
  Value x, y;
  return as_number(a, x) && as_number(b, y) && order(x, y) == 0;
}

Result<int> compare(const Value& a, const Value& b, std::string_view sign) {
  Value x, y;
  const bool both_texts = a.type() == Value::Type::kText && b.type() == Value::Type::kText;
  if (both_texts || !as_number(a, x) || !as_number(b, y)) return unfit(a, sign, b);
  return order(x, y);
}

}  // namespace kahuna::script
