#include "sim/history/json.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "kahuna/text/encoding.h"

namespace kahuna::sim {

const Json* Json::find(std::string_view name) const {
  for (const JsonField& field : fields)
    if (field.key == name) return &field.value;
  return nullptr;
}

namespace {

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

class JsonReader {
 public:
  JsonReader(std::string_view text, int depth_max) : text_(text), depth_max_(depth_max) {}
  bool whole(Json& value) {
    if (!read(value, 0)) return false;
    skip();
    return at_ == text_.size();
  }

 private:
  void skip() {
    while (at_ < text_.size() && (text_[at_] == ' ' || text_[at_] == '\t' || text_[at_] == '\r'))
      ++at_;
  }
  bool take(char mark) {
    skip();
    if (at_ == text_.size() || text_[at_] != mark) return false;
    ++at_;
    return true;
  }
  bool take(std::string_view token) {
    skip();
    if (text_.substr(at_, token.size()) != token) return false;
    at_ += token.size();
    return true;
  }

  // These fill a new value, and return false when it is not JSON.
  bool read(Json& value, int depth) {
    if (depth > depth_max_) return false;
    skip();
    if (at_ >= text_.size()) return false;
    switch (text_[at_]) {
      case '"': return read_text(value);
      case '[': return read_list(value, depth);
      case '{': return read_object(value, depth);
      case 'n': return take("null");
      case 't':
      case 'f':
        value.kind = Json::kBool;
        value.flag = take("true");
        return value.flag || take("false");
      default: return read_number(value);
    }
  }

  bool read_number(Json& value) {
    const bool negative = take('-');
    const size_t start = at_;
    bool overflows = false;
    for (; at_ < text_.size() && is_digit(text_[at_]); ++at_) {
      const auto digit = static_cast<uint64_t>(text_[at_] - '0');
      overflows = overflows || __builtin_mul_overflow(value.magnitude, 10, &value.magnitude) ||
                  __builtin_add_overflow(value.magnitude, digit, &value.magnitude);
    }
    if (at_ == start) return false;
    value.kind = overflows ? Json::kFraction : Json::kNumber;
    value.is_negative = negative && value.magnitude != 0;
    value.number = static_cast<int64_t>(negative ? 0 - value.magnitude : value.magnitude);
    const size_t end = std::min(text_.find_first_not_of("0123456789.eE+-", at_), text_.size());
    if (end != at_) value.kind = Json::kFraction;
    at_ = end;
    return true;
  }

  bool read_text(Json& value) {
    value.kind = Json::kText;
    for (++at_; at_ < text_.size() && text_[at_] != '"'; ++at_) {
      if (text_[at_] != '\\') {
        const size_t start = at_;
        while (at_ + 1 < text_.size() && text_[at_ + 1] != '"' && text_[at_ + 1] != '\\') ++at_;
        value.text.append(text_, start, at_ + 1 - start);
        continue;
      }
      if (++at_ >= text_.size()) return false;
      constexpr std::string_view kNames = "nrtbf\"\\/", kBytes = "\n\r\t\b\f\"\\/";
      if (const size_t named = kNames.find(text_[at_]); named != std::string_view::npos)
        value.text += kBytes[named];
      else if (!read_code_point(value.text))
        return false;
    }
    if (at_ >= text_.size()) return false;
    ++at_;
    return true;
  }

  // Both begin at the 'u' of an escape, and end on its last digit.
  std::optional<uint32_t> read_code_unit() {
    if (at_ + 4 >= text_.size() || text_[at_] != 'u') return std::nullopt;
    const char* digits = text_.data() + at_ + 1;
    uint32_t unit = 0;
    at_ += 4;
    if (std::from_chars(digits, digits + 4, unit, 16).ptr != digits + 4) return std::nullopt;
    return unit;
  }
  bool read_code_point(std::string& out) {
    std::optional<uint32_t> code = read_code_unit();
    if (!code) return false;
    if (*code >= 0xdc80 && *code <= 0xdcff) {
      out += static_cast<char>(*code);
      return true;
    }
    if (*code >= 0xd800 && *code < 0xe000) {
      if (*code >= 0xdc00 || text_.substr(at_ + 1, 1) != "\\") return false;
      at_ += 2;
      const uint32_t low = read_code_unit().value_or(0);
      if (low < 0xdc00 || low >= 0xe000) return false;
      code = 0x10000 + ((*code & 0x3ff) << 10 | (low & 0x3ff));
    }
    text::append_character(out, *code);
    return true;
  }

  // The rest of a list, if it has nothing but numbers: most of a large file is such lists.
  bool read_numbers(std::vector<int64_t>& numbers) {
    const size_t start = at_;
    do {
      skip();
      int64_t number = 0;
      const char* end = text_.data() + text_.size();
      const auto [next, error] = std::from_chars(text_.data() + at_, end, number);
      if (error != std::errc()) break;
      at_ = static_cast<size_t>(next - text_.data());
      numbers.push_back(number);
    } while (take(','));
    if (!numbers.empty() && take(']')) return true;
    numbers.clear();
    at_ = start;
    return false;
  }

  bool read_list(Json& value, int depth) {
    ++at_;
    value.kind = Json::kNumbers;
    if (read_numbers(value.numbers)) return true;
    value.kind = Json::kList;
    if (take(']')) return true;
    value.list.reserve(4);
    do {
      if (!read(value.list.emplace_back(), depth + 1)) return false;
    } while (take(','));
    if (!take(']')) return false;
    return true;
  }

  bool read_object(Json& value, int depth) {
    value.kind = Json::kObject;
    ++at_;
    if (take('}')) return true;
    value.fields.reserve(8);
    do {
      skip();
      Json name;
      if (at_ >= text_.size() || text_[at_] != '"' || !read_text(name)) return false;
      if (!take(':')) return false;
      value.fields.push_back({std::move(name.text), {}});
      if (!read(value.fields.back().value, depth + 1)) return false;
    } while (take(','));
    if (!take('}')) return false;
    return true;
  }

  std::string_view text_;
  const int depth_max_;
  size_t at_ = 0;
};

}  // namespace

std::optional<Json> parse_json(std::string_view text, int levels_max) {
  std::optional<Json> value(std::in_place);
  if (!JsonReader(text, levels_max).whole(*value)) value.reset();
  return value;
}

void add_json_text(std::string& out, std::string_view text) {
  out += '"';
  while (!text.empty()) {
    const auto [code, bytes, is_valid] = text::first_character(text);
    if (code == '"' || code == '\\')
      (out += '\\') += text[0];
    else if (code > 0xffff)
      out += fmt::format("\\u{:04x}\\u{:04x}", 0xd7c0 + (code >> 10), 0xdc00 + (code & 0x3ff));
    else if (code < 0x20 || code >= 0x7f)
      out += fmt::format("\\u{:04x}", is_valid ? code : 0xdc00 + code);
    else
      out += text[0];
    text.remove_prefix(bytes);
  }
  out += '"';
}

}  // namespace kahuna::sim
