#include "kahuna/partition/indexes/operation_merge.h"

#include <algorithm>
#include <array>
#include <map>

#include "runtime/probe.h"
#include "runtime/varint.h"

namespace kahuna::partition {
namespace {

using PackedNumbers = std::array<uint64_t, 7>;

PackedNumbers numbers_of(const OperationRow& row) {
  return {row.client,
          row.sequence,
          row.stamp.value(),
          static_cast<uint64_t>(row.reply.outcome),
          static_cast<uint64_t>(row.reply.revision.value()),
          row.reply.stamp.value(),
          row.reply.version.value()};
}

OperationRow operation_of(const PackedNumbers& numbers, std::string_view body) {
  const auto [client, sequence, stamp, outcome, revision, reply_stamp, version] = numbers;
  return {.client = client,
          .sequence = sequence,
          .stamp = Watermark(stamp),
          .reply = {.outcome = static_cast<Outcome>(outcome),
                    .revision = Revision(static_cast<int64_t>(revision)),
                    .stamp = Watermark(reply_stamp),
                    .version = Timestamp(version),
                    .body = std::string(body)}};
}

bool is_recorded(Outcome outcome) {
  using enum Outcome;
  return outcome == kDone || outcome == kNotSet || outcome == kNotFound || outcome == kUnfit;
}

}  // namespace

std::string pack_operations(const OperationTable& table, Watermark floor, size_t bytes_max) {
  std::string records;
  PackedNumbers before{};
  for (size_t place = table.size(); place-- > 0;) {
    const OperationRow row = table[place];
    const PackedNumbers numbers = numbers_of(row);
    const size_t size = records.size();
    for (size_t i = 0; i < numbers.size(); ++i) {
      const uint64_t difference = numbers[i] - before[i];
      append_varint(records, (difference << 1) ^ (0 - (difference >> 63)));
    }
    append_varint(records, row.reply.body.size());
    records += row.reply.body;
    before = numbers;
    if (records.size() <= bytes_max) continue;
    SOMETIMES(merge_leaves_old_operations_behind);
    records.resize(size);
    floor = row.stamp;
    break;
  }
  std::string packed;
  append_varint(packed, floor.value());
  return packed + records;
}

Watermark packed_floor(std::string_view packed) {
  uint64_t floor = 0;
  return Watermark(take_varint(packed, floor) ? floor : 0);
}

std::optional<CarriedOperations> unpack_operations(std::string_view bytes) {
  uint64_t floor = 0;
  if (!take_varint(bytes, floor)) return std::nullopt;
  CarriedOperations carried{.floor = Watermark(floor)};
  Watermark newer(UINT64_MAX);
  for (PackedNumbers numbers{}; !bytes.empty();) {
    for (uint64_t& number : numbers) {
      uint64_t zigzag = 0;
      if (!take_varint(bytes, zigzag)) return std::nullopt;
      number += (zigzag >> 1) ^ (0 - (zigzag & 1));
    }
    uint64_t length = 0;
    if (!take_varint(bytes, length) || length > std::min(bytes.size(), kReplyBodyBytesMax))
      return std::nullopt;
    const OperationRow& row =
        carried.records.emplace_back(operation_of(numbers, bytes.substr(0, length)));
    bytes.remove_prefix(length);
    if (row.stamp >= newer || row.stamp <= carried.floor || !is_recorded(row.reply.outcome))
      return std::nullopt;
    newer = row.stamp;
  }
  std::ranges::reverse(carried.records);
  return carried;
}

Watermark merge_operations(OperationTable& table, Watermark floor, CarriedOperations theirs,
                           size_t records_max) {
  floor = std::max(floor, theirs.floor);
  while (table.size() > 0 && table.oldest_stamp() <= floor) table.evict_oldest();
  std::vector<OperationRow>& rows = theirs.records;
  // The halves of a split share their earlier records. A merge may have raised the stamp of one copy, and the
  // higher stamp stays (OM1).
  std::map<std::pair<uint64_t, uint64_t>, Watermark> shared;
  std::erase_if(rows, [&](const OperationRow& row) {
    if (!table.find(row.client, row.sequence)) return false;
    shared[{row.client, row.sequence}] = row.stamp;
    return true;
  });
  for (; table.size() > 0; table.evict_oldest()) {
    OperationRow& row = rows.emplace_back(table[0]);
    if (const auto copy = shared.find({row.client, row.sequence}); copy != shared.end())
      row.stamp = std::max(row.stamp, copy->second);
  }
  std::ranges::stable_sort(rows, {}, &OperationRow::stamp);
  if (rows.size() > records_max) floor = std::max(floor, rows[rows.size() - records_max - 1].stamp);
  Watermark last = floor;
  for (OperationRow& row : rows) {
    if (row.stamp <= floor) continue;
    last = row.stamp = std::max(row.stamp, last.next());
    table.append(row);
  }
  return floor;
}

}  // namespace kahuna::partition
