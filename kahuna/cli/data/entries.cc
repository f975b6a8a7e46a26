#include "kahuna/cli/data/entries.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "kahuna/cli/data/elements.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/client/leases.h"
#include "kahuna/console/setting.h"
#include "kahuna/keyspace/messages.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/text/line_ends.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

using NamedFields = std::map<std::string, std::string>;
constexpr uint64_t kEntryTtlMsMax = uint64_t{100} * 365 * 86'400'000;

std::unexpected<Error> bad_entry(std::string why) {
  return fail(ErrorCode::kInvalid, std::move(why));
}

// Accepts only the canonical form, whose unused bits are zero.
Result<std::string> base64_field(std::string_view field) {
  std::string bytes = text::from_base64(field).value_or("");
  if (text::to_base64(bytes) != field) return bad_entry("a field is not base64 with padding");
  return bytes;
}

Result<std::string> bytes_named(NamedFields& fields, const std::string& name) {
  const bool is_encoded = fields.contains(name + "_base64");
  if (is_encoded == fields.contains(name))
    return bad_entry(fmt::format("give either '{0}' or '{0}_base64'", name));
  if (is_encoded) return base64_field(fields[name + "_base64"]);
  const std::string_view encoding = console::trimmed(fields["encoding"]);
  if (encoding == "base64") return base64_field(console::trimmed(fields[name]));
  if (!encoding.empty()) return bad_entry("'encoding' must be empty or base64");
  return std::move(fields[name]);
}

// Checks the entry against the limits of a keyspace, and reads its lease.
Result<> fit_for_keyspace(KeyEntry& entry, std::string_view lease) {
  if (entry.key.empty() || entry.key.size() > keyspace::kKeyBytesMax)
    return bad_entry("a key has 1 to 8192 bytes");
  if (entry.key.size() + entry.value.size() > keyspace::kRequestBytesMax)
    return bad_entry("key and value exceed 1.5 MiB");
  if (lease.empty()) return {};
  const auto [end, error] = std::from_chars(lease.begin(), lease.end(), entry.lease, 16);
  if (error != std::errc() || end != lease.end())
    return bad_entry("'lease' must be a hexadecimal id, as etcdctl prints it");
  return {};
}

// The database and the elements of a key of Redis clients.
Result<> read_redis_fields(NamedFields& fields, const Json& object, KeyEntry& entry) {
  std::string_view text = console::trimmed(fields["redis_db"]);
  if (text.ends_with(".0")) text.remove_suffix(2);  // as data frames write a column with gaps
  int database = 0;
  if (std::from_chars(text.begin(), text.end(), database).ptr != text.end() || database < 0 ||
      database >= partition::kDatabases || text.size() > 2)
    return bad_entry("'redis_db' must be a number from 0 to 15");
  if (!entry.key.empty()) entry.key = partition::database_key(database, entry.key);
  entry.is_of_redis = !text.empty() || fields.contains("redis_type");
  if (!fields.contains("redis_type")) return {};
  const bool is_base64 = object["elements_base64"].kind != Json::Kind::kNull;
  return read_elements(fields["redis_type"], object[is_base64 ? "elements_base64" : "elements"],
                       is_base64, entry);
}

Result<int64_t> read_export_time(std::string_view text) {
  if (text.ends_with(".0")) text.remove_suffix(2);
  int64_t ms = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), ms);
  if (text.empty() || (error == std::errc() && end == text.end() && ms >= 0)) return ms;
  return bad_entry("'exported_ms' must be milliseconds since 1970, as digits only");
}

Result<KeyEntry> entry_of(NamedFields fields, const Json& object, bool for_keyspace) {
  KeyEntry entry;
  ASSIGN_OR_RETURN(entry.key, bytes_named(fields, "key"));
  const size_t key_bytes = entry.key.size();
  RETURN_IF_ERROR(read_redis_fields(fields, object, entry));
  if (for_keyspace && (fields.contains("redis_type") || entry.key.size() != key_bytes))
    return bad_entry("a keyspace holds no databases or collections of Redis");
  if (!entry.has_parts()) {
    ASSIGN_OR_RETURN(entry.value, bytes_named(fields, "value"));
  }
  RETURN_IF_ERROR(for_keyspace ? fit_for_keyspace(entry, console::trimmed(fields["lease"]))
                               : partition::validate_key(entry.key));
  if (!for_keyspace && entry.value.size() > collections::kStringBytesMax)
    return bad_entry("the value exceeds 16 MiB");
  // An import that ignored the number would mix the databases.
  if (fields.contains("db") && text::read_integer(fields["db"], 1, partition::kDatabases - 1))
    return bad_entry("call the field of Redis' database 'redis_db', or remove it");
  if (fields.contains("ttl"))
    return bad_entry(
        "a field such as 'ttl', 'pttl' or 'expires' has no unit; call it 'ttl_ms' and give "
        "milliseconds, or remove it");
  std::string_view ttl = console::trimmed(fields["ttl_ms"]);
  if (ttl.empty() && entry.lease != 0) return bad_entry("an entry with a 'lease' needs 'ttl_ms'");
  if (ttl.empty()) return entry;
  if (ttl.ends_with(".0")) ttl.remove_suffix(2);  // as data frames write a column with gaps
  const auto [end, error] = std::from_chars(ttl.begin(), ttl.end(), entry.ttl_ms);
  if (error != std::errc() || end != ttl.end() ||
      entry.ttl_ms > (for_keyspace ? uint64_t{keyspace::kSecondsMax} * 1000 : kEntryTtlMsMax))
    return bad_entry("'ttl_ms' is " + text::quoted(ttl.substr(0, 40)) +
                     "; write milliseconds as digits only, up to 100 years");
  ASSIGN_OR_RETURN(entry.exported_ms, read_export_time(console::trimmed(fields["exported_ms"])));
  return entry;
}

// Empty: the field does not concern an import.
std::string known_name(std::string_view written, bool for_keyspace) {
  std::string name(console::trimmed(written));
  for (char& c : name) c = c == ' ' || c == '-' ? '_' : static_cast<char>(std::tolower(uint8_t(c)));
  if (name == "lease" && for_keyspace) return name;
  if (name == "ttlms") return "ttl_ms";
  if (name == "db" || name == "database") return "db";
  for (const char* known : {"key", "value", "key_base64", "value_base64", "ttl_ms", "encoding",
                            "exported_ms", "redis_db", "redis_type"})
    if (name == known) return name;
  // An import that ignored one of these would write keys that never expire.
  for (const char* expiry : {"_ttl", "_pttl", "_tll", "_expir", "_pexpir", "_time_to_live"})
    if (('_' + name).contains(expiry)) return "ttl";
  return "";
}

}  // namespace

class EntryParser::Reader {
 public:
  explicit Reader(bool for_keyspace) : for_keyspace_(for_keyspace) {}
  void begin(std::string_view text, size_t line) {
    rest_ = text;
    line_ = line;
    is_in_quotes_ = false;
    const size_t first = text.find_first_not_of(" \t\r\n");
    if (first != std::string_view::npos && !std::exchange(has_format_, true))
      is_json_ = text[first] == '{' || text[first] == '[';
  }
  std::string_view rest() const { return rest_; }
  bool is_in_quotes() const { return is_in_quotes_; }  // the text has ended there
  bool is_for_keyspace() const { return for_keyspace_; }
  bool has_more() const { return !rest_.empty(); }
  size_t line() const { return line_; }
  const std::set<std::string>& ignored() const { return ignored_; }
  // No fields: the line is empty or a header.
  Result<NamedFields> next() {
    if (is_json_) {
      const std::string_view text = take(bytes_of_line());
      take_delimiter();
      return fields_of(console::trimmed(text));
    }
    ASSIGN_OR_RETURN(NamedFields row, next_row());
    const auto encoding = row.find("encoding");
    if (encoding == row.end() || console::trimmed(encoding->second) != "json") return row;
    return fields_of(row["value"]);
  }
  // The last JSON object, without the texts of its fields.
  const Json& object() const { return object_; }

 private:
  std::string_view take(size_t bytes) {
    const std::string_view taken = rest_.substr(0, bytes);
    line_ += text::count_line_ends(taken);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  size_t bytes_of_line() const {
    return std::ranges::find_if(rest_, [](char c) { return c == '\n' || c == '\r'; }) -
           rest_.begin();
  }
  std::string_view take_delimiter() { return take(rest_.starts_with("\r\n") ? 2 : 1); }

  // Empty: the field does not concern an import.
  std::string name_of_field(std::string_view written) {
    constexpr size_t kIgnoredMax = 100, kNameBytesMax = 100;
    std::string name = known_name(written, for_keyspace_);
    written = console::trimmed(written).substr(0, kNameBytesMax);
    const bool is_used =
        (!name.empty() && name != "db") || written == "elements" || written == "elements_base64";
    if (!is_used && !written.empty() && ignored_.size() < kIgnoredMax) ignored_.emplace(written);
    return name;
  }

  Result<NamedFields> fields_of(std::string_view text) {
    NamedFields fields;
    if (text.empty()) return fields;
    Result<Json> object = text::parse_imported_json(text);
    if (!object || object->kind != Json::Kind::kObject)
      return bad_entry((object ? "" : object.error().text + "; ") +
                       "each line must be one JSON object, as 'jq -c' prints it");
    for (size_t i = 0; i < object->names.size(); ++i) {
      const std::string name = name_of_field(object->names[i]);
      Json& item = object->items[i];
      if (name.empty() || item.kind == Json::Kind::kNull) continue;
      if (item.kind == Json::Kind::kArray || item.kind == Json::Kind::kObject)
        return bad_entry("'" + name + "' must be a string or a number");
      if (!fields.emplace(name, std::move(item.text)).second)
        return bad_entry("'" + name + "' stands twice");
    }
    if (fields.empty()) return bad_entry("the object has no 'key'");
    object_ = *std::move(object);
    return fields;
  }

  Result<std::string> next_cell() {
    const std::string ends{separator_, '\r', '\n'};
    if (!rest_.starts_with('"')) return std::string(take(rest_.find_first_of(ends)));
    std::string cell;
    while (rest_.starts_with('"')) {
      const size_t quote = rest_.find('"', 1);
      is_in_quotes_ = quote == std::string_view::npos;
      if (is_in_quotes_) return bad_entry("a quote is never closed");
      cell += take(quote + 1).substr(1);
    }
    cell.pop_back();
    if (has_more() && !ends.contains(rest_[0]))
      return bad_entry("text follows a closing quote; write a quote inside a cell as \"\"");
    return cell;
  }

  Result<NamedFields> next_row() {
    if (columns_.empty()) {
      const size_t found = rest_.find_first_of(",;\t|\r\n");
      if (found < bytes_of_line()) separator_ = rest_[found];
    }
    std::vector<std::string> cells;
    do {
      ASSIGN_OR_RETURN(cells.emplace_back(), next_cell());
    } while (take_delimiter().starts_with(separator_));
    NamedFields fields;
    if (std::ranges::all_of(cells, [](const auto& cell) { return console::trimmed(cell).empty(); }))
      return fields;
    if (columns_.empty()) {
      if (cells[0] != "sep=") RETURN_IF_ERROR(take_header(cells));
      return fields;
    }
    while (cells.size() > columns_.size() && cells.back().empty()) cells.pop_back();
    if (cells.size() > columns_.size())
      return bad_entry(fmt::format(
          "the row has more cells than the header; put cells with '{}' in quotes", separator_));
    for (size_t i = 0; i < cells.size(); ++i) fields[columns_[i]] = std::move(cells[i]);
    return fields;
  }

  Result<> take_header(const std::vector<std::string>& cells) {
    const auto has = [&](const std::string& name) {
      return std::ranges::count(columns_, name) > 0;
    };
    for (const std::string& cell : cells) {
      const std::string name = name_of_field(cell);
      if (!name.empty() && has(name)) return bad_entry("the column '" + name + "' stands twice");
      if (!name.empty() && console::trimmed(cell) != cell)
        return bad_entry("the header has blanks around '" + name +
                         "'; remove them in all rows, since blanks count in keys and values");
      columns_.push_back(name);
    }
    if ((has("key") || has("key_base64")) && (has("value") || has("value_base64"))) return {};
    return bad_entry(
        "the first line must be a JSON object, or a CSV header with the columns key and value");
  }

  std::string_view rest_;
  const bool for_keyspace_;
  size_t line_ = 1;
  bool has_format_ = false, is_json_ = false, is_in_quotes_ = false;
  char separator_ = ',';
  std::vector<std::string> columns_;
  std::set<std::string> ignored_;
  Json object_;
};

namespace {

// Whether the text survives as a cell, and no spreadsheet takes it for a formula.
bool is_plain_cell(std::string_view text) {
  const bool is_formula =
      !text.empty() && std::string_view("=+-@\t").contains(text[0]) &&
      text.find_first_not_of("0123456789.", text[0] == '-' ? 1 : 0) != std::string_view::npos;
  return !is_formula && text::printable(text) == text;
}

std::string csv_cell(const std::string& text) {
  if (text.find_first_of(",;\"\n\t") == std::string::npos) return text;
  std::string cell = "\"";
  for (const char c : text) cell.append(c == '"' ? 2 : 1, c);
  return cell + '"';
}

}  // namespace

bool subtract_age(KeyEntry& entry, int64_t now_ms) {
  if (entry.exported_ms == 0 || entry.exported_ms >= now_ms) return true;
  const auto age_ms = static_cast<uint64_t>(now_ms - entry.exported_ms);
  if (entry.ttl_ms == 0) return true;
  if (entry.ttl_ms <= age_ms) return false;
  entry.ttl_ms -= age_ms;
  entry.exported_ms = now_ms;
  return true;
}

std::string csv_line(const KeyEntry& entry) {
  const std::string exported = entry.exported_ms > 0 ? std::to_string(entry.exported_ms) : "";
  const std::string ttl = entry.ttl_ms > 0 ? std::to_string(entry.ttl_ms) : "";
  if (const auto [number, key] = partition::split_database(entry.key);
      number != 0 || entry.has_parts()) {
    std::string json = json_line(entry);
    json.pop_back();
    return fmt::format("{},{},,json,,\n", is_plain_cell(key) ? csv_cell(std::string(key)) : "",
                       csv_cell(json));
  }
  const std::string_view database = entry.is_of_redis ? "0" : "";
  if (is_plain_cell(entry.key) && is_plain_cell(entry.value) &&
      !console::trimmed(entry.key).empty())
    return fmt::format("{},{},{},,{},{}\n", csv_cell(entry.key), csv_cell(entry.value), ttl,
                       exported, database);
  return fmt::format("{},{},{},base64,{},{}\n", text::to_base64(entry.key),
                     text::to_base64(entry.value), ttl, exported, database);
}

std::string json_line(const KeyEntry& entry) {
  Object out;
  const auto [database, key] = partition::split_database(entry.key);
  out.text_or_bytes("key", key);
  if (database != 0 || (entry.is_of_redis && !entry.has_parts())) out.number("redis_db", database);
  if (!entry.has_parts())
    out.text_or_bytes("value", entry.value);
  else
    add_elements(out, entry);
  if (entry.ttl_ms > 0) out.number("ttl_ms", entry.ttl_ms);
  if (entry.exported_ms > 0) out.number("exported_ms", entry.exported_ms);
  if (entry.lease != 0) out.text("lease", client::lease_name(entry.lease));
  return out.take() + "\n";
}

Error stopped_in(std::span<const KeyEntry> entries, const Error& cause) {
  return {cause.code, cause.reason,
          fmt::format("the import stopped in lines {} to {}, and all earlier lines are done: {}",
                      entries.front().line, entries.back().line, cause.text)};
}

EntryParser::EntryParser(bool for_keyspace) : reader_(std::make_unique<Reader>(for_keyspace)) {}
EntryParser::~EntryParser() = default;

size_t EntryParser::line() const {
  return reader_->line();
}

const std::set<std::string>& EntryParser::ignored() const {
  return reader_->ignored();
}

Result<size_t> EntryParser::parse(std::string_view lines, bool is_last,
                                  std::vector<KeyEntry>& entries) {
  Reader& reader = *reader_;
  for (reader.begin(lines, reader.line()); reader.has_more();) {
    const size_t line = reader.line();
    const size_t used = lines.size() - reader.rest().size();
    Result<NamedFields> fields = reader.next();
    if (reader.is_in_quotes() && !is_last) {
      reader.begin({}, line);
      return used;
    }
    if (fields && fields->empty()) continue;
    Result<KeyEntry> entry =
        fields ? entry_of(*std::move(fields), reader.object(), reader.is_for_keyspace())
               : fail(fields.error());
    if (!entry) return bad_entry(fmt::format("line {}: {}", line, entry.error().text));
    entries.emplace_back(*std::move(entry)).line = line;
  }
  return lines.size();
}

}  // namespace kahuna::cli
