#include "kahuna/gateway/redis/protocol/text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <utility>

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kShownMax = 128;
constexpr size_t kFloatBytesMax = 5'119;

char lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

// Whether a character is in the set behind '[', which is taken off the pattern with its ']'.
bool take_set(std::string_view& pattern, char c) {
  const bool excludes = pattern.starts_with('^');
  if (excludes) pattern.remove_prefix(1);
  bool found = false;
  while (!pattern.empty() && pattern.front() != ']') {
    if (pattern.front() == '\\' && pattern.size() > 1) pattern.remove_prefix(1);
    char first = pattern.front(), last = first;
    if (pattern.size() > 2 && pattern[1] == '-') {
      last = pattern[2];
      pattern.remove_prefix(2);
    }
    pattern.remove_prefix(1);
    if (first > last) std::swap(first, last);
    found |= c >= first && c <= last;
  }
  if (!pattern.empty()) pattern.remove_prefix(1);
  return found != excludes;
}

}  // namespace

std::optional<int64_t> read_integer(std::string_view text) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  if (digits.empty() || (digits.front() == '0' && text != "0")) return std::nullopt;
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

namespace {
// A long double has 64 binary digits on x86-64 and 113 on aarch64. Every node must compute the same sum.
long double with_64_digits(long double number) {
  int exponent = 0;
  const long double fraction = std::frexp(number, &exponent);
  return std::ldexp(std::nearbyint(std::ldexp(fraction, 64)), exponent - 64);
}
}  // namespace

std::optional<long double> read_float(std::string_view text) {
  if (text.empty() || std::isspace(static_cast<uint8_t>(text.front())) ||
      text.size() > kFloatBytesMax)
    return std::nullopt;
  const std::string copy(text);
  char* end = nullptr;
  const long double number = with_64_digits(std::strtold(copy.c_str(), &end));
  if (end != copy.c_str() + copy.size() || std::isnan(number)) return std::nullopt;
  if (std::isinf(number) && !lower_case(text).contains("inf")) return std::nullopt;
  return number;
}

std::string float_text(long double number) {
  // The greatest number has 4,933 digits.
  std::array<char, 5'120> text{};
  const int size = std::snprintf(text.data(), text.size(), "%.17Lf", with_64_digits(number));
  std::string_view shown(text.data(), static_cast<size_t>(size));
  shown = shown.substr(0, shown.find_last_not_of('0') + 1);
  if (shown.ends_with('.')) shown.remove_suffix(1);
  return shown == "-0" ? "0" : std::string(shown);
}

bool is_keyword(std::string_view arg, std::string_view lower_one) {
  return arg.size() == lower_one.size() && std::equal(arg.begin(), arg.end(), lower_one.begin(),
                                                      [](char a, char b) { return lower(a) == b; });
}

std::string lower_case(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = lower(c);
  return out;
}

std::string printable(std::string_view text) {
  std::string out(text.substr(0, kShownMax));
  for (char& c : out)
    if (c == '\r' || c == '\n' || c == '\0') c = ' ';
  return out;
}

char take_escape(std::string_view& text) {
  uint8_t byte = 0;
  const bool is_byte =
      text.size() >= 4 && text[1] == 'x' &&
      std::from_chars(text.data() + 2, text.data() + 4, byte, 16).ptr == text.data() + 4;
  const char letter = text[1];
  text.remove_prefix(is_byte ? 4 : 2);
  if (is_byte) return static_cast<char>(byte);
  switch (letter) {
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case 'b': return '\b';
    case 'a': return '\a';
    default: return letter;
  }
}

std::string_view literal_prefix(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

// Without recursion: a star that was passed takes one more character when what follows does not fit.
Result<bool> fits(std::string_view pattern, std::string_view text, const Spend& spend) {
  constexpr Duration kStepWork = Duration::nanos(2);
  constexpr int64_t kStepsInPart = 256;
  int64_t steps = 0;
  std::optional<std::string_view> behind_star;
  std::string_view left_there;
  while (true) {
    if (++steps >= kStepsInPart) RETURN_IF_ERROR(spend(kStepWork * std::exchange(steps, 0)));
    if (pattern.starts_with('*')) {
      pattern.remove_prefix(1);
      behind_star = pattern;
      left_there = text;
      continue;
    }
    if (text.empty() && pattern.empty()) return true;
    bool is_same = !text.empty() && !pattern.empty();
    if (is_same) {
      const char wanted = pattern.front(), c = text.front();
      pattern.remove_prefix(1);
      if (wanted == '[') {
        const char* set = pattern.data();
        is_same = take_set(pattern, c);
        steps += pattern.data() - set;
      } else if (wanted == '\\' && !pattern.empty()) {
        is_same = pattern.front() == c;
        pattern.remove_prefix(1);
      } else {
        is_same = wanted == '?' || wanted == c;
      }
      text.remove_prefix(1);
    }
    if (is_same) continue;
    if (!behind_star || left_there.empty()) return false;
    left_there.remove_prefix(1);
    text = left_there;
    pattern = *behind_star;
  }
}

bool fits(std::string_view pattern, std::string_view text) {
  return *fits(pattern, text, [](Duration) { return Result<>(); });
}

}  // namespace kahuna::gateway::redis
