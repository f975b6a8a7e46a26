#include "kahuna/text/typed.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <limits>

#include "kahuna/text/encoding.h"
#include "runtime/duration_text.h"

namespace kahuna::text {
namespace {

constexpr std::string_view kBlanks[] = {" ",  "\t",       "\r",           "\n",          "\v",
                                        "\f", "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf"};

std::unexpected<Error> refuse_typed(std::string_view typed, const std::string& why) {
  constexpr size_t kShownBytesMax = 64;
  return fail(ErrorCode::kInvalid, "'" + printable(typed.substr(0, kShownBytesMax)) + "' " + why);
}

template <class Number>
Result<Number> read_whole(std::string_view typed, Number least, Number most) {
  const std::string_view text = trimmed(typed);
  const std::string_view digits = text.substr(text.starts_with('+') ? 1 : 0);
  Number number = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), number);
  const bool has_digits_only = !digits.empty() && end == digits.end() && !text.starts_with("+-");
  if (has_digits_only && error == std::errc() && number >= least && number <= most) return number;
  std::string range = "of up to 64 bits";
  if (least >= 0) range.insert(0, "of " + std::to_string(least) + " or more, ");
  if (most < std::numeric_limits<Number>::max())
    range = "from " + std::to_string(least) + " to " + std::to_string(most);
  return refuse_typed(
      text, "is not a whole number " + range + (has_digits_only ? "" : "; write digits only"));
}

std::string number_flaw(std::string_view typed) {
  const std::string_view text = trimmed(typed);
  if (text.contains(',')) return " (it has a comma, but numbers look like 1.5 or 1500)";
  if (text.starts_with('-')) return " (it is negative)";
  const auto is_ascii = [](char c) { return static_cast<uint8_t>(c) < 0x80; };
  return std::ranges::all_of(text, is_ascii) ? "" : " (it has a character outside ASCII)";
}

}  // namespace

std::string_view trimmed(std::string_view text) {
  for (bool found = true; found;) {
    found = false;
    for (const std::string_view blank : kBlanks) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size()), found = true;
      if (text.ends_with(blank)) text.remove_suffix(blank.size()), found = true;
    }
  }
  return text;
}

Result<int64_t> read_integer(std::string_view typed, int64_t least, int64_t most) {
  return read_whole(typed, least, most);
}

Result<uint64_t> read_count(std::string_view typed) {
  return read_whole<uint64_t>(typed, 0, UINT64_MAX);
}

Result<uint64_t> read_size(std::string_view typed) {
  const std::string_view text = trimmed(typed);
  double number = 0;
  const auto [end, error] =
      std::from_chars(text.begin(), text.end(), number, std::chars_format::fixed);
  std::string unit(trimmed({end, text.end()}));
  for (char& c : unit) c = static_cast<char>(std::tolower(static_cast<uint8_t>(c)));
  const size_t power = unit.empty() ? 0 : std::string_view("bkmgt").find(unit[0]);
  const std::string rest = unit.empty() ? "" : unit.substr(1);
  const bool is_unit = rest.empty() || (power > 0 && (rest == "b" || rest == "i" || rest == "ib"));
  // "500.000" means half a million, and "1.5" lacks its unit.
  if (power == 0 && text.contains('.') && !text.ends_with(".0"))
    return refuse_typed(text, "is not a size: write bytes without a point, or add a unit like GiB");
  if (error == std::errc() && power != std::string_view::npos && is_unit) {
    for (size_t i = 0; i < power; ++i) number *= rest == "b" ? 1000 : 1024;
    if (number >= 1 && number <= 1e18) return static_cast<uint64_t>(number);
  }
  return refuse_typed(text, "is not a size" + number_flaw(text) +
                                ": write 1 to 10^18 bytes, as digits or like 512MiB or 10GB");
}

std::string duration_flaw(std::string_view typed) {
  constexpr std::string_view kNumerals = " .0123456789";
  const std::string text(trimmed(typed));
  if (text.find_first_of("0123456789") == std::string::npos || parse_duration(text)) return "";
  if (std::string flaw = number_flaw(text); !flaw.empty()) return flaw;
  for (size_t at = 0; (at = text.find_first_not_of(kNumerals, at)) != std::string::npos;) {
    const std::string unit = text.substr(at, text.find_first_of(kNumerals, at) - at);
    if (!parse_duration("1" + unit)) return " (the units are ms, s, m, h, d and w)";
    at += unit.size();
  }
  if (text.find_first_not_of(kNumerals) == std::string::npos) return "";
  return kNumerals.contains(text.back()) ? " (its last number lacks a unit)"
                                         : " (it is too short or too long)";
}

Result<std::string_view> read_token(std::string_view typed) {
  const std::string_view token = trimmed(typed);
  if (token.empty()) return fail(ErrorCode::kInvalid, "the token is empty or blank");
  if (token.find_first_of(" \t\r\n") != std::string_view::npos)
    return fail(ErrorCode::kInvalid,
                "the token has a blank or a line end inside; give the token alone, on one line");
  if (token.find_first_of("\"'`") != std::string_view::npos)
    return fail(ErrorCode::kInvalid, "the token has quotes; give it without them");
  return token;
}

std::string password_flaw(std::string_view password) {
  if (trimmed(password).size() == password.size()) return "";
  return "the password begins or ends with a blank, a line end or a byte-order mark, which counts "
         "as a part of it";
}

}  // namespace kahuna::text
