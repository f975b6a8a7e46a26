// Commands over texts.
#include <utility>

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/expiry.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/values.h"
#include "kahuna/partition/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

// The options of SET, behind its value.
struct SetOptions {
  bool if_absent = false, if_exists = false, gets = false, keeps_expiry = false;
  std::optional<std::string_view> if_value, unless_value;
  std::optional<Unit> unit;  // of the expiry
  std::optional<Expiry> expiry;

  bool has_condition() const { return if_absent || if_exists || if_value || unless_value; }
  bool allow(const Work::Seen& found) const {
    if (if_absent) return !found.exists;
    if (if_exists) return found.exists;
    if (if_value) return found.exists && found.value == *if_value;
    return !unless_value || !found.exists || found.value != *unless_value;
  }
};

// NX, XX, IFEQ and IFNE, of which there may be one. False: there is none at `i`.
bool read_condition(Words words, size_t& i, SetOptions& options) {
  const std::string_view word = words[i];
  const bool has_next = i + 1 < words.size();
  if (options.has_condition()) return false;
  if (is_word(word, "nx"))
    options.if_absent = true;
  else if (is_word(word, "xx"))
    options.if_exists = true;
  else if (is_word(word, "ifeq") && has_next)
    options.if_value = words[++i];
  else if (is_word(word, "ifne") && has_next)
    options.unless_value = words[++i];
  return options.has_condition();
}

// Why they cannot be followed, if so.
std::optional<Reply> read_options(Words words, SetOptions& options) {
  std::string_view expires;
  for (size_t i = 3; i < words.size(); ++i) {
    const std::string_view word = words[i];
    const bool has_next = i + 1 < words.size();
    const auto unit = unit_of(word);
    if (unit && has_next && !options.keeps_expiry && options.unit.value_or(*unit) == *unit) {
      options.unit = unit;
      expires = words[++i];
    } else if (is_word(word, "keepttl") && !options.unit) {
      options.keeps_expiry = true;
    } else if (is_word(word, "get")) {
      options.gets = true;
    } else if (!read_condition(words, i, options)) {
      return syntax_error();
    }
  }
  if (!options.unit) return std::nullopt;
  const ExpiryRead read = read_expiry(expires, *options.unit, "set", /*takes_past=*/false);
  options.expiry = read.expiry;
  return read.refusal;
}

Reply value_or_nil(Work::Seen&& seen) {
  return seen.exists ? Reply::bulk(std::move(seen.value)) : Reply::nil();
}

void put_until(Work& work, std::string_view key, std::string_view value,
               std::optional<int64_t> ttl_ms) {
  if (ttl_ms && *ttl_ms <= 0) return work.remove(key);
  work.put(key, value, ttl_ms);
}

// --- as one request ---

bool ask_get(Words words, partition::Command& command) {
  command.kind = partition::CommandKind::kGet;
  command.key = words[1];
  return true;
}

std::optional<Reply> answer_get(Words, node::Response& response) {
  if (response.answer != node::Answer::kFound) return Reply::nil();
  return is_hash(response.value) ? wrong_type() : Reply::bulk(std::move(response.value));
}

// False: a transaction says what is wrong with it.
bool write_text(std::string_view key, std::string_view value, partition::Command& command,
                int64_t ttl_ms = 0, bool keeps_expiry = false) {
  if (refuse_text(value)) return false;
  command.kind = partition::CommandKind::kSet;
  command.key = key;
  command.value = value;
  if (ttl_ms == 0 && !keeps_expiry) return true;
  command.kind = partition::kPut;
  command.body = make_body([&](auto& builder) {
    return keys::CreatePut(builder, static_cast<uint64_t>(ttl_ms), keeps_expiry);
  });
  return true;
}

bool ask_set(Words words, partition::Command& command) {
  SetOptions options;
  if (words.size() > 3 && read_options(words, options)) return false;
  if (options.gets || options.unless_value || (options.expiry && options.expiry->is_moment) ||
      (options.if_value && is_hash(*options.if_value)))
    return false;
  command.conditions.if_absent = options.if_absent;
  // An empty value is that of an absent key, too.
  command.conditions.if_exists = options.if_exists || options.if_value;
  if (options.if_value) command.conditions.if_value = *options.if_value;
  return write_text(words[1], words[2], command, options.expiry ? options.expiry->ms : 0,
                    options.keeps_expiry);
}

std::optional<Reply> answer_set(Words words, node::Response& response) {
  if (response.answer == node::Answer::kDone) return Reply::ok();
  SetOptions options;
  (void)read_options(words, options);
  // There may be a hash, which is an error.
  if (options.if_value) return std::nullopt;
  return Reply::nil();
}

bool ask_setnx(Words words, partition::Command& command) {
  command.conditions.if_absent = true;
  return write_text(words[1], words[2], command);
}

std::optional<Reply> answer_setnx(Words, node::Response& response) {
  return Reply::integer(response.answer == node::Answer::kDone ? 1 : 0);
}

Unit unit_of_setex(std::string_view name) {
  return is_word(name, "psetex") ? Unit::kMillis : Unit::kSeconds;
}

bool ask_setex(Words words, partition::Command& command) {
  const ExpiryRead read = read_expiry(words[2], unit_of_setex(words[0]), "", /*takes_past=*/false);
  return !read.refusal && write_text(words[1], words[3], command, read.expiry.ms);
}

std::optional<Reply> answer_setex(Words, node::Response&) {
  return Reply::ok();
}

bool ask_del(Words words, partition::Command& command) {
  command.kind = partition::CommandKind::kDelete;
  command.key = words[1];
  return words.size() == 2;
}

std::optional<Reply> answer_del(Words, node::Response& response) {
  return Reply::integer(response.answer == node::Answer::kDone ? 1 : 0);
}

bool ask_delex(Words words, partition::Command& command) {
  command.kind = partition::CommandKind::kDelete;
  command.key = words[1];
  if (words.size() == 2) return true;
  if (words.size() != 4 || !is_word(words[2], "ifeq") || is_hash(words[3])) return false;
  command.conditions.if_value = words[3];
  return true;
}

std::optional<Reply> answer_delex(Words words, node::Response& response) {
  if (response.answer == node::Answer::kNotSet) return std::nullopt;
  return answer_del(words, response);
}

}  // namespace

const Plain kPlainGet{ask_get, answer_get}, kPlainSet{ask_set, answer_set},
    kPlainSetnx{ask_setnx, answer_setnx}, kPlainSetex{ask_setex, answer_setex},
    kPlainDel{ask_del, answer_del}, kPlainDelex{ask_delex, answer_delex};

// --- reading ---

Result<Reply> get(Words words, Work& work) {
  ASSIGN_OR_RETURN(Text found, look_for_text(work, words[1]));
  return found.refusal ? *std::move(found.refusal) : value_or_nil(std::move(found.seen));
}

Result<Reply> strlen(Words words, Work& work) {
  ASSIGN_OR_RETURN(Text found, look_for_text(work, words[1]));
  if (found.refusal) return *std::move(found.refusal);
  return Reply::integer(static_cast<int64_t>(found.seen.value.size()));
}

Result<Reply> type(Words words, Work& work) {
  ASSIGN_OR_RETURN(const Work::Seen seen, work.look(words[1]));
  return Reply::simple(!seen.exists ? "none" : is_hash(seen.value) ? "hash" : "string");
}

Result<Reply> exists(Words words, Work& work) {
  int64_t count = 0;
  for (const std::string_view key : words.subspan(1)) {
    ASSIGN_OR_RETURN(const Work::Seen seen, work.look(key));
    count += seen.exists ? 1 : 0;
  }
  return Reply::integer(count);
}

Result<Reply> mget(Words words, Work& work) {
  std::vector<Reply> values;
  for (const std::string_view key : words.subspan(1)) {
    ASSIGN_OR_RETURN(Work::Seen seen, work.look(key));
    RETURN_IF_ERROR(work.reserve(seen.value.size()));
    values.push_back(is_hash(seen.value) ? Reply::nil() : value_or_nil(std::move(seen)));
  }
  return Reply::list(std::move(values));
}

// --- writing ---

Result<Reply> set(Words words, Work& work, Now now) {
  SetOptions options;
  if (auto refusal = read_options(words, options)) return *std::move(refusal);
  if (auto refusal = refuse_text(words[2])) return *std::move(refusal);
  const std::string_view key = words[1];
  Work::Seen seen;
  if (options.has_condition() || options.gets) {
    ASSIGN_OR_RETURN(seen, work.look(key));
  }
  const bool reads_text = options.gets || options.if_value || options.unless_value;
  if (reads_text && is_hash(seen.value)) return wrong_type();
  const bool is_allowed = options.allow(seen);
  if (is_allowed && options.keeps_expiry)
    work.replace(key, words[2]);
  else if (is_allowed)
    put_until(work, key, words[2],
              options.expiry ? std::optional(options.expiry->left(now)) : std::nullopt);
  if (options.gets) return value_or_nil(std::move(seen));
  return is_allowed ? Reply::ok() : Reply::nil();
}

Result<Reply> setnx(Words words, Work& work) {
  if (auto refusal = refuse_text(words[2])) return *std::move(refusal);
  ASSIGN_OR_RETURN(const Work::Seen seen, work.look(words[1]));
  if (!seen.exists) work.put(words[1], words[2], std::nullopt);
  return Reply::integer(seen.exists ? 0 : 1);
}

Result<Reply> setex(Words words, Work& work) {
  const ExpiryRead read = read_expiry(words[2], unit_of_setex(words[0]), lower_case(words[0]),
                                      /*takes_past=*/false);
  if (read.refusal) return *read.refusal;
  if (auto refusal = refuse_text(words[3])) return *std::move(refusal);
  work.put(words[1], words[3], read.expiry.ms);
  return Reply::ok();
}

Result<Reply> getset(Words words, Work& work) {
  if (auto refusal = refuse_text(words[2])) return *std::move(refusal);
  ASSIGN_OR_RETURN(Text found, look_for_text(work, words[1]));
  if (found.refusal) return *std::move(found.refusal);
  work.put(words[1], words[2], std::nullopt);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> getdel(Words words, Work& work) {
  ASSIGN_OR_RETURN(Text found, look_for_text(work, words[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.seen.exists) work.remove(words[1]);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> getex(Words words, Work& work, Now now) {
  std::optional<int64_t> ttl_ms;
  const bool persists = words.size() == 3 && is_word(words[2], "persist");
  if (words.size() > 2 && !persists) {
    const auto unit = unit_of(words[2]);
    if (!unit || words.size() != 4) return syntax_error();
    const ExpiryRead read = read_expiry(words[3], *unit, "getex", /*takes_past=*/false);
    if (read.refusal) return *read.refusal;
    ttl_ms = read.expiry.left(now);
  }
  ASSIGN_OR_RETURN(Text found, look_for_text(work, words[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.seen.exists && ttl_ms) set_expiry(work, words[1], *ttl_ms);
  if (found.seen.ttl_ms && persists) work.expire(words[1], std::nullopt);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> mset(Words words, Work& work) {
  if (words.size() % 2 == 0) return wrong_arity("mset");
  for (size_t i = 2; i < words.size(); i += 2)
    if (auto refusal = refuse_text(words[i])) return *std::move(refusal);
  for (size_t i = 1; i < words.size(); i += 2) work.put(words[i], words[i + 1], std::nullopt);
  return Reply::ok();
}

Result<Reply> msetnx(Words words, Work& work) {
  if (words.size() % 2 == 0) return wrong_arity("msetnx");
  for (size_t i = 1; i < words.size(); i += 2) {
    if (auto refusal = refuse_text(words[i + 1])) return *std::move(refusal);
    ASSIGN_OR_RETURN(const Work::Seen seen, work.look(words[i]));
    if (seen.exists) return Reply::integer(0);
  }
  for (size_t i = 1; i < words.size(); i += 2) work.put(words[i], words[i + 1], std::nullopt);
  return Reply::integer(1);
}

Result<Reply> del(Words words, Work& work) {
  int64_t count = 0;
  for (const std::string_view key : words.subspan(1)) {
    ASSIGN_OR_RETURN(const Work::Seen seen, work.look(key));
    if (!seen.exists) continue;
    work.remove(key);
    ++count;
  }
  return Reply::integer(count);
}

Result<Reply> delex(Words words, Work& work) {
  if (words.size() == 2) return del(words, work);
  if (words.size() != 4) return wrong_arity("delex");
  const bool if_same = is_word(words[2], "ifeq");
  if (!if_same && !is_word(words[2], "ifne")) return syntax_error();
  ASSIGN_OR_RETURN(const Text found, look_for_text(work, words[1]));
  if (found.refusal) return *found.refusal;
  const bool is_allowed = found.seen.exists && (found.seen.value == words[3]) == if_same;
  if (is_allowed) work.remove(words[1]);
  return Reply::integer(is_allowed ? 1 : 0);
}

Result<Reply> append(Words words, Work& work) {
  ASSIGN_OR_RETURN(Text found, look_for_text(work, words[1]));
  if (found.refusal) return *std::move(found.refusal);
  std::string& value = found.seen.value;
  value += words[2];
  if (auto refusal = refuse_text(value)) return *std::move(refusal);
  work.replace(words[1], value);
  if (MUTANT(redis_append_ends_expiry)) work.expire(words[1], std::nullopt);
  return Reply::integer(static_cast<int64_t>(value.size()));
}

}  // namespace kahuna::gateway::redis
