#include "kahuna/importer/rdb_keys.h"

#include <algorithm>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/rdb/builder.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"

namespace kahuna::importer {
namespace {

// False: it has expired.
Result<bool> pass_on(rdb::FileReader& file, const rdb::Record& record, const RdbJob& job,
                     WallTime wall) {
  const Time now = job.clock.now();
  const int64_t now_ms = (wall - WallTime()).millis();
  if (record.expires_ms <= now_ms && !job.holds_keys) return false;
  const auto leave_out = [&](const Error& error) -> Result<bool> {
    if (!rdb::is_unsupported(error)) return fail(error);
    job.on_left_out(record, error.text);
    return true;
  };
  const Result<std::string> name = stored_name(record);
  if (!name) return leave_out(name.error());
  job.pages.clear();
  rdb::Builder builder(job.pages, *name,
                       {job.holds_keys ? 0 : now_ms, job.persists_fields, job.unsaved_bytes_max});
  RETURN_IF_ERROR(file.read_value(builder));
  Result<std::optional<std::string>> value = builder.finish();
  if (!value) return leave_out(value.error());
  if (!*value) return false;
  StoredKey key{.name = *name, .value = **std::move(value), .is_held = job.holds_keys};
  const bool expires = record.expires_ms != rdb::kNever;
  key.expire_after(
      expires ? std::optional(std::max<int64_t>(record.expires_ms, 0) - now_ms) : std::nullopt, now,
      now_ms);
  RETURN_IF_ERROR(job.on_key(std::move(key)));
  return true;
}

}  // namespace

Result<std::string> stored_name(const rdb::Record& record) {
  using enum rdb::Record::Kind;
  if (record.kind == kFunctions) return fail(ErrorCode::kInvalid, "Kahuna has no functions");
  if (record.kind == kModuleData) return fail(ErrorCode::kInvalid, "Kahuna has no modules");
  if (record.database >= uint64_t{partition::kDatabases})
    return fail(ErrorCode::kInvalid, "Kahuna has the databases 0 to 15");
  // With a hidden name, a key could pass for a page or another database's.
  RETURN_IF_ERROR(partition::validate_plain_key(record.name));
  return partition::database_key(static_cast<int>(record.database), record.name);
}

std::string describe_key(std::string_view key, uint64_t database) {
  return "key " + (text::is_utf8(key) ? text::quoted(key) : "0x" + text::to_hex(key)) +
         " of database " + std::to_string(database);
}

std::string describe(const rdb::Record& record) {
  using enum rdb::Record::Kind;
  if (record.kind == kKey) return describe_key(record.name, record.database);
  return (record.kind == kFunctions ? "library " : "data of module ") + text::quoted(record.name);
}

Result<RdbSummary> check_rdb(rdb::Source source, bool begins_a_log) {
  rdb::FileReader file(std::move(source), begins_a_log);
  for (uint64_t keys = 0;;) {
    ASSIGN_OR_RETURN(const auto record, file.next());
    if (!record) return RdbSummary{keys, file.has_checksum(), file.size(), file.stream_database()};
    if (record->kind == rdb::Record::Kind::kKey) ++keys;
  }
}

Result<uint64_t> read_rdb_keys(rdb::Source source, const RdbJob& job) {
  const Time began = job.clock.now();
  const WallTime wall = job.clock.wall();
  rdb::FileReader file(std::move(source), job.holds_keys);
  for (uint64_t expired = 0;;) {
    ASSIGN_OR_RETURN(const auto record, file.next());
    if (!record) return expired;
    ASSIGN_OR_RETURN(const bool is_live,
                     pass_on(file, *record, job, wall + (job.clock.now() - began)));
    if (!is_live) ++expired;
  }
}

}  // namespace kahuna::importer
