#include "kahuna/text/json.h"

// The one copy of Boost.JSON's compiled part in a program.
#include <boost/json/src.hpp>
// Must follow it.
#include <boost/json/basic_parser_impl.hpp>
#include <utility>

#include "kahuna/text/encoding.h"

namespace kahuna::text {
namespace {

// Builds the tree from the parser's events.
struct TreeBuilder {
  static constexpr size_t max_array_size = SIZE_MAX, max_object_size = SIZE_MAX;
  static constexpr size_t max_key_size = SIZE_MAX, max_string_size = SIZE_MAX;
  using Code = boost::system::error_code;
  using View = boost::json::string_view;
  using Kind = Json::Kind;

  bool on_document_begin(Code&) { return open(Kind::kArray); }
  bool on_document_end(Code&) { return true; }
  bool on_array_begin(Code&) { return open(Kind::kArray); }
  bool on_array_end(size_t, Code&) { return close(); }
  bool on_object_begin(Code&) { return open(Kind::kObject); }
  bool on_object_end(size_t, Code&) { return close(); }
  bool on_key_part(View part, size_t, Code&) { return keep(part); }
  bool on_key(View part, size_t, Code&) {
    keep(part);
    path.back().names.push_back(std::exchange(token, {}));
    return true;
  }
  bool on_string_part(View part, size_t, Code&) { return keep(part); }
  bool on_string(View part, size_t, Code&) { return add(Kind::kString, part); }
  bool on_number_part(View part, Code&) { return keep(part); }
  bool on_int64(int64_t, View part, Code&) { return add(Kind::kNumber, part); }
  bool on_uint64(uint64_t, View part, Code&) { return add(Kind::kNumber, part); }
  bool on_double(double, View part, Code&) { return add(Kind::kNumber, part); }
  bool on_bool(bool truth, Code&) { return add(Kind::kBool, truth ? "true" : "false"); }
  bool on_null(Code&) { return add(Kind::kNull, ""); }
  bool on_comment_part(View, Code&) { return true; }
  bool on_comment(View, Code&) { return true; }

  bool keep(View part) {
    token.append(part.data(), part.size());
    return true;
  }
  bool add(Kind kind, View last_part) {
    keep(last_part);
    path.back().items.push_back({.kind = kind, .text = std::exchange(token, {})});
    return true;
  }
  bool open(Kind kind) {
    path.push_back({.kind = kind});
    return true;
  }
  bool close() {
    path[path.size() - 2].items.push_back(std::move(path.back()));
    path.pop_back();
    return true;
  }

  std::vector<Json> path;  // the open containers; the first one receives the root
  std::string token;       // the parts of the present name, string or number
};

std::string with_controls_escaped(std::string_view text) {
  std::string out;
  bool is_in_string = false, is_escaped = false;
  for (const char c : text) {
    if (is_in_string && static_cast<uint8_t>(c) < ' ')
      out += "\\u00" + to_hex(std::string_view(&c, 1));
    else
      out += c;
    if (c == '"' && !is_escaped) is_in_string = !is_in_string;
    is_escaped = c == '\\' && !is_escaped;
  }
  return out;
}

}  // namespace

const Json& Json::operator[](std::string_view name) const {
  static const Json kNone;
  for (size_t i = 0; i < names.size(); ++i) {
    if (names[i] == name) return items[i];
  }
  return kNone;
}

Result<Json> parse_json(std::string_view text) {
  boost::json::parse_options options;
  options.max_depth = 32;
  options.allow_invalid_utf8 = true;
  boost::json::basic_parser<TreeBuilder> parser(options);
  boost::system::error_code error;
  const size_t read = parser.write_some(/*more=*/false, text.data(), text.size(), error);
  if (!error && read == text.size()) return std::move(parser.handler().path[0].items[0]);
  return fail(ErrorCode::kInvalid, "bad JSON at byte " + std::to_string(read) + ": " +
                                       (error ? error.message() : "something follows the value"));
}

Result<Json> parse_imported_json(std::string_view text) {
  Result<Json> parsed = parse_json(text);
  return parsed ? std::move(parsed) : parse_json(with_controls_escaped(text));
}

}  // namespace kahuna::text
