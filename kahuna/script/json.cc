// JSON of values.
#include <boost/json/basic_parser_impl.hpp>
#include <charconv>
#include <cmath>
#include <unordered_map>

#include "kahuna/script/functions.h"
#include "kahuna/script/text.h"
#include "kahuna/script/value.h"
#include "runtime/bytes.h"

namespace kahuna::script {
namespace {

std::unexpected<Error> wrong(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}

Result<> put_text(std::string_view text, std::string& out, size_t bytes_max) {
  constexpr std::string_view kFrom = "\"\\\n\t\r\b\f", kTo = "\"\\ntrbf";
  out += '"';
  while (!text.empty()) {
    const size_t size = character_size(text);
    if (size == 0) return wrong("A text that is not UTF-8 has no JSON");
    const char c = text[0];
    if (const size_t at = kFrom.find(c); at != std::string_view::npos) {
      out += '\\';
      out += kTo[at];
    } else if (static_cast<unsigned char>(c) < 0x20) {
      out += "\\u00";
      append_hex(out, static_cast<uint8_t>(c), 2);
    } else {
      out += text.substr(0, size);
    }
    if (out.size() > bytes_max) break;
    text.remove_prefix(size);
  }
  out += '"';
  return {};
}

// Builds values from the parser's events. Their memory is counted at once: a short text may have
// many values.
class Reader {
 public:
  static constexpr size_t max_array_size = kItemsMax, max_object_size = kItemsMax;
  static constexpr size_t max_key_size = kTextValueMax, max_string_size = kTextValueMax;
  using Code = boost::system::error_code;
  using View = boost::json::string_view;

  explicit Reader(Memory& memory) : memory_(memory) {}
  ~Reader() { memory_.give(values_.size() * sizeof(Value)); }
  Reader(const Reader&) = delete;

  Value result() { return std::move(values_.front()); }
  bool is_too_large() const { return is_too_large_; }

  bool on_document_begin(Code&) { return true; }
  bool on_document_end(Code&) { return true; }
  bool on_array_begin(Code&) { return true; }
  bool on_array_end(size_t count, Code& code) { return push(Value(take(count), &memory_), code); }
  bool on_object_begin(Code&) { return true; }
  bool on_object_end(size_t count, Code& code) {
    std::vector<Value> items = take(count);
    std::vector<std::string> names(std::make_move_iterator(names_.end() - ptrdiff_t(count)),
                                   std::make_move_iterator(names_.end()));
    names_.resize(names_.size() - count);
    keep_last(names, items);
    return push(Value(std::move(names), std::move(items), &memory_), code);
  }
  bool on_string_part(View part, size_t, Code&) { return keep(part); }
  bool on_string(View part, size_t, Code& code) {
    return keep(part) && push(Value(std::exchange(text_, {}), &memory_), code);
  }
  bool on_key_part(View part, size_t, Code&) { return keep(part); }
  bool on_key(View part, size_t, Code&) {
    keep(part);
    names_.push_back(std::exchange(text_, {}));
    return true;
  }
  bool on_number_part(View part, Code&) { return keep(part); }
  bool on_int64(int64_t number, View, Code& code) {
    text_.clear();
    return push(Value(number), code);
  }
  bool on_uint64(uint64_t number, View, Code& code) {
    text_.clear();
    return push(Value(static_cast<double>(number)), code);
  }
  // The parser's own number may be off by a bit.
  bool on_double(double about, View part, Code& code) {
    keep(part);
    double exact = 0;
    const auto read = std::from_chars(text_.data(), text_.data() + text_.size(), exact);
    text_.clear();
    const double number = read.ec == std::errc() ? exact : about;
    if (std::isfinite(number)) return push(Value(number), code);
    code = boost::json::error::exponent_overflow;
    return false;
  }
  bool on_bool(bool truth, Code& code) { return push(Value(truth), code); }
  bool on_null(Code& code) { return push(Value(), code); }
  bool on_comment_part(View, Code&) { return true; }
  bool on_comment(View, Code&) { return true; }

 private:
  bool keep(View part) {
    text_.append(part.data(), part.size());
    return true;
  }
  bool push(Value value, Code& code) {
    values_.push_back(std::move(value));
    memory_.take(sizeof(Value));
    is_too_large_ = memory_.is_over();
    if (is_too_large_) code = boost::json::error::not_exact;
    return !is_too_large_;
  }
  std::vector<Value> take(size_t count) {
    std::vector<Value> last(std::make_move_iterator(values_.end() - ptrdiff_t(count)),
                            std::make_move_iterator(values_.end()));
    values_.resize(values_.size() - count);
    memory_.give(count * sizeof(Value));
    return last;
  }
  // Of members with the same name the last one counts.
  static void keep_last(std::vector<std::string>& names, std::vector<Value>& items) {
    std::unordered_map<std::string_view, size_t> places;
    std::vector<size_t> kept;
    for (size_t i = 0; i < names.size(); ++i) {
      const auto [at, is_new] = places.try_emplace(names[i], kept.size());
      if (is_new)
        kept.push_back(i);
      else
        items[kept[at->second]] = std::move(items[i]);
    }
    if (kept.size() == names.size()) return;
    for (size_t i = 0; i < kept.size(); ++i) {
      if (kept[i] == i) continue;
      names[i] = std::move(names[kept[i]]);
      items[i] = std::move(items[kept[i]]);
    }
    names.resize(kept.size());
    items.resize(kept.size());
  }

  Memory& memory_;
  std::vector<Value> values_;  // of lists that are open
  std::vector<std::string> names_;
  std::string text_;
  bool is_too_large_ = false;
};

}  // namespace

Result<> put_json(const Value& value, std::string& out, size_t bytes_max) {
  const auto too_long = [&] {
    return wrong("The JSON of a value has at most " + std::to_string(bytes_max >> 20) + " MiB");
  };
  if (out.size() > bytes_max) return too_long();
  switch (value.type()) {
    case Value::Type::kNull: out += "null"; break;
    case Value::Type::kDecimal: {
      if (!std::isfinite(value.decimal())) return wrong(text_of(value) + " has no JSON");
      char buffer[32];
      const auto end = std::to_chars(buffer, buffer + sizeof buffer, value.decimal());
      out.append(buffer, end.ptr);
      break;
    }
    case Value::Type::kText: RETURN_IF_ERROR(put_text(value.text(), out, bytes_max)); break;
    case Value::Type::kArray:
    case Value::Type::kObject: {
      const bool is_object = value.type() == Value::Type::kObject;
      out += is_object ? '{' : '[';
      for (size_t i = 0; i < value.items().size(); ++i) {
        if (i > 0) out += ',';
        if (is_object) {
          RETURN_IF_ERROR(put_text(value.names()[i], out, bytes_max));
          out += ':';
        }
        RETURN_IF_ERROR(put_json(value.items()[i], out, bytes_max));
      }
      out += is_object ? '}' : ']';
      break;
    }
    default: out += text_of(value); break;
  }
  if (out.size() > bytes_max) return too_long();
  return {};
}

Result<Value> read_json(std::string_view text, Memory& memory) {
  boost::json::parse_options options;
  options.max_depth = Value::kDepthMax;
  boost::system::error_code error;
  boost::json::basic_parser<Reader> parser(options, memory);
  const size_t read = parser.write_some(/*more=*/false, text.data(), text.size(), error);
  if (parser.handler().is_too_large())
    return wrong("The JSON value exceeds a script's memory limit");
  if (!error && read == text.size()) return parser.handler().result();
  using Code = boost::json::error;
  if (error == Code::array_too_large || error == Code::object_too_large)
    return wrong("An array or object has at most " + std::to_string(kItemsMax) + " items");
  if (error == Code::too_deep)
    return wrong("Arrays and objects nest at most " + std::to_string(Value::kDepthMax) + " deep");
  return wrong(
      "The text is not JSON: " + (error ? error.message() : "something follows its value") +
      " after " + std::to_string(read) + " bytes");
}

}  // namespace kahuna::script
