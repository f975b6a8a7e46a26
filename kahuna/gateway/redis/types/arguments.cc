#include "kahuna/gateway/redis/types/arguments.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis::types {

std::unexpected<Error> refuse(Reply error) {
  return fail(ErrorCode::kInvalid, std::move(error.text));
}

std::unexpected<Error> refuse(std::string_view text) {
  return refuse(Reply::error("ERR " + std::string(text)));
}

std::unexpected<Error> refuse_syntax() {
  return refuse(syntax_error());
}

bool is_refusal(const Error& error) {
  return error.code == ErrorCode::kInvalid &&
         (error.text.starts_with("ERR ") || error.text.starts_with("WRONGTYPE ") ||
          error.text.starts_with("NOGROUP "));
}

Result<int64_t> parse_integer(std::string_view text) {
  const std::optional<int64_t> number = read_integer(text);
  if (!number) return refuse(not_an_integer());
  return *number;
}

Result<int64_t> parse_signed(std::string_view text) {
  ASSIGN_OR_RETURN(const int64_t number, parse_integer(text));
  if (number >= -kIntegerMax) return number;
  return refuse(
      "value is out of range, value must between -9223372036854775807 and 9223372036854775807");
}

Result<uint64_t> parse_at_least(int64_t min, std::string_view text, std::string_view error) {
  const std::optional<int64_t> number = read_integer(text);
  if (!number || *number < min) return refuse(error);
  return static_cast<uint64_t>(*number);
}

Result<uint64_t> parse_count(std::string_view text) {
  return parse_at_least(0, text, "value is out of range, must be positive");
}

Result<bool> parse_either(std::string_view text, std::string_view no, std::string_view yes) {
  if (!is_keyword(text, no) && !is_keyword(text, yes)) return refuse_syntax();
  return is_keyword(text, yes);
}

Result<int64_t> parse_timeout_ms(std::string_view text) {
  // Redis adds the time of day in milliseconds, which is below this.
  constexpr int64_t kNowMax = int64_t{1} << 42;
  const std::optional<long double> seconds = read_float(text);
  if (!seconds) return refuse("timeout is not a float or out of range");
  // A double has the same digits on every processor.
  const double ms = std::ceil(static_cast<double>(std::clamp(*seconds * 1000, -1.0L, 1e19L)));
  if (ms < 0) return refuse("timeout is negative");
  if (ms > static_cast<double>(kIntegerMax - kNowMax)) return refuse("timeout is out of range");
  return static_cast<int64_t>(ms);
}

std::optional<double> read_score(std::string_view text) {
  if (text.empty() || std::isspace(static_cast<unsigned char>(text.front())) != 0)
    return std::nullopt;
  double score = 0;
  if (const auto read = std::from_chars(text.data(), text.data() + text.size(), score);
      read.ec != std::errc() || read.ptr != text.data() + text.size()) {
    // strtod is slower, but also takes a plus sign and hexadecimal digits.
    const std::string copy(text);
    char* stop = nullptr;
    errno = 0;
    score = std::strtod(copy.c_str(), &stop);
    if (stop != copy.c_str() + copy.size()) return std::nullopt;
    if (errno == ERANGE && (score == 0 || std::isinf(score))) return std::nullopt;
  }
  if (std::isnan(score)) return std::nullopt;
  return score;
}

std::string score_text(double score) {
  const std::string sign = std::signbit(score) ? "-" : "";
  score = std::abs(score);
  if (std::isinf(score)) return sign + "inf";
  if (score <= 0x1p62 && score == std::floor(score))
    return sign + std::to_string(static_cast<int64_t>(score));

  std::array<char, 32> buffer{};
  std::to_chars(buffer.data(), &buffer.back(), score, std::chars_format::scientific);
  const std::string_view scientific = buffer.data();
  const std::string mantissa(scientific.substr(0, scientific.find('e')));
  const int exponent = std::atoi(&buffer[mantissa.size() + 1]);
  std::string digits = mantissa;
  std::erase(digits, '.');
  const int zeros = exponent + 1 - static_cast<int>(digits.size());  // negative: decimal places
  if (zeros >= 0 && zeros < 8) return sign + digits.append(static_cast<size_t>(zeros), '0');
  if (zeros < 0 && (zeros > -7 || std::abs(exponent) < 4)) {
    if (exponent >= 0) return sign + digits.insert(static_cast<size_t>(exponent) + 1, ".");
    return sign + "0." + digits.insert(0, static_cast<size_t>(-exponent - 1), '0');
  }
  return sign + mantissa + (exponent < 0 ? "e-" : "e+") + std::to_string(std::abs(exponent));
}

Ranks ranks_between(int64_t start, int64_t stop, uint64_t size) {
  const auto length = static_cast<int64_t>(size);
  start = start < 0 ? std::max<int64_t>(start + length, 0) : start;
  stop = stop < 0 ? stop + length : std::min(stop, length - 1);
  if (start > stop) return {};
  return {static_cast<uint64_t>(start), static_cast<uint64_t>(stop - start + 1)};
}

Result<MultiPop> parse_multi_pop(Args args, std::string_view low, std::string_view high) {
  const bool blocks = is_keyword(args[0].substr(0, 1), "b");
  Args rest = args.subspan(blocks ? 2 : 1);
  ASSIGN_OR_RETURN(const uint64_t keys,
                   parse_at_least(1, rest[0], "numkeys should be greater than 0"));
  if (keys + 1 >= rest.size()) return refuse_syntax();
  MultiPop pop{.keys = rest.subspan(1, keys)};
  ASSIGN_OR_RETURN(pop.is_high, parse_either(rest[keys + 1], low, high));
  rest = rest.subspan(keys + 2);
  if (rest.size() >= 2 && is_keyword(rest[0], "count")) {
    ASSIGN_OR_RETURN(pop.count, parse_at_least(1, rest[1], "count should be greater than 0"));
    rest = rest.subspan(2);
  }
  if (!rest.empty()) return refuse_syntax();
  if (blocks) RETURN_IF_ERROR(parse_timeout_ms(args[1]));
  return pop;
}

}  // namespace kahuna::gateway::redis::types
