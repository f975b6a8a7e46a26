#include "kahuna/text/reader.h"

#include <algorithm>
#include <boost/json.hpp>
#include <limits>
#include <utility>

namespace kahuna::text {
namespace {

namespace json = boost::json;

bool is_same(std::string_view a, std::string_view b) {
  const auto small = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return a.size() == b.size() && std::equal(a.begin(), a.end(), b.begin(),
                                            [&](char x, char y) { return small(x) == small(y); });
}

}  // namespace

struct Reader::Document {
  json::value root;
  std::string wrong;
};

size_t Reader::memory_for(std::string_view text, size_t item_bytes) {
  constexpr size_t kValueBytes = 96, kShortTextBytes = 256;
  if (text.size() <= kShortTextBytes) return 0;
  size_t bytes = 0;
  char last = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      // To the closing quote.
      for (++i; i < text.size() && text[i] != '"'; ++i) i += text[i] == '\\' ? 1 : 0;
    }
    if (c == ',' || c == '[' || c == '{') bytes += kValueBytes;
    if (c == '{' && last != ':') bytes += item_bytes;
    if (c > ' ') last = c;
  }
  return bytes;
}

Result<Reader> Reader::parse(std::string_view text) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);  // a byte-order mark
  auto document = std::make_shared<Document>();
  json::stream_parser parser;
  json::error_code error;
  const size_t taken = parser.write_some(text.data(), text.size(), error);
  if (!error) {
    parser.finish(error);
    if (!error && text.find_first_not_of(" \t\r\n", taken) != std::string_view::npos)
      error = json::make_error_code(json::error::extra_data);
  }
  if (error) {
    const size_t at = std::min(taken, text.size());
    const auto line = std::count(text.begin(), text.begin() + static_cast<ptrdiff_t>(at), '\n') + 1;
    return fail(ErrorCode::kInvalid, "the body is not JSON at byte " + std::to_string(at + 1) +
                                         ", in line " + std::to_string(line) + ": " +
                                         error.message());
  }
  document->root = parser.release();
  if (!document->root.is_object())
    return fail(ErrorCode::kInvalid, "the body is not a JSON object");
  const void* object = &document->root.as_object();
  return Reader(std::move(document), object);
}

const std::string& Reader::wrong() const {
  return document_->wrong;
}
void Reader::complain(std::string_view name, std::string_view wanted) const {
  if (document_->wrong.empty())
    document_->wrong = "the field '" + std::string(name) + "' must be " + std::string(wanted);
}

// Returns null for JSON's null, too. If the name repeats, its last value counts.
const void* Reader::find(std::string_view name) const {
  const json::value* found = nullptr;
  for (const auto& field : *static_cast<const json::object*>(object_))
    if (is_same(field.key(), name)) found = &field.value();
  return found && found->is_null() ? nullptr : found;
}

bool Reader::has(std::string_view name) const {
  return find(name) != nullptr;
}
std::optional<std::string> Reader::text_if(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (value && !value->is_string()) complain(name, "a text");
  if (!value || !value->is_string()) return std::nullopt;
  return std::string(value->get_string());
}
std::string Reader::text(std::string_view name) const {
  return text_if(name).value_or("");
}
std::optional<std::string> Reader::bytes(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (!value) return std::nullopt;
  auto bytes = value->is_string() ? from_base64(value->get_string()) : std::nullopt;
  if (!bytes) complain(name, value->is_string() ? "bytes in base64" : "a text");
  return bytes;
}
bool Reader::truth(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (value && !value->is_bool()) complain(name, "true or false");
  return value && value->is_bool() && value->get_bool();
}
int64_t Reader::long_integer(std::string_view name, int64_t absent) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (!value) return absent;
  if (value->is_int64()) return value->get_int64();
  complain(name, "a whole number");
  return absent;
}
int32_t Reader::integer(std::string_view name, int32_t absent) const {
  const int64_t number = long_integer(name, absent);
  using Limits = std::numeric_limits<int32_t>;
  if (number >= Limits::min() && number <= Limits::max()) return static_cast<int32_t>(number);
  complain(name, "a number of 32 bits");
  return absent;
}
uint64_t Reader::natural(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (!value) return 0;
  if (value->is_uint64()) return value->get_uint64();
  if (value->is_int64() && value->get_int64() >= 0)
    return static_cast<uint64_t>(value->get_int64());
  complain(name, "a whole number of 0 or more");
  return 0;
}
std::optional<Reader> Reader::object(std::string_view name, std::string_view wanted) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (value && value->is_object()) return Reader(document_, &value->get_object());
  if (value) complain(name, wanted);
  return std::nullopt;
}
std::vector<int64_t> Reader::integers(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  std::vector<int64_t> all;
  if (!value) return all;
  const auto is_whole = [](const json::value& each) { return each.is_int64(); };
  if (!value->is_array() || !std::ranges::all_of(value->get_array(), is_whole))
    complain(name, "a list of whole numbers");
  else
    for (const json::value& each : value->get_array()) all.push_back(each.get_int64());
  return all;
}
std::vector<std::string> Reader::texts(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  std::vector<std::string> all;
  if (!value) return all;
  const auto is_text = [](const json::value& each) { return each.is_string(); };
  if (!value->is_array() || !std::ranges::all_of(value->get_array(), is_text))
    complain(name, "a list of texts");
  else
    for (const json::value& each : value->get_array()) all.emplace_back(each.get_string());
  return all;
}
std::optional<std::vector<Reader>> Reader::objects(std::string_view name) const {
  const auto* value = static_cast<const json::value*>(find(name));
  if (!value) return std::nullopt;
  std::vector<Reader> all;
  if (!value->is_array()) {
    complain(name, "a list");
    return all;
  }
  for (const json::value& each : value->get_array()) {
    if (each.is_object())
      all.push_back(Reader(document_, &each.get_object()));
    else
      complain(name, "a list of objects");
  }
  return all;
}

}  // namespace kahuna::text
