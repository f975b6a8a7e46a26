#include "kahuna/script/functions.h"

#include <clocale>
#include <cmath>
#include <cstring>
#include <cwctype>
#include <string>
#include <unordered_map>
#include <utility>

#include "kahuna/script/text.h"

namespace kahuna::script {
namespace {

using Type = Value::Type;
using Arguments = std::span<const Value>;

constexpr size_t kArgumentBytesAStep = 16;  // a step of a run reads so many
constexpr uint64_t kStepsAnItem = 8;        // to make one

std::unexpected<Error> wrong(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}
std::unexpected<Error> unusable(std::string_view function, Arguments arguments) {
  std::string types;
  for (const Value& each : arguments) {
    if (!types.empty()) types += " and ";
    types += name_of(each.type());
  }
  return wrong("Cannot use '" + std::string(function) + "' on " + types);
}
void count(const std::string& text, RunContext& around) {
  around.work += text.size() / kArgumentBytesAStep;
}
bool are_texts(Arguments arguments) {
  for (const Value& each : arguments)
    if (each.type() != Type::kText) return false;
  return true;
}
bool are_numbers(Arguments arguments) {
  for (const Value& each : arguments)
    if (!each.is_number()) return false;
  return true;
}
Result<Value> limited(std::string text, RunContext& around) {
  if (text.size() > kTextValueMax) return wrong("A text has at most 4 MiB");
  return Value(std::move(text), &around.memory);
}
Result<Value> limited(std::vector<Value> items, RunContext& around) {
  if (items.size() > kItemsMax)
    return wrong("An array has at most " + std::to_string(kItemsMax) + " items");
  Value list(std::move(items), &around.memory);
  if (list.depth() > Value::kDepthMax)
    return wrong("Arrays and objects nest at most " + std::to_string(Value::kDepthMax) + " deep");
  return list;
}

// --- numbers ---

Result<Value> absolute(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("abs", a);
  if (a[0].type() == Type::kDecimal) return Value(std::fabs(a[0].decimal()));
  const auto bits = static_cast<uint64_t>(a[0].integer());
  return Value(static_cast<int64_t>(a[0].integer() < 0 ? 0 - bits : bits));
}
Result<Value> power(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("pow", a);
  return Value(std::pow(a[0].decimal(), a[1].decimal()));
}
Result<Value> rounded(Arguments a, RunContext&) {
  if (!are_numbers(a) || a[1].type() != Type::kInteger) return unusable("round", a);
  constexpr int64_t kDigitsMax = 15;
  if (a[1].integer() < 0 || a[1].integer() > kDigitsMax)
    return wrong("'round' keeps 0 to 15 digits. Found: " + std::to_string(a[1].integer()));
  const double scale = std::pow(10.0, static_cast<double>(a[1].integer()));
  const double scaled = a[0].decimal() * scale;
  if (!std::isfinite(scaled)) return Value(a[0].decimal());
  return Value(std::nearbyint(scaled) / scale);  // a half goes to the even digit
}
Result<Value> ceiling(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("ceil", a);
  return Value(std::ceil(a[0].decimal()));
}
Result<Value> floored(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("floor", a);
  return Value(std::floor(a[0].decimal()));
}
Result<Value> least(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("min", a);
  if (a[0].type() == a[1].type() && a[0].type() == Type::kInteger)
    return Value(std::min(a[0].integer(), a[1].integer()));
  return Value(std::min(a[0].decimal(), a[1].decimal()));
}
Result<Value> greatest(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("max", a);
  if (a[0].type() == a[1].type() && a[0].type() == Type::kInteger)
    return Value(std::max(a[0].integer(), a[1].integer()));
  return Value(std::max(a[0].decimal(), a[1].decimal()));
}
Result<Value> nearly_equals(Arguments a, RunContext&) {
  if (!are_numbers(a)) return unusable("nearly_equals", a);
  return Value(std::fabs(a[0].decimal() - a[1].decimal()) <= a[2].decimal());
}

// --- conversions ---

Result<Value> to_integer(Arguments a, RunContext&) {
  const Value& value = a[0];
  if (value.type() == Type::kInteger || value.type() == Type::kBool) return Value(value.integer());
  Value number = value;
  if (value.type() == Type::kText) {
    if (value.text().empty()) return Value(int64_t{0});
    if (!read_number(value.text(), number))
      return wrong("Cannot cast text '" + beginning_of(value.text(), 40) + "' to an integer");
    if (number.type() == Type::kInteger) return number;
  } else if (value.type() != Type::kDecimal) {
    return wrong("Cannot cast " + std::string(name_of(value.type())) + " to an integer");
  }
  constexpr double kEnd = 9223372036854775808.0;
  const double whole = std::trunc(number.decimal());
  if (!(whole >= -kEnd && whole < kEnd))
    return wrong("Cannot cast " + text_of(number) + " to an integer: it is too large");
  return Value(static_cast<int64_t>(whole));
}
Result<Value> to_decimal(Arguments a, RunContext&) {
  if (a[0].is_number()) return Value(a[0].decimal());
  if (a[0].type() == Type::kBool) return Value(a[0].truth() ? 1.0 : 0.0);
  Value number;
  if (a[0].type() != Type::kText)
    return wrong("Cannot cast " + std::string(name_of(a[0].type())) + " to a decimal number");
  if (a[0].text().empty()) return Value(0.0);
  if (!read_number(a[0].text(), number))
    return wrong("Cannot cast text '" + beginning_of(a[0].text(), 40) + "' to a decimal number");
  return Value(number.decimal());
}
Result<Value> to_text(Arguments a, RunContext& around) {
  if (a[0].type() == Type::kText) return a[0];
  if (a[0].depth() > 0) return unusable("to_string", a);
  return Value(text_of(a[0]), &around.memory);
}
Result<Value> to_truth(Arguments a, RunContext&) {
  if (a[0].is_number()) return Value(a[0].decimal() != 0);
  if (a[0].type() == Type::kBool) return a[0];
  if (a[0].type() != Type::kText)
    return wrong("Cannot cast " + std::string(name_of(a[0].type())) + " to a boolean");
  std::string lower = a[0].text().substr(0, 5);
  for (char& c : lower) c = static_cast<char>(c | 0x20);
  return Value(a[0].text().size() == 4 && lower == "true");
}
template <Type kType>
Result<Value> is_type(Arguments a, RunContext&) {
  return Value(a[0].type() == kType);
}
Result<Value> to_json(Arguments a, RunContext& around) {
  if (a[0].is_null()) return unusable("to_json", a);
  std::string text;
  RETURN_IF_ERROR(put_json(a[0], text, kTextValueMax));
  count(text, around);
  return Value(std::move(text), &around.memory);
}
Result<Value> from_json(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("from_json", a);
  around.work += a[0].text().size() / 8;
  return read_json(a[0].text(), around.memory);
}

// --- texts ---

bool begins_character(char c) {
  return (c & 0xc0) != 0x80;
}
// Characters count as in JavaScript and C#: those beyond 65,535 twice.
size_t units_of(char first) {
  return static_cast<size_t>(begins_character(first)) +
         static_cast<size_t>(static_cast<unsigned char>(first) >= 0xf0);
}
int64_t length_of(std::string_view text) {
  size_t units = 0;
  for (const char c : text) units += units_of(c);
  return static_cast<int64_t>(units);
}
// The byte at which that character begins.
size_t byte_of(std::string_view text, int64_t character) {
  size_t at = 0;
  for (int64_t units = 0; at < text.size() && units < character;) {
    units += static_cast<int64_t>(units_of(text[at]));
    for (++at; at < text.size() && !begins_character(text[at]);) ++at;
  }
  return at;
}

// std::string::find takes very long when long prefixes of the part occur repeatedly.
size_t place_in(std::string_view text, std::string_view part, size_t from = 0) {
  if (part.empty()) return from;
  const void* found = memmem(text.data() + from, text.size() - from, part.data(), part.size());
  if (!found) return std::string_view::npos;
  return static_cast<size_t>(static_cast<const char*>(found) - text.data());
}

Result<Value> length(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("length", a);
  count(a[0].text(), around);
  return Value(length_of(a[0].text()));
}
Result<Value> concat(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("concat", a);
  return limited(a[0].text() + a[1].text(), around);
}
// Two bytes in UTF-8 hold the alphabets of Europe that know capitals; characters with more stay as they are.
uint32_t in_case(uint32_t code, bool upper) {
  static const locale_t plain = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (code < 0x80) {
    const bool changes = upper ? code >= 'a' && code <= 'z' : code >= 'A' && code <= 'Z';
    return changes ? code ^ 0x20 : code;
  }
  if (plain == locale_t()) return code;
  const wint_t changed = upper ? towupper_l(code, plain) : towlower_l(code, plain);
  return changed >= 0x80 && changed < 0x800 ? changed : code;
}
template <bool kUpper>
Result<Value> change_case(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable(kUpper ? "upper" : "lower", a);
  count(a[0].text(), around);
  std::string text = a[0].text();
  for (size_t at = 0, size = 0; at < text.size(); at += std::max<size_t>(size, 1)) {
    size = character_size(std::string_view(text).substr(at));
    if (size == 1) text[at] = static_cast<char>(in_case(static_cast<uint8_t>(text[at]), kUpper));
    if (size != 2) continue;
    const uint32_t code =
        in_case((text[at] & 0x1fu) << 6 | (static_cast<uint8_t>(text[at + 1]) & 0x3fu), kUpper);
    text[at] = static_cast<char>(0xc0 | code >> 6);
    text[at + 1] = static_cast<char>(0x80 | (code & 0x3f));
  }
  return Value(std::move(text), &around.memory);
}
Result<Value> substring(Arguments a, RunContext& around) {
  const bool fits = a[0].type() == Type::kText && a[1].type() == Type::kInteger &&
                    (a.size() < 3 || a[2].type() == Type::kInteger);
  if (!fits) return unusable("substring", a);
  count(a[0].text(), around);
  const int64_t length = length_of(a[0].text()), start = a[1].integer();
  if (start < 0 || start > length)
    return wrong("Start index must be between 0 and " + std::to_string(length) +
                 ". Found: " + std::to_string(start));
  const int64_t wanted = a.size() < 3 ? length - start : a[2].integer();
  if (wanted < 0 || wanted > length - start)
    return wrong("Length must be between 0 and " + std::to_string(length - start) +
                 ". Found: " + std::to_string(wanted));
  const size_t from = byte_of(a[0].text(), start), to = byte_of(a[0].text(), start + wanted);
  return Value(a[0].text().substr(from, to - from), &around.memory);
}
Result<Value> index_of(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("index_of", a);
  count(a[0].text(), around);
  const size_t at = place_in(a[0].text(), a[1].text());
  if (at == std::string::npos) return Value(int64_t{-1});
  return Value(length_of(std::string_view(a[0].text()).substr(0, at)));
}
Result<Value> contains(Arguments a, RunContext& around) {
  if (a[0].type() == Type::kObject && a[1].type() == Type::kText) {
    around.work += a[0].names().size();
    return Value(a[0].member(a[1].text()) != nullptr);
  }
  if (a[0].type() == Type::kArray) {
    for (const Value& item : a[0].items()) {
      // Texts of different sizes compare at once.
      const bool is_long = a[1].type() == Type::kText && item.type() == Type::kText &&
                           item.text().size() == a[1].text().size();
      around.work += 1 + (is_long ? a[1].text().size() / kArgumentBytesAStep : 0);
      if (around.work > kStepsMax) return wrong("'contains' takes too many steps");
      const auto same = equals(item, a[1]);
      if (same && *same) return Value(true);
    }
    return Value(false);
  }
  if (!are_texts(a)) return unusable("contains", a);
  count(a[0].text(), around);
  return Value(place_in(a[0].text(), a[1].text()) != std::string::npos);
}
Result<Value> starts_with(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("starts_with", a);
  count(a[1].text(), around);
  return Value(a[0].text().starts_with(a[1].text()));
}
Result<Value> ends_with(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("ends_with", a);
  count(a[1].text(), around);
  return Value(a[0].text().ends_with(a[1].text()));
}
Result<Value> trim(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("trim", a);
  count(a[0].text(), around);
  constexpr std::string_view kSpaces[] = {
      " ",        "\t",           "\n",           "\r",           "\v",           "\f",
      "\xc2\xa0", "\xe3\x80\x80", "\xe2\x80\x89", "\xe2\x80\xa8", "\xe2\x80\xaf", "\xe2\x80\x82"};
  std::string_view text = a[0].text();
  for (bool again = true; again;) {
    again = false;
    for (const std::string_view space : kSpaces) {
      for (; text.starts_with(space); again = true) text.remove_prefix(space.size());
      for (; text.ends_with(space); again = true) text.remove_suffix(space.size());
    }
  }
  return Value(std::string(text), &around.memory);
}
Result<Value> split(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("split", a);
  const std::string &text = a[0].text(), &separator = a[1].text();
  if (separator.empty()) return wrong("Separator for 'split' function must not be empty");
  count(text, around);
  std::vector<Value> parts;
  for (size_t from = 0;;) {
    if (parts.size() > kItemsMax) break;
    const size_t to = place_in(text, separator, from);
    parts.emplace_back(text.substr(from, to == std::string::npos ? to : to - from), &around.memory);
    if (to == std::string::npos) break;
    from = to + separator.size();
  }
  around.work += parts.size() * kStepsAnItem;
  return limited(std::move(parts), around);
}
Result<Value> join(Arguments a, RunContext& around) {
  if (a[0].type() != Type::kArray || a[1].type() != Type::kText) return unusable("join", a);
  std::string text;
  for (const Value& item : a[0].items()) {
    if (item.depth() > 0) return wrong("'join' takes an array of texts and numbers");
    if (&item != &a[0].items().front()) text += a[1].text();
    text += text_of(item);
    if (text.size() > kTextValueMax) break;
  }
  around.work += a[0].items().size();
  return limited(std::move(text), around);
}
Result<Value> replace(Arguments a, RunContext& around) {
  if (!are_texts(a)) return unusable("replace", a);
  const std::string &text = a[0].text(), &old = a[1].text();
  if (old.empty()) return wrong("The text that 'replace' looks for must not be empty");
  count(text, around);
  std::string made;
  for (size_t from = 0; made.size() <= kTextValueMax;) {
    const size_t to = place_in(text, old, from);
    made.append(text, from, to == std::string::npos ? to : to - from);
    if (to == std::string::npos) break;
    made += a[2].text();
    from = to + old.size();
  }
  return limited(std::move(made), around);
}

// --- lists ---

Result<Value> item_count(Arguments a, RunContext&) {
  if (a[0].depth() == 0) return unusable("count", a);
  return Value(static_cast<int64_t>(a[0].items().size()));
}
Result<Value> append(Arguments a, RunContext& around) {
  if (a[0].type() != Type::kArray) return unusable("append", a);
  std::vector<Value> items;
  items.reserve(a[0].items().size() + 1);
  items = a[0].items();
  items.push_back(a[1]);
  around.work += items.size() / 4;
  return limited(std::move(items), around);
}
Result<Value> keys_of(Arguments a, RunContext& around) {
  if (a[0].type() != Type::kObject) return unusable("keys", a);
  std::vector<Value> names;
  for (const std::string& name : a[0].names()) names.emplace_back(name, &around.memory);
  around.work += names.size() * kStepsAnItem;
  return limited(std::move(names), around);
}

// A copy of the object a[0], whose member a[1] has the value a[2], or is missing without that argument.
Result<Value> changed_object(std::string_view function, Arguments a, RunContext& around) {
  if (a[0].type() != Type::kObject || a[1].type() != Type::kText) return unusable(function, a);
  std::vector<std::string> names = a[0].names();
  std::vector<Value> items = a[0].items();
  around.work += names.size() * kStepsAnItem;
  const auto place = std::ranges::find(names, a[1].text()) - names.begin();
  const bool is_member = place < std::ssize(names), sets = a.size() == 3;
  if (sets && is_member) {
    items[place] = a[2];
  } else if (sets) {
    names.push_back(a[1].text());
    items.push_back(a[2]);
  } else if (is_member) {
    names.erase(names.begin() + place);
    items.erase(items.begin() + place);
  }
  if (items.size() > kItemsMax)
    return wrong("An object has at most " + std::to_string(kItemsMax) + " members");
  Value object(std::move(names), std::move(items), &around.memory);
  if (object.depth() > Value::kDepthMax)
    return wrong("Arrays and objects nest at most " + std::to_string(Value::kDepthMax) + " deep");
  return object;
}
Result<Value> with_member(Arguments a, RunContext& around) {
  return changed_object("with", a, around);
}
Result<Value> without_member(Arguments a, RunContext& around) {
  return changed_object("without", a, around);
}

// --- what is known of a key, and of time ---

Result<Value> revision_of(Arguments a, RunContext&) {
  Value revision(a[0].revision);
  revision.revision = a[0].revision;
  return revision;
}
Result<Value> expiry_of(Arguments a, RunContext&) {
  return Value(a[0].expires_ms);
}
Result<Value> current_time(Arguments, RunContext& around) {
  return Value(around.now_ms);
}
Result<Value> cluster_time(Arguments, RunContext& around) {
  return Value(around.cluster_ms);
}
Result<Value> cluster_counter(Arguments, RunContext& around) {
  return Value(around.cluster_counter);
}

}  // namespace

const std::vector<Function>& functions() {
  static const std::vector<Function> all = {
      {"abs", 1, 1, absolute, "(number): without its sign"},
      {"append", 2, 2, append, "(array, value): the array with the value appended"},
      {"ceil", 1, 1, ceiling, "(number): rounded up"},
      {"concat", 2, 2, concat, "(text, text): the two joined"},
      {"contains", 2, 2, contains,
       "(text, part), (array, value), (object, name): whether it is there"},
      {"count", 1, 1, item_count, "(array or object): how many items or members it has"},
      {"current_time", 0, 0, current_time, "(): milliseconds since 1970, by the clock of the node"},
      {"ends_with", 2, 2, ends_with, "(text, end)"},
      {"expires", 1, 1, expiry_of,
       "(value): when its key expires, in milliseconds since 1970; 0: never"},
      {"floor", 1, 1, floored, "(number): rounded down"},
      {"from_json", 1, 1, from_json, "(text): the value that the JSON text describes"},
      {"hlc", 0, 0, cluster_time, "(): milliseconds since 1970, by the clock of the cluster"},
      {"hlc_counter", 0, 0, cluster_counter, "(): distinguishes moments within one millisecond"},
      {"index_of", 2, 2, index_of, "(text, part): where the part begins, from 0; -1: nowhere"},
      {"is_array", 1, 1, is_type<Type::kArray>, "(value)"},
      {"is_bool", 1, 1, is_type<Type::kBool>, "(value)"},
      {"is_boolean", 1, 1, is_type<Type::kBool>, "(value)"},
      {"is_double", 1, 1, is_type<Type::kDecimal>, "(value)"},
      {"is_float", 1, 1, is_type<Type::kDecimal>, "(value)"},
      {"is_int", 1, 1, is_type<Type::kInteger>, "(value)"},
      {"is_integer", 1, 1, is_type<Type::kInteger>, "(value)"},
      {"is_long", 1, 1, is_type<Type::kInteger>, "(value)"},
      {"is_null", 1, 1, is_type<Type::kNull>, "(value)"},
      {"is_object", 1, 1, is_type<Type::kObject>, "(value)"},
      {"is_str", 1, 1, is_type<Type::kText>, "(value)"},
      {"is_string", 1, 1, is_type<Type::kText>, "(value)"},
      {"join", 2, 2, join, "(array, separator): its items in one text"},
      {"keys", 1, 1, keys_of, "(object): the names of its members"},
      {"len", 1, 1, length, "(text): how many characters it has"},
      {"length", 1, 1, length, "(text): how many characters it has"},
      {"lower", 1, 1, change_case<false>, "(text): in lower case"},
      {"max", 2, 2, greatest, "(number, number): the larger one"},
      {"min", 2, 2, least, "(number, number): the smaller one"},
      {"nearly_equals", 3, 3, nearly_equals,
       "(number, number, difference): whether they differ by at most that"},
      {"pow", 2, 2, power, "(number, exponent)"},
      {"replace", 3, 3, replace, "(text, old, new): with every old part replaced"},
      {"rev", 1, 1, revision_of, "(value): the revision of the key it was read from; -1: of none"},
      {"revision", 1, 1, revision_of,
       "(value): the revision of the key it was read from; -1: of none"},
      {"round", 2, 2, rounded, "(number, digits): a half goes to the even digit"},
      {"split", 2, 2, split, "(text, separator): the array of its parts"},
      {"starts_with", 2, 2, starts_with, "(text, beginning)"},
      {"substring", 2, 3, substring, "(text, start, length?): from 0 on"},
      {"to_bool", 1, 1, to_truth, "(value)"},
      {"to_boolean", 1, 1, to_truth, "(value)"},
      {"to_double", 1, 1, to_decimal, "(value)"},
      {"to_float", 1, 1, to_decimal, "(value)"},
      {"to_int", 1, 1, to_integer, "(value)"},
      {"to_integer", 1, 1, to_integer, "(value)"},
      {"to_json", 1, 1, to_json, "(value): its JSON text"},
      {"to_long", 1, 1, to_integer, "(value)"},
      {"to_number", 1, 1, to_integer, "(value)"},
      {"to_str", 1, 1, to_text, "(value)"},
      {"to_string", 1, 1, to_text, "(value)"},
      {"trim", 1, 1, trim, "(text): without spaces around it"},
      {"upper", 1, 1, change_case<true>, "(text): in upper case"},
      {"with", 3, 3, with_member, "(object, name, value): the object with that member set"},
      {"without", 2, 2, without_member, "(object, name): the object without that member"},
  };
  return all;
}

const Function* find_function(std::string_view name) {
  static const std::unordered_map<std::string_view, const Function*> named = [] {
    std::unordered_map<std::string_view, const Function*> map;
    for (const Function& each : functions()) map.emplace(each.name, &each);
    return map;
  }();
  const auto found = named.find(name);
  return found == named.end() ? nullptr : found->second;
}

}  // namespace kahuna::script
