#include "kahuna/script/workspace.h"

#include <algorithm>
#include <charconv>

namespace kahuna::script {
namespace {

constexpr int64_t kTtlMsMax = int64_t{100} * 366 * 24 * 60 * 60 * 1000;

Outcome outcome_of(Kind kind, std::string key, int64_t revision) {
  return {.kind = kind, .items = {{.key = std::move(key), .revision = revision}}};
}

// As the server's own addition reads it (kahuna/partition/commands/counters.cc).
std::optional<int64_t> counter_in(std::string_view text) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  if (digits.empty() || (digits.front() == '0' && text != "0")) return std::nullopt;
  int64_t number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (read.ec != std::errc() || read.ptr != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace

Result<std::string> stored_text(const Value& value) {
  if (value.depth() == 0) {
    std::string text = text_of(value);
    if (text.size() <= kValueBytesMax) return text;
    return fail(ErrorCode::kTooLarge, "A key holds at most 1 MiB");
  }
  return fail(ErrorCode::kInvalid,
              "A key holds a text or a number, but no " +
                  std::string(value.type() == Value::Type::kArray ? "array" : "object") +
                  ": write to_json(…)");
}

Result<int64_t> ttl_of(const Value& value, std::string_view command) {
  if (value.type() != Value::Type::kInteger)
    return fail(ErrorCode::kInvalid, "Invalid " + std::string(command) +
                                         " expression: expected an integer, the milliseconds that "
                                         "the key lives, found " +
                                         std::string(name_of(value.type())));
  if (value.integer() > kTtlMsMax)
    return fail(ErrorCode::kInvalid, "A key lives for 100 years at most, or for ever");
  return value.integer();
}

Result<Outcome> Workspace::carry_out(const Command& command, const std::string& key,
                                     std::span<const Value> values) {
  using What = Command::What;
  if (command.writes() && snapshot_ms_ != 0)
    return Outcome{.kind = Kind::kAborted,
                   .reason = "A transaction that reads a snapshot writes nothing, at line " +
                             std::to_string(command.line)};
  const bool names_key = command.what != What::kNext && command.what != What::kRequire;
  if (names_key && key.size() > kKeyBytesMax)
    return fail(ErrorCode::kTooLarge, "A key has at most 8 KiB");
  if (names_key && key.empty() && command.what != What::kPrefix)
    return fail(ErrorCode::kInvalid, "The key is empty");
  if (command.computed_key != 0) RETURN_IF_ERROR(store_.check_key(command, key));
  switch (command.what) {
    case What::kGet:
    case What::kExists: return get(command, key, values);
    case What::kSet: return set(command, key, values);
    case What::kAdd: return add(command, key, values);
    case What::kDelete: return remove(command, key);
    case What::kExtend: return extend(command, key, values);
    case What::kBucket:
    case What::kPrefix: return list(command, key, values);
    case What::kNext: {
      ASSIGN_OR_RETURN(const int64_t number, store_.next(key));
      return Outcome{.items = {{.value = std::to_string(number)}}};
    }
    case What::kRequire: {
      Value token;
      const Value& given = values[command.value - 1];
      const bool is_number =
          given.type() == Value::Type::kInteger ||
          (given.type() == Value::Type::kText && read_number(given.text(), token) &&
           token.type() == Value::Type::kInteger);
      if (!is_number) return fail(ErrorCode::kInvalid, "The token of a lock is an integer");
      RETURN_IF_ERROR(store_.require(
          key, given.type() == Value::Type::kText ? token.integer() : given.integer()));
      return Outcome();
    }
  }
  return Outcome();
}

Result<Store::Past> Workspace::past(const Command& command, std::span<const Value> values) const {
  Store::Past past{.as_of_ms = snapshot_ms_};
  const auto integer = [&](uint8_t place) -> Result<int64_t> {
    Value number;
    const Value& given = values[place - 1];
    if (given.type() == Value::Type::kInteger) return given.integer();
    if (given.type() == Value::Type::kText && read_number(given.text(), number) &&
        number.type() == Value::Type::kInteger)
      return number.integer();
    return fail(ErrorCode::kInvalid,
                "Expected an integer, found " + std::string(name_of(given.type())));
  };
  if (command.at != 0) {
    ASSIGN_OR_RETURN(past.revision, integer(command.at));
    if (*past.revision < 0) return fail(ErrorCode::kInvalid, "Revisions begin at 0");
  }
  if (command.limit != 0) {
    ASSIGN_OR_RETURN(const int64_t limit, integer(command.limit));
    if (limit < 1) return fail(ErrorCode::kInvalid, "A LIMIT is 1 or more");
    past.limit = static_cast<size_t>(limit);
  }
  if (command.as_of != 0) {
    ASSIGN_OR_RETURN(past.as_of_ms, integer(command.as_of));
    if (past.as_of_ms <= 0)
      return fail(ErrorCode::kInvalid,
                  "AS OF " + std::to_string(past.as_of_ms) +
                      " is not a valid snapshot timestamp: expected milliseconds since 1970");
  }
  return past;
}

Workspace::View Workspace::view_of(const Store::Seen& seen) {
  return {.exists = seen.exists,
          .value = seen.value,
          .revision = seen.revision,
          .expires_ms = seen.expires_ms,
          .modified_ms = seen.modified_ms,
          .is_expired = seen.is_expired};
}

Item Workspace::item_of(const std::string& key, const View& seen, bool with_value) {
  Item item{.key = key, .revision = seen.revision, .modified_ms = seen.modified_ms};
  if (with_value && seen.exists) {
    item.value = seen.value;
    item.expires_ms = seen.expires_ms;
  }
  return item;
}

Workspace::Entry& Workspace::entry_of(const Name& name) {
  const auto [at, is_new] = entries_.try_emplace(name);
  if (is_new) hold(sizeof(Entry) + name.second.size());
  return at->second;
}

Result<Store::Seen*> Workspace::before(const Name& name) {
  Entry& entry = entry_of(name);
  if (!entry.before) {
    ASSIGN_OR_RETURN(entry.before,
                     store_.read(name.first, name.second, {.as_of_ms = snapshot_ms_}));
    hold(entry.before->value.size());
  }
  return &*entry.before;
}

Result<Workspace::View> Workspace::look(const Name& name) {
  ASSIGN_OR_RETURN(const Store::Seen* found, before(name));
  const Entry& entry = entry_of(name);
  View seen = view_of(*found);
  if (!entry.written) return seen;
  seen.exists = entry.exists;
  if (!entry.exists) {
    seen.revision = found->exists ? found->revision + 1 : found->revision;
    seen.value = {};
    return seen;
  }
  if (entry.value) {
    seen.value = *entry.value;
    seen.revision = found->revision + 1;
  }
  if (entry.ttl_ms) seen.expires_ms = *entry.ttl_ms > 0 ? now_ms_ + *entry.ttl_ms : 0;
  return seen;
}

void Workspace::write(Entry& entry, std::string value) {
  if (entry.value) let_go(entry.value->size());
  hold(value.size());
  entry.written = entry.exists = true;
  entry.value = std::move(value);
}

Result<Outcome> Workspace::get(const Command& command, const std::string& key,
                               std::span<const Value> values) {
  ASSIGN_OR_RETURN(const Store::Past past, this->past(command, values));
  Store::Seen then;
  View seen;
  if (command.at != 0 || command.as_of != 0) {
    ASSIGN_OR_RETURN(then, store_.read(command.ephemeral, key, past));
    seen = view_of(then);
  } else {
    ASSIGN_OR_RETURN(seen, look({command.ephemeral, key}));
  }
  const bool is_get = command.what == Command::What::kGet;
  if (!seen.exists) return outcome_of(Kind::kDoesNotExist, key, is_get ? -1 : 0);
  if (is_get) RETURN_IF_ERROR(store_.check_value(key, seen.value));
  if (command.ttl != 0) {
    ASSIGN_OR_RETURN(Outcome extended, extend(command, key, values));
    if (extended.kind != Kind::kExtended) return extended;
    ASSIGN_OR_RETURN(seen, look({command.ephemeral, key}));
  }
  return Outcome{.kind = is_get ? Kind::kGet : Kind::kExists,
                 .items = {item_of(key, seen, is_get)}};
}

Result<Outcome> Workspace::set(const Command& command, const std::string& key,
                               std::span<const Value> values) {
  ASSIGN_OR_RETURN(std::string value, stored_text(values[command.value - 1]));
  int64_t ttl_ms = 0;
  if (command.ttl != 0) {
    ASSIGN_OR_RETURN(ttl_ms, ttl_of(values[command.ttl - 1], "SET EX"));
    if (ttl_ms < 0) return outcome_of(Kind::kInvalidInput, key, 0);
  }
  const Name name{command.ephemeral, key};
  if (command.if_absent || command.if_exists || command.compare != 0 || command.revision != 0) {
    ASSIGN_OR_RETURN(const View seen, look(name));
    bool holds = (!command.if_absent || !seen.exists) && (!command.if_exists || seen.exists);
    if (command.compare != 0) {
      ASSIGN_OR_RETURN(const std::string wanted, stored_text(values[command.compare - 1]));
      holds = holds && seen.value == wanted;
    }
    if (command.revision != 0) {
      Value wanted = values[command.revision - 1];
      if (wanted.type() == Value::Type::kText)
        (void)read_number(values[command.revision - 1].text(), wanted);
      if (wanted.type() != Value::Type::kInteger)
        return fail(ErrorCode::kInvalid,
                    "Invalid SET CMPREV expression: expected an integer, found " +
                        std::string(name_of(wanted.type())));
      // An ephemeral store does not tell an expired key from one that was never written.
      const bool is_gone = !seen.exists && seen.is_expired;
      holds = holds && (is_gone ? command.ephemeral && wanted.integer() == -1
                                : seen.revision == wanted.integer());
    }
    if (!holds) {
      Outcome unchanged = outcome_of(Kind::kNotSet, key, seen.revision);
      unchanged.items[0].modified_ms = seen.modified_ms;
      return unchanged;
    }
  }
  Entry& entry = entry_of(name);
  write(entry, std::move(value));
  entry.ttl_ms = ttl_ms;
  entry.leaves_lease = true;
  last_set_ = name;
  // complete() fills in the revision if it is reported.
  return outcome_of(Kind::kSet, key, entry.before ? entry.before->revision + 1 : -1);
}

Result<> Workspace::complete(Outcome& outcome) {
  if (outcome.kind != Kind::kSet || outcome.items.empty() || !outcome.items[0].key) return {};
  Item& item = outcome.items[0];
  item.modified_ms = now_ms_;
  if (item.revision >= 0) return {};
  ASSIGN_OR_RETURN(const Store::Seen* found, before(last_set_));
  item.revision = found->revision + 1;
  return {};
}

Result<Outcome> Workspace::add(const Command& command, const std::string& key,
                               std::span<const Value> values) {
  Value amount = values[command.value - 1];
  if (amount.type() == Value::Type::kText)
    (void)read_number(values[command.value - 1].text(), amount);
  if (amount.type() != Value::Type::kInteger)
    return fail(ErrorCode::kInvalid,
                "ADD takes an integer, found " + std::string(name_of(amount.type())));
  int64_t ttl_ms = 0;
  if (command.ttl != 0) {
    ASSIGN_OR_RETURN(ttl_ms, ttl_of(values[command.ttl - 1], "ADD EX"));
    if (ttl_ms < 0) return outcome_of(Kind::kInvalidInput, key, 0);
  }
  const Name name{command.ephemeral, key};
  ASSIGN_OR_RETURN(const View seen, look(name));
  const std::optional<int64_t> before = seen.exists ? counter_in(seen.value) : 0;
  int64_t sum = 0;
  if (!before)
    return fail(ErrorCode::kInvalid,
                "The value of '" + key + "' is not an integer of 64 bits in decimal");
  if (__builtin_add_overflow(*before, amount.integer(), &sum))
    return fail(ErrorCode::kInvalid, "The sum would not fit into 64 bits");
  Entry& entry = entry_of(name);
  if (!seen.exists) entry.ttl_ms = ttl_ms;
  entry.leaves_lease |= !seen.exists;
  write(entry, std::to_string(sum));
  Outcome done = outcome_of(Kind::kSet, key, entry.before->revision + 1);
  done.items[0].value = entry.value;
  return done;
}

Result<Outcome> Workspace::remove(const Command& command, const std::string& key) {
  const Name name{command.ephemeral, key};
  if (command.computed_key != 0 && !command.ephemeral && !entries_.contains(name)) {
    const auto listed = std::ranges::lower_bound(listed_, key, {}, &Store::Listed::key);
    if (listed != listed_.end() && listed->key == key) entry_of(name).before = listed->seen;
  }
  ASSIGN_OR_RETURN(const View seen, look(name));
  if (!seen.exists) return outcome_of(Kind::kDoesNotExist, key, seen.revision);
  Entry& entry = entry_of(name);
  if (entry.value) let_go(entry.value->size());
  entry = {.before = std::move(entry.before), .written = true};
  ++deleted_keys_;
  return outcome_of(Kind::kDeleted, key, entry.before->revision + 1);
}

Result<Outcome> Workspace::extend(const Command& command, const std::string& key,
                                  std::span<const Value> values) {
  ASSIGN_OR_RETURN(
      const int64_t ttl_ms,
      ttl_of(values[command.ttl - 1], command.what == Command::What::kGet ? "GET EX" : "EXTEND"));
  if (ttl_ms < 0) return outcome_of(Kind::kInvalidInput, key, 0);
  const Name name{command.ephemeral, key};
  ASSIGN_OR_RETURN(const View seen, look(name));
  if (!seen.exists) return outcome_of(Kind::kDoesNotExist, key, 0);
  Entry& entry = entry_of(name);
  entry.written = entry.exists = true;
  entry.ttl_ms = ttl_ms;
  return outcome_of(Kind::kExtended, key, seen.revision);
}

Result<Outcome> Workspace::list(const Command& command, const std::string& key,
                                std::span<const Value> values) {
  ASSIGN_OR_RETURN(Store::Past past, this->past(command, values));
  past.only_keys = command.names_only;
  const size_t wanted = past.limit;
  // The script may have deleted some of the first keys.
  if (wanted != 0) past.limit += deleted_keys_;
  const bool is_bucket = command.what == Command::What::kBucket;
  memory_.give(std::exchange(bytes_listed_, 0));
  listed_ = std::vector<Store::Listed>();
  const size_t left = memory_.bytes_max() - std::min(memory_.used(), memory_.bytes_max());
  auto found = is_bucket ? store_.bucket(command.ephemeral, key, past, left)
                         : store_.prefix(command.ephemeral, key, past, left);
  if (!found) return fail(std::move(found.error()));
  std::map<std::string, Item> all;
  for (Store::Listed& each : *found) {
    all.emplace_hint(all.end(), each.key, item_of(each.key, view_of(each.seen), true));
    std::string().swap(each.seen.value);
    RETURN_IF_ERROR(pace(all.size()));
  }
  const std::string begin = is_bucket ? key + "/" : key;
  const auto is_listed = [&](const Name& name) {
    return name.first == command.ephemeral && name.second.starts_with(begin);
  };
  // Overlays the script's writes.
  for (auto it = entries_.lower_bound({command.ephemeral, begin});
       command.as_of == 0 && it != entries_.end() && is_listed(it->first); ++it) {
    const std::string& name = it->first.second;
    const bool is_deeper = is_bucket && name.find('/', begin.size()) != std::string::npos;
    if (!it->second.written || is_deeper) continue;
    ASSIGN_OR_RETURN(const View seen, look(it->first));
    all.erase(name);
    if (seen.exists) all.emplace(name, item_of(name, seen, true));
  }
  Outcome outcome;
  for (auto& [name, item] : all) {
    if (wanted != 0 && outcome.items.size() == wanted) break;
    if (command.names_only)
      item.value = name;
    else
      RETURN_IF_ERROR(store_.check_value(name, *item.value));
    bytes_listed_ += sizeof(Item) + name.size() + item.value->size();
    outcome.items.push_back(std::move(item));
  }
  if (is_bucket && !command.ephemeral && past.as_of_ms == 0 && !past.revision)
    listed_ = *std::move(found);
  for (const Store::Listed& each : listed_) bytes_listed_ += sizeof each + each.key.size();
  memory_.take(bytes_listed_);
  return outcome;
}

Result<> Workspace::pace(size_t done) {
  constexpr int64_t kKeysBetweenPauses = 512;
  return done % kKeysBetweenPauses == 0 ? store_.pause(Duration::micros(kKeysBetweenPauses))
                                        : Result<>();
}

void Workspace::add_write(const Name& name, Entry entry, std::vector<Write>& writes) {
  // The script created the key and deleted it again.
  if (!entry.exists && entry.before && !entry.before->exists) return;
  Write write{.ephemeral = name.first, .key = name.second};
  write.what = !entry.exists  ? Write::What::kDelete
               : !entry.value ? Write::What::kExtend
               : entry.ttl_ms ? Write::What::kPut
                              : Write::What::kReplace;
  write.value = std::move(entry.value).value_or("");
  write.ttl_ms = entry.ttl_ms.value_or(0);
  write.keeps_lease = write.what == Write::What::kPut && !entry.leaves_lease && !write.ephemeral;
  writes.push_back(std::move(write));
}

Result<std::vector<Workspace::Write>> Workspace::take_writes() {
  std::vector<Write> writes;
  for (size_t done = 1; !entries_.empty(); ++done) {
    auto first = entries_.extract(entries_.begin());
    if (first.mapped().written) add_write(first.key(), std::move(first.mapped()), writes);
    RETURN_IF_ERROR(pace(done));
  }
  return writes;
}

std::vector<Workspace::Write> Workspace::writes() const {
  std::vector<Write> writes;
  for (const auto& [name, entry] : entries_)
    if (entry.written) add_write(name, entry, writes);
  return writes;
}

}  // namespace kahuna::script
