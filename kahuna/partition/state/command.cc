#include "kahuna/partition/state/command.h"

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/split_merge.h"
#include "runtime/check.h"
#include "runtime/old_levels.h"
#include "schemas/command_generated.h"
#include "schemas/table_writer.h"
#include "schemas/tables.h"

namespace kahuna::partition {

namespace {

// Reserved keys included: the product writes them itself.
Result<> validate_any_key(std::string_view key, SemanticLevel level) {
  if (key.empty()) return fail(ErrorCode::kInvalid, "the key is empty");
  if (key.size() > kKeyBytesMax && (key.size() > kKeyBytesMax + kHiddenPrefixBytesMax ||
                                    level < kDatabasesLevel || !is_hidden_name(key)))
    return fail(ErrorCode::kTooLarge,
                "key exceeds the limit of " + std::to_string(kKeyBytesMax) + " bytes");
  return {};
}

[[gnu::noinline]] Result<> validate_view(const CommandView& command, SemanticLevel level) {
  const Kind* kind = find_kind(command.kind);
  if (!kind || !kind->writes() || kind->level > level)
    return fail(ErrorCode::kInvalid, "unknown kind of command");
  if (!kind->is_inner) RETURN_IF_ERROR(validate_any_key(command.key, level));
  if (!kind->names.empty()) RETURN_IF_ERROR(validate_key(*kind, command.key));
  auto too_large = [](std::string_view what) {
    return fail(ErrorCode::kTooLarge, std::string(what) + " exceeds the limit of " +
                                          std::to_string(kValueBytesMax) + " bytes");
  };
  // Of a transaction several values are in the body.
  const size_t values_max = kind->checks_itself ? 2 * kValueBytesMax : kValueBytesMax;
  // The options of a put take the room of an absent comparand, so that the largest value may expire too.
  constexpr size_t kOptionsBytesMax = 1024;
  const bool body_is_free = level >= kSplitMergeLevel && command.kind == kPut &&
                            !command.if_value && command.body.size() <= kOptionsBytesMax;
  if (command.value.size() + (body_is_free ? 0 : command.body.size()) > values_max)
    return too_large("value");
  if (command.if_value && command.if_value->size() > kValueBytesMax) return too_large("if_value");
  if (kind->validate) RETURN_IF_ERROR(kind->validate(command));
  const bool has_id = command.operation.client != 0 && command.operation.sequence != 0;
  if (!has_id && !kind->is_inner)
    return fail(ErrorCode::kInvalid, "the operation id needs a client and a sequence above 0");
  if (command.operation.birth.value() >= kWatermarkMax)
    return fail(ErrorCode::kInvalid, "the request id's watermark is invalid");
  if (command.watermark.value() >= 2 * kWatermarkMax)
    return fail(ErrorCode::kInvalid, "the watermark is out of range");
  if (command.heard.value() >= kHeardMax)
    return fail(ErrorCode::kInvalid, "the timestamp is out of range");
  if (command.log_time.value() >= kLogTimeMax)
    return fail(ErrorCode::kInvalid, "the log time is out of range");
  if (command.if_revision && command.if_revision->value() < -1)
    return fail(ErrorCode::kInvalid, "revisions start at -1 (never written)");
  return {};
}

}  // namespace

Result<> validate_plain_key(std::string_view key) {
  return validate_key(key, kFirstSemanticLevel);  // which has no hidden names
}

Result<> validate_key(std::string_view key, SemanticLevel level) {
  RETURN_IF_ERROR(validate_any_key(key, level));
  if (key.starts_with(kReservedPrefix) && (level < kDatabasesLevel || !is_hidden_name(key)))
    return fail(ErrorCode::kInvalid, "keys that begin with __kahuna: are reserved");
  return {};
}

Result<> validate_key(const Kind& kind, std::string_view key) {
  // The key of a transaction's request only chooses the partition.
  if (kind.names.empty())
    return kind.checks_itself && is_sequence_key(key) ? validate_any_key(key, kCurrentSemanticLevel) : validate_key(key);
  if (!key.starts_with(kind.names))
    return fail(ErrorCode::kInvalid, "this kind of request is not about a key");
  if (key.size() == kind.names.size()) return fail(ErrorCode::kInvalid, "the name is empty");
  if (key.size() <= kKeyBytesMax) return {};
  return fail(ErrorCode::kTooLarge,
              "a name has at most " + std::to_string(kKeyBytesMax - kind.names.size()) + " bytes");
}

Result<> validate(const Command& command) {
  const Kind* kind = find_kind(command.kind);
  if (!kind || !kind->names_a_partition)
    RETURN_IF_ERROR(kind ? validate_key(*kind, command.key) : validate_key(command.key));
  CommandView view{.kind = command.kind,
                   .operation = command.operation,
                   .watermark = command.watermark,
                   .key = command.key,
                   .value = command.value,
                   .body = command.body,
                   .if_revision = command.conditions.if_revision};
  if (command.conditions.if_value) view.if_value = *command.conditions.if_value;
  return validate_view(view, kCurrentSemanticLevel);
}

[[gnu::flatten]] Payload encode(const Command& command, LogTime stamp) {
  using Field = command::Command;
  const Conditions& conditions = command.conditions;
  thread_local TableWriter writer;
  TableWriter::Table table = writer.table(writer.begin());
  table.add(Field::VT_CLIENT, command.operation.client);
  table.add(Field::VT_SEQUENCE, command.operation.sequence);
  table.add(Field::VT_BIRTH, command.operation.birth.value());
  table.add(Field::VT_WATERMARK, command.watermark.value());
  table.add(Field::VT_LOG_TIME, stamp.value());
  table.add(Field::VT_HEARD, command.heard.value());
  if (conditions.if_revision) table.add(Field::VT_IF_REVISION, conditions.if_revision->value());
  const auto key = table.link(Field::VT_KEY);
  const auto value = table.link(Field::VT_VALUE, !command.value.empty());
  const auto if_value = table.link(Field::VT_IF_VALUE, conditions.if_value.has_value());
  const auto body = table.link(Field::VT_BODY, !command.body.empty());
  table.add(Field::VT_KIND, command.kind);
  table.add(Field::VT_IF_EXISTS, conditions.if_exists);
  table.add(Field::VT_IF_ABSENT, conditions.if_absent);
  table.add(Field::VT_HAS_IF_REVISION, conditions.if_revision.has_value());
  table.end();
  writer.bytes(key, command.key);
  writer.bytes(value, command.value);
  if (if_value) writer.bytes(if_value, *conditions.if_value);
  writer.bytes(body, command.body);
  return Payload(writer.view());
}

[[gnu::flatten]] Result<CommandView> read_command(ByteView payload, SemanticLevel level) {
  if (reinterpret_cast<uintptr_t>(payload.data()) % 8 != 0)
    return fail(ErrorCode::kInvalid, "the command is not aligned");
  flatbuffers::Verifier verifier(reinterpret_cast<const uint8_t*>(payload.data()), payload.size(),
                                 /*max_depth=*/4, /*max_tables=*/4);
  if (payload.empty() || !verifier.VerifyBuffer<command::Command>(nullptr))
    return fail(ErrorCode::kInvalid, "not a command");
  const auto* fields = flatbuffers::GetRoot<command::Command>(payload.data());
  if (fields->tenant() != 0) return fail(ErrorCode::kInvalid, "unknown tenant");
  CommandView view{.kind = CommandKind(fields->kind()),
                   .operation = {.client = fields->client(),
                                 .sequence = fields->sequence(),
                                 .birth = Watermark(fields->birth())},
                   .watermark = Watermark(fields->watermark()),
                   .heard = Timestamp(fields->heard()),
                   .log_time = LogTime(fields->log_time()),
                   .key = view_of(fields->key()),
                   .value = view_of(fields->value()),
                   .body = view_of(fields->body()),
                   .if_exists = fields->if_exists(),
                   .if_absent = fields->if_absent()};
  view.level = level;
  if (fields->if_value()) view.if_value = view_of(fields->if_value());
  if (fields->has_if_revision()) view.if_revision = Revision(fields->if_revision());
  RETURN_IF_ERROR(validate_view(view, level));
  return view;
}

Result<Command> decode(ByteView payload) {
  ASSIGN_OR_RETURN(CommandView view, read_command(payload));
  Command command{.kind = view.kind,
                  .operation = view.operation,
                  .watermark = view.watermark,
                  .key = std::string(view.key),
                  .value = std::string(view.value),
                  .body = std::string(view.body),
                  .conditions = {.if_exists = view.if_exists,
                                 .if_absent = view.if_absent,
                                 .if_revision = view.if_revision}};
  if (view.if_value) command.conditions.if_value = std::string(*view.if_value);
  return command;
}

}  // namespace kahuna::partition
