// Commands on the expiry of single fields of a hash.
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/field_arguments.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

// The replies for one field.
constexpr int64_t kNoField = -2, kNoDeadline = -1, kNotChanged = 0, kChanged = 1, kDeleted = 2;

// Changes the deadlines in one hash, and sends one event for each kind of change.
class DeadlineChanges {
 public:
  DeadlineChanges(Database& db, Collection& hash) : db_(db), hash_(hash) {}

  // The field exists. A deadline that is over deletes it.
  Result<int64_t> expire(std::string_view field, int64_t deadline_ms) {
    if (deadline_ms <= db_.now_ms()) {
      RETURN_IF_ERROR(hash_.erase(field));
      has_deleted_ = true;
      return kDeleted;
    }
    RETURN_IF_ERROR(hash_.set_deadline(field, deadline_ms));
    has_expired_ = true;
    return kChanged;
  }
  Result<int64_t> persist(const Element& field) {
    if (field.expires_ms == 0) return kNoDeadline;
    RETURN_IF_ERROR(hash_.set_deadline(field.name, 0));
    has_persisted_ = true;
    return kChanged;
  }
  Result<> put(const Element& field) {
    RETURN_IF_ERROR(within_limits(hash_.put(field)));
    has_set_ = true;
    return {};
  }
  Result<> finish() {
    if (has_set_) db_.notify(hash_.key(), "hset");
    if (has_persisted_) db_.notify(hash_.key(), "hpersist");
    if (has_expired_) db_.notify(hash_.key(), "hexpire");
    if (has_deleted_) db_.notify(hash_.key(), "hdel");
    if (!has_set_ && !has_persisted_ && !has_expired_ && !has_deleted_) return {};
    return store(db_, hash_);
  }

 private:
  Database& db_;
  Collection& hash_;
  bool has_set_ = false, has_persisted_ = false, has_expired_ = false, has_deleted_ = false;
};

// A field without a deadline lives longest.
bool allows_deadline(const FieldCommand& command, int64_t present_ms) {
  switch (command.condition) {
    case FieldCommand::Condition::kIfAbsent: return present_ms == 0;
    case FieldCommand::Condition::kIfPresent: return present_ms != 0;
    case FieldCommand::Condition::kIfLater:
      return present_ms != 0 && command.deadline_ms > present_ms;
    case FieldCommand::Condition::kIfEarlier:
      return present_ms == 0 || command.deadline_ms < present_ms;
    case FieldCommand::Condition::kNone: break;
  }
  return true;
}

// Replies with the number that `of` returns for each field that exists.
template <class Of>
Result<Reply> number_for_each(Collection& hash, Args fields, Of of) {
  std::vector<Reply> numbers;
  for (const std::string_view field : fields) {
    ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(field));
    ASSIGN_OR_RETURN(const int64_t number,
                     found ? of(Element{.name = field, .expires_ms = found->expires_ms})
                           : Result<int64_t>(kNoField));
    numbers.push_back(Reply::integer(number));
  }
  return Reply::list(std::move(numbers));
}

// HPEXPIRE, HEXPIREAT and HPEXPIREAT, too.
Result<Reply> hexpire(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const FieldCommand command, parse_hexpire(args, db.now_ms()));
  DeadlineChanges changes(db, hash);
  const auto change = [&](const Element& field) -> Result<int64_t> {
    if (!allows_deadline(command, field.expires_ms)) return kNotChanged;
    return changes.expire(field.name, command.deadline_ms);
  };
  ASSIGN_OR_RETURN(Reply reply, number_for_each(hash, command.fields, change));
  RETURN_IF_ERROR(changes.finish());
  return reply;
}

Result<Reply> hpersist(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const Args fields, parse_fields(args));
  DeadlineChanges changes(db, hash);
  const auto change = [&](const Element& field) { return changes.persist(field); };
  ASSIGN_OR_RETURN(Reply reply, number_for_each(hash, fields, change));
  RETURN_IF_ERROR(changes.finish());
  return reply;
}

// HTTL and its like. Seconds are rounded up.
template <int64_t kUnitMs, bool kIsMoment>
Result<Reply> field_time(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const Args fields, parse_fields(args));
  return number_for_each(hash, fields, [&](const Element& field) -> Result<int64_t> {
    if (field.expires_ms == 0) return kNoDeadline;
    return (field.expires_ms - (kIsMoment ? 0 : db.now_ms()) + kUnitMs - 1) / kUnitMs;
  });
}

Result<Reply> hgetex(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const FieldCommand command, parse_get_or_set(args, db.now_ms()));
  DeadlineChanges changes(db, hash);
  std::vector<Reply> values;
  for (const std::string_view field : command.fields) {
    ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(field));
    values.push_back(found ? bulk_reply(found->value) : Reply::nil());
    RETURN_IF_ERROR(reserve_element(db, values.back().text.size()));
    if (found && command.expiry == FieldCommand::Expiry::kAt)
      RETURN_IF_ERROR(changes.expire(field, command.deadline_ms));
    if (found && command.expiry == FieldCommand::Expiry::kPersist)
      RETURN_IF_ERROR(changes.persist(*found));
  }
  RETURN_IF_ERROR(changes.finish());
  return Reply::list(std::move(values));
}

Result<bool> allows_fields(const FieldCommand& command, Collection& hash) {
  if (command.condition == FieldCommand::Condition::kNone) return true;
  for (size_t i = 0; i < command.fields.size(); i += 2) {
    ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(command.fields[i]));
    if (found.has_value() != (command.condition == FieldCommand::Condition::kIfPresent))
      return false;
  }
  return true;
}

Result<Reply> hsetex(Args args, Database& db) {
  ASSIGN_OR_RETURN(const FieldCommand command, parse_get_or_set(args, db.now_ms()));
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const bool is_allowed, allows_fields(command, hash));
  if (!is_allowed) return count_reply(0);
  DeadlineChanges changes(db, hash);
  for (size_t i = 0; i < command.fields.size(); i += 2) {
    Element field{.name = command.fields[i], .value = command.fields[i + 1]};
    if (command.expiry == FieldCommand::Expiry::kKeep) {
      ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(field.name));
      field.expires_ms = found ? found->expires_ms : 0;
    }
    RETURN_IF_ERROR(changes.put(field));
    if (command.expiry == FieldCommand::Expiry::kAt)
      RETURN_IF_ERROR(changes.expire(field.name, command.deadline_ms));
  }
  RETURN_IF_ERROR(changes.finish());
  return count_reply(1);
}

}  // namespace

std::span<const Row> field_expiry_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"hexpire", -6, kWrites, hexpire},
      {"hpexpire", -6, kWrites, hexpire},
      {"hexpireat", -6, kWrites, hexpire},
      {"hpexpireat", -6, kWrites, hexpire},
      {"hpersist", -5, kWrites, hpersist},
      {"httl", -5, kReads, field_time<1000, false>},
      {"hpttl", -5, kReads, field_time<1, false>},
      {"hexpiretime", -5, kReads, field_time<1000, true>},
      {"hpexpiretime", -5, kReads, field_time<1, true>},
      {"hgetex", -5, kWrites, hgetex},
      {"hsetex", -6, kWrites, hsetex},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
