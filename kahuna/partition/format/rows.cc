#include "kahuna/partition/format/rows.h"

#include <array>
#include <bit>
#include <cstring>

#include "runtime/append.h"
#include "runtime/check.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {

namespace {

using engine::RowKind;

constexpr char kFormat = 1, kRecordFormat = 2, kOperationsFormat = 2, kStateFormat = 3, kVacantFormat = 2;
constexpr char kAgesFormat = 4, kDowntimeFormat = 5, kImportFormat = 6,
               kTokenFloorFormat = 7;  // of the state
constexpr size_t kIdBytes = 8 + 8, kAgeBytes = 8 + 8;
// Of records.
constexpr char kTombstoneFlag = 1, kDeadlineFlag = 2, kLeaseFlag = 4, kTypeFlag = 8,
               kCreatedFlag = 16, kFlagsEnd = 32;
constexpr size_t kRecordValueHeader = 1 + 1 + 8;
constexpr size_t kOperationsRow = 1 + 8 + 8;
// Up to and with the outcome, in formats 1 and 2.
constexpr size_t kOperationBytes = 8 + 8 + 8 + 8 + 8 + 1, kOperationBytes2 = kOperationBytes + 8;
// Of the state's formats 1 to 7.
constexpr uint64_t kLeftBit = uint64_t{1} << 63;
constexpr std::array<size_t, 7> kStateValue{1 + 2 * 8, 1 + 3 * 8, 1 + 5 * 8, 1 + 5 * 8,
                                            1 + 5 * 8, 1 + 5 * 8, 1 + 5 * 8};
constexpr size_t kInstallValueHeader = 1 + 4 * 8;
constexpr size_t kDescriptorValueHeader = 1 + 2 * 8;
static_assert(engine::kVersionSuffixBytes == sizeof(uint64_t) * 2 + sizeof(uint32_t));

template <class T>
void append_big(std::string& out, T v) {
  append_all(out, std::byteswap(v));
}
template <class T>
T read_big(std::string_view bytes, size_t at) {
  T v = 0;
  std::memcpy(&v, bytes.data() + at, sizeof v);
  return std::byteswap(v);
}
void append_little(std::string& out, uint64_t v) {
  static_assert(std::endian::native == std::endian::little);
  append_all(out, v);
}
uint64_t read_little(std::string_view bytes, size_t at) {
  uint64_t v = 0;
  std::memcpy(&v, bytes.data() + at, sizeof v);
  return v;
}
char kind_byte(RowKind kind) {
  return char(kind);
}

}  // namespace

std::string rows_from(RowKind kind, std::string_view position) {
  std::string row(1, kind_byte(kind));
  row.append(position);
  return row;
}

std::string rows_after(RowKind kind, std::string_view position) {
  CHECK(position.ends_with('\x01'));
  std::string row = rows_from(kind, position);
  row.back() = '\x02';
  return row;
}

std::pair<std::string, std::string> operations_rows_of(PartitionId id) {
  std::string from(1, kind_byte(RowKind::kOperations));
  append_big(from, id.value());
  // No stamp reaches the highest number.
  return {from, from + std::string(8, '\xff')};
}

engine::RowRange reply_rows_of(const Descriptor& descriptor) {
  return {rows_from(RowKind::kReply, descriptor.start),
          descriptor.end.empty() ? std::string(1, char(uint8_t(RowKind::kReply) + 1))
                                 : rows_from(RowKind::kReply, descriptor.end)};
}

std::string make_reply_row(std::string_view position, const OperationId& id) {
  std::string row = rows_from(RowKind::kReply, position);
  append_big(row, id.client);
  append_big(row, id.sequence);
  return row;
}

std::string make_reply_value(const ReplyRow& reply) {
  return make_number_value(reply.deadline.value()).append(reply.reply);
}

std::string_view position_in_reply_row(std::string_view row) {
  return row.substr(1, row.size() - 1 - kIdBytes);
}

ReplyRow read_reply_value(std::string_view value) {
  return {LogTime(read_little(value, 0)), value.substr(8)};
}

std::vector<engine::RowRange> rows_of(const Descriptor& descriptor) {
  std::string records_end = descriptor.end.empty()
                                ? std::string(1, char(uint8_t(RowKind::kRecord) + 1))
                                : rows_from(RowKind::kRecord, descriptor.end);
  std::string state = make_state_row(descriptor.id);
  std::vector<engine::RowRange> ranges;
  ranges.emplace_back(rows_from(RowKind::kRecord, descriptor.start), std::move(records_end));
  for (const RowKind kind : {RowKind::kIntent, RowKind::kTransaction})
    ranges.emplace_back(rows_from(kind, descriptor.start),
                        descriptor.end.empty() ? std::string(1, char(uint8_t(kind) + 1))
                                               : rows_from(kind, descriptor.end));
  ranges.push_back(reply_rows_of(descriptor));
  ranges.push_back(operations_rows_of(descriptor.id));
  ranges.emplace_back(state, state + '\0');
  std::string members = make_members_row(descriptor.id);
  ranges.emplace_back(members, members + '\0');
  std::string own = make_descriptor_row(descriptor.id);
  ranges.emplace_back(own, own + '\0');
  std::string horizon = make_horizon_row(descriptor.id);
  ranges.emplace_back(horizon, horizon + '\0');
  std::string merges = make_merges_row(descriptor.id);
  ranges.emplace_back(merges, merges + '\0');
  return ranges;
}

void put_descriptor(const Descriptor& descriptor, engine::WriteBatch& batch) {
  std::string value;
  make_descriptor_value(descriptor, value);
  batch.put(make_descriptor_row(descriptor.id), value);
}

[[gnu::flatten]] void make_record_row(std::string_view position, Timestamp version, Index index, uint32_t ordinal,
                     std::string& row) {
  assign_all(row, kind_byte(RowKind::kRecord), position, std::byteswap(~version.value()),
             std::byteswap(~index.value()), std::byteswap(~ordinal));
}

[[gnu::flatten]] void make_record_value(const RecordRow& record, std::string& value) {
  const Fields& fields = record.fields;
  const bool created_earlier =
      !record.tombstone && record.created != Origin{record.version, record.revision};
  assign_all(value, kRecordFormat, record.tombstone ? kTombstoneFlag : char{0}, record.revision.value());
  char& flags = value[1];
  const auto name = [&flags](char flag) { flags = static_cast<char>(flags | flag); };
  if (fields.deadline) name(kDeadlineFlag);
  if (fields.lease != 0) name(kLeaseFlag);
  if (fields.type != 0) name(kTypeFlag);
  if (created_earlier) name(kCreatedFlag);
  if (fields.deadline) append_little(value, fields.deadline.value());
  if (fields.lease != 0) append_little(value, fields.lease);
  if (fields.type != 0) value.push_back(static_cast<char>(fields.type));
  if (created_earlier)
    append_all(value, record.created.version.value(), record.created.revision.value());
  value.append(record.value);
}

std::string make_mortal_row(PartitionId id, LogTime deadline, std::string_view position,
                            DeadlineSet set) {
  std::string row;
  row.reserve(1 + 8 + 1 + 8 + position.size());
  row += kind_byte(set == DeadlineSet::kAll ? RowKind::kMortal : RowKind::kIndexes);
  append_big(row, id.value());
  if (set == DeadlineSet::kUrgent) row += char(IndexesPart::kUrgentDeadlines);
  append_big(row, deadline.value());
  row.append(position);
  return row;
}

std::string make_number_value(uint64_t number) {
  std::string value;
  append_little(value, number);
  return value;
}

std::string make_space_row(PartitionId id, std::string_view space) {
  std::string row(1, kind_byte(RowKind::kSpaces));
  append_big(row, id.value());
  row.append(space);
  return row;
}

std::string make_derived_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kDerived));
  append_big(row, id.value());
  return row;
}

std::string make_indexes_row(PartitionId id, IndexesPart part) {
  std::string row(1, kind_byte(RowKind::kIndexes));
  append_big(row, id.value());
  return row + char(part);
}

std::string make_horizon_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kHorizon));
  append_big(row, id.value());
  return row;
}

std::string make_merges_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kMerges));
  append_big(row, id.value());
  return row;
}

void make_operations_row(PartitionId id, Watermark highest, std::string& row) {
  row.assign(1, kind_byte(RowKind::kOperations));
  append_big(row, id.value());
  append_big(row, highest.value());
}

void begin_operations_value(std::string& value) {
  value.assign(1, kOperationsFormat);
}

[[gnu::flatten]] void append_operation(const OperationRow& operation, std::string& value) {
  const auto& [client, sequence, stamp, reply] = operation;
  append_all(value, client, sequence, stamp.value(), reply.stamp.value(), reply.version.value(),
             reply.revision.value(), char(reply.outcome), char(reply.body.size()), reply.body);
}

std::string make_state_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kState));
  append_big(row, id.value());
  return row;
}

void make_state_value(const StateRow& state, std::string& value) {
  value.assign(1, kAgesFormat);
  append_little(value, state.last.value());
  append_little(value, state.floor.value());
  append_little(value, state.log_time.value());
  append_little(value, state.level.value());
  append_little(value, state.version.value());
  append_little(value, static_cast<uint64_t>(state.first_token.value()));
  append_little(value, state.ephemeral_begins | (state.ephemeral_left ? kLeftBit : 0));
  append_little(value, state.purged.value());
  // An ephemeral store may have its partition's floor before it has the level.
  if (state.token_floor.value() != 0 && state.level >= kTokenFloorLevel)
    value[0] = kTokenFloorFormat;
  else if (state.import_epoch != 0)
    value[0] = kImportFormat;
  else if (state.level >= kDowntimeLevel && !state.downtime.empty())
    value[0] = kDowntimeFormat;
  if (value[0] >= kImportFormat) append_little(value, state.import_epoch);
  if (value[0] >= kTokenFloorFormat)
    append_little(value, static_cast<uint64_t>(state.token_floor.value()));
  if (value[0] >= kDowntimeFormat) state.downtime.append_to(value);
  for (const ReplyAges::Step& step : state.ages.steps)
    append_all(value, step.first.value(), step.deadline.value());
}

std::string make_members_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kMembers));
  append_big(row, id.value());
  return row;
}

std::string make_descriptor_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kDescriptor));
  append_big(row, id.value());
  return row;
}

void make_descriptor_value(const Descriptor& descriptor, std::string& value) {
  value.assign(1, kFormat);
  append_little(value, descriptor.generation);
  append_little(value, descriptor.start.size());
  value.append(descriptor.start);
  value.append(descriptor.end);
}

std::string make_install_row(PartitionId id) {
  std::string row(1, kind_byte(RowKind::kInstall));
  append_big(row, id.value());
  return row;
}

void make_install_value(const InstallRow& install, std::string& value) {
  value.assign(1, install.vacant ? kVacantFormat : kFormat);
  append_little(value, install.stream);
  append_little(value, install.position.index.value());
  append_little(value, install.position.term.value());
  append_little(value, install.parts);
  value.append(install.last_row);
}

std::string_view position_in_record_row(std::string_view row) {
  if (row.size() <= 1 + engine::kVersionSuffixBytes) return {};
  return row.substr(1, row.size() - 1 - engine::kVersionSuffixBytes);
}

Timestamp version_in_record_row(std::string_view row) {
  return Timestamp(~read_big<uint64_t>(row, row.size() - engine::kVersionSuffixBytes));
}

Index index_in_record_row(std::string_view row) {
  return Index(~read_big<uint64_t>(row, row.size() - engine::kVersionSuffixBytes + 8));
}

uint32_t ordinal_in_record_row(std::string_view row) {
  return ~read_big<uint32_t>(row, row.size() - sizeof(uint32_t));
}

std::optional<RecordRow> read_record_row(std::string_view row, std::string_view value) {
  if (position_in_record_row(row).empty() || value.size() < kRecordValueHeader) return std::nullopt;
  const char format = value[0], flags = value[1];
  const char known = format == kFormat         ? kTombstoneFlag
                     : format == kRecordFormat ? static_cast<char>(kFlagsEnd - 1)
                                               : '\0';
  if (known == '\0' || (flags & ~known) != 0) return std::nullopt;
  RecordRow record{
      .tombstone = (flags & kTombstoneFlag) != 0,
      .revision = Revision(int64_t(read_little(value, 2))),
      .version = version_in_record_row(row)};
  record.created = {record.version, record.revision};
  value.remove_prefix(kRecordValueHeader);
  const size_t fields = ((flags & kDeadlineFlag) != 0 ? 8 : 0) +
                        ((flags & kLeaseFlag) != 0 ? 8 : 0) + ((flags & kTypeFlag) != 0 ? 1 : 0) +
                        ((flags & kCreatedFlag) != 0 ? 16 : 0);
  if (value.size() < fields) return std::nullopt;
  const auto next = [&value] {
    const uint64_t number = read_little(value, 0);
    value.remove_prefix(8);
    return number;
  };
  if ((flags & kDeadlineFlag) != 0) record.fields.deadline = LogTime(next());
  if ((flags & kLeaseFlag) != 0) record.fields.lease = next();
  if ((flags & kTypeFlag) != 0) {
    record.fields.type = static_cast<uint8_t>(value[0]);
    value.remove_prefix(1);
  }
  if ((flags & kCreatedFlag) != 0) {
    record.created.version = Timestamp(next());
    record.created.revision = Revision(int64_t(next()));
  }
  record.value = value;
  return record;
}

std::optional<uint64_t> read_number_value(std::string_view value) {
  if (value.size() != 8) return std::nullopt;
  return read_little(value, 0);
}

PartitionId partition_in_row(std::string_view row) {
  return PartitionId(row.size() > 8 ? read_big<uint64_t>(row, 1) : 0);
}

std::pair<LogTime, std::string_view> read_mortal_row(std::string_view row) {
  const size_t at = row.front() == kind_byte(RowKind::kMortal) ? 1 + 8 : 1 + 8 + 1;
  return {LogTime(read_big<uint64_t>(row, at)), row.substr(at + 8)};
}

std::optional<Watermark> read_operations_row(std::string_view row, std::string_view value,
                                             std::deque<OperationRow>& operations) {
  if (row.size() != kOperationsRow || value.size() <= 1) return std::nullopt;
  const bool is_second = value[0] == kOperationsFormat;
  if (!is_second && value[0] != kFormat) return std::nullopt;
  const size_t fixed = is_second ? kOperationBytes2 : kOperationBytes;
  Watermark highest(read_big<uint64_t>(row, kOperationsRow - 8)), before;
  for (size_t at = 1, end; at < value.size(); at = end) {
    end = at + fixed + (is_second ? 1 : 0);
    if (end > value.size()) return std::nullopt;
    const size_t rest = at + fixed - 9;  // revision, outcome
    auto outcome = Outcome(value[rest + 8]);
    const bool known = outcome == Outcome::kDone || outcome == Outcome::kNotSet ||
                       outcome == Outcome::kNotFound || (is_second && outcome == Outcome::kUnfit);
    const size_t body = is_second ? uint8_t(value[end - 1]) : 0;
    if (!known || body > kReplyBodyBytesMax || value.size() - end < body) return std::nullopt;
    end += body;
    const Watermark stamp(read_little(value, at + 24));
    operations.push_back(
        {.client = read_little(value, at),
         .sequence = read_little(value, at + 8),
         .stamp = Watermark(read_little(value, at + 16)),
         .reply = {.outcome = outcome,
                   .revision = Revision(int64_t(read_little(value, rest))),
                   .stamp = stamp,
                   .version = Timestamp(is_second ? read_little(value, at + 32) : stamp.value()),
                   .body = std::string(value.substr(end - body, body))}});
    if (operations.back().stamp <= before || operations.back().stamp > highest) return std::nullopt;
    before = operations.back().stamp;
  }
  if (before != highest) return std::nullopt;
  return highest;
}

bool is_newer_state_value(std::string_view value, SemanticLevel known) {
  const int format = known < kDowntimeLevel ? kAgesFormat : kTokenFloorFormat;
  return !value.empty() && uint8_t(value[0]) > format;
}

std::optional<StateRow> read_state_value(std::string_view value) {
  const size_t format = value.empty() ? 0 : uint8_t(value[0]);
  if (format < 1 || format > kStateValue.size()) return std::nullopt;
  const size_t least = kStateValue[format - 1];
  ReplyAges ages;
  std::optional<Downtime> downtime = Downtime();
  uint64_t import_epoch = 0, token_floor = 0;
  if (format >= kAgesFormat) {
    const size_t fixed = least + 24;
    const size_t added = (format >= kImportFormat ? 8 : 0) + (format >= kTokenFloorFormat ? 8 : 0);
    if (value.size() < fixed + added) return std::nullopt;
    if (format >= kImportFormat) import_epoch = read_little(value, fixed);
    if (format >= kTokenFloorFormat) token_floor = read_little(value, fixed + 8);
    std::string_view rest = value.substr(fixed + added);
    if (format >= kDowntimeFormat) downtime = Downtime::take_from(rest);
    if (!downtime || rest.size() % kAgeBytes != 0) return std::nullopt;
    for (size_t at = 0; at < rest.size(); at += kAgeBytes)
      ages.steps.push_back({Watermark(read_little(rest, at)), LogTime(read_little(rest, at + 8))});
    value = value.substr(0, fixed);
  }
  const bool has_purged = format >= 3 && value.size() == least + 24;
  const bool has_more = has_purged || (format >= 3 && value.size() == least + 16);
  if (value.size() != least && !has_more) return std::nullopt;
  StateRow state{.last = Watermark(read_little(value, 1)), .floor = Watermark(read_little(value, 9))};
  state.ages = std::move(ages);
  state.downtime = *std::move(downtime);
  state.import_epoch = import_epoch;
  state.token_floor = Revision(static_cast<int64_t>(token_floor));
  if (format >= 2) state.log_time = LogTime(read_little(value, 17));
  state.version = Timestamp(state.last.value());  // which were the versions
  if (format >= 3) {
    state.level = SemanticLevel(read_little(value, 25));
    state.version = Timestamp(read_little(value, 33));
    if (has_more) {
      state.first_token = Revision(static_cast<int64_t>(read_little(value, least)));
      state.ephemeral_begins = read_little(value, least + 8) & ~kLeftBit;
      state.ephemeral_left = (read_little(value, least + 8) & kLeftBit) != 0;
      if (has_purged) state.purged = Timestamp(read_little(value, least + 16));
    }
  }
  return state;
}

std::optional<Descriptor> read_descriptor_value(PartitionId id, std::string_view value) {
  if (value.size() < kDescriptorValueHeader || value[0] != kFormat) return std::nullopt;
  const uint64_t start = read_little(value, 9);
  const std::string_view positions = value.substr(kDescriptorValueHeader);
  if (start > positions.size()) return std::nullopt;
  return Descriptor{.id = id,
                    .generation = read_little(value, 1),
                    .start = std::string(positions.substr(0, start)),
                    .end = std::string(positions.substr(start))};
}

std::optional<InstallRow> read_install_value(std::string_view value) {
  if (value.size() < kInstallValueHeader || (value[0] != kFormat && value[0] != kVacantFormat))
    return std::nullopt;
  return InstallRow{.stream = read_little(value, 1),
                    .position = {Index(read_little(value, 9)), Term(read_little(value, 17))},
                    .parts = read_little(value, 25),
                    .last_row = std::string(value.substr(kInstallValueHeader)),
                    .vacant = value[0] == kVacantFormat};
}

bool is_well_formed(std::string_view row, std::string_view value) {
  if (row.empty()) return false;
  std::deque<OperationRow> operations;
  switch (engine::RowKind(static_cast<uint8_t>(row[0]))) {
    case engine::RowKind::kRecord: return read_record_row(row, value).has_value();
    case engine::RowKind::kIntent: return Body<txn::Intent>::read(value).has_value();
    case engine::RowKind::kTransaction: return Body<txn::Record>::read(value).has_value();
    case engine::RowKind::kReply: return row.size() > 1 + kIdBytes && value.size() >= 8;
    case engine::RowKind::kOperations:
      return read_operations_row(row, value, operations).has_value();
    case engine::RowKind::kState: return read_state_value(value).has_value();
    case engine::RowKind::kMembers: return !value.empty();
    case engine::RowKind::kDescriptor: return read_descriptor_value({}, value).has_value();
    case engine::RowKind::kMortal: return value.empty() && row.size() > 1 + 8 + 8;
    case engine::RowKind::kHorizon: return read_number_value(value).has_value();
    case engine::RowKind::kMerges: return decode_merges(value).has_value();
    case engine::RowKind::kDeadNames: return read_number_value(value).has_value();
    case engine::RowKind::kLiveNames:
    case engine::RowKind::kIndexes: return !value.empty();
    case engine::RowKind::kSpaces:
    case engine::RowKind::kDerived: return value.empty();
    default: return false;
  }
}

}  // namespace kahuna::partition
