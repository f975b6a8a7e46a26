#include "sim/json.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>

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
    for (; at_ < text_.size() && is_digit(text_[at_]); ++at_) {
      const auto digit = static_cast<uint64_t>(text_[at_] - '0');
      if (__builtin_mul_overflow(value.magnitude, 10, &value.magnitude) ||
          __builtin_add_overflow(value.magnitude, digit, &value.magnitude))
        value.magnitude = UINT64_MAX;
    }
    if (at_ == start) return false;
    value.kind = Json::kNumber;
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
      if (text_[at_] != 'u') {
        constexpr std::string_view kNames = "nrtbf", kBytes = "\n\r\t\b\f";
        const size_t named = kNames.find(text_[at_]);
        value.text += named == std::string_view::npos ? text_[at_] : kBytes[named];
        continue;
      }
      if (at_ + 4 >= text_.size()) return false;
      std::string hex(text_.substr(at_ + 1, 4));
      value.text += static_cast<char>(std::strtoul(hex.c_str(), nullptr, 16));
      at_ += 4;
    }
    if (at_ >= text_.size()) return false;
    ++at_;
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
  for (char c : text) {
    unsigned char byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\')
      (out += '\\') += c;
    else if (byte < 0x20 || byte >= 0x7f)
      out += fmt::format("\\u{:04x}", byte);
    else
      out += c;
  }
  out += '"';
}

}  // namespace kahuna::sim
