#include "kahuna/node/transactions/read_check.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/partition/format/prefix_ranges.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

CheckedRead checked_read(const txn::Read& read) {
  return {text_of(read.from()),
          text_of(read.to()),
          Timestamp(read.at()),
          read.revision(),
          read.has_sum() ? std::optional(read.sum()) : std::nullopt,
          read.identity()};
}

Result<> validate(const CheckedRead& read) {
  if (read.from >= partition::user_positions() && (read.to.empty() || read.from < read.to))
    return {};
  return fail(ErrorCode::kInvalid, "the transaction is malformed");
}

flatbuffers::Offset<txn::Read> put_checked_read(flatbuffers::FlatBufferBuilder& builder,
                                                const CheckedRead& read) {
  const auto from = bytes_in(builder, read.from), to = bytes_in(builder, read.to);
  const auto start = bytes_in(builder, read.within.start), end = bytes_in(builder, read.within.end);
  return txn::CreateRead(builder, from, to, read.at.value(), read.revision, read.sum.has_value(),
                         read.sum.value_or(0), read.identity, start, end);
}

Request check_request(const ReadCheck& check, PartitionId partition,
                      const std::vector<CheckedRead>& reads) {
  const std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Read>> list;
    for (const CheckedRead& read : reads) list.push_back(put_checked_read(builder, read));
    const txn::Id id{check.id.client, check.id.sequence, check.id.birth.value()};
    return txn::CreateCheck(builder, &id, builder.CreateVector(list));
  });
  Request request = txn_request(partition::kTxnCheck, check.id, {}, body);
  request.partition = partition;
  request.at = check.at;
  request.age = check.age;
  request.regroups = true;
  request.ephemeral = check.ephemeral;
  request.limit = check.ephemeral ? 1 : 0;  // its leader confirms that it leads
  return request;
}

namespace {

Result<Body<txn::Checked>> checked_in(const Response& response) {
  if (!response.ok()) return fail(response.error);
  auto checked = Body<txn::Checked>::read(response.body);
  if (!checked) return fail(ErrorCode::kVersion, "a node's answer is malformed");
  return *std::move(checked);
}

// The part of a read that lies in the partition of its start.
std::pair<PartitionId, CheckedRead> first_part(const partition::Map& map, CheckedRead read,
                                               bool ephemeral) {
  if (ephemeral) {
    const PartitionId id = map.owner_of(partition::space_start(read.from)).id;
    return {id, std::move(read)};
  }
  const partition::Descriptor& owner = map.owner_of(read.from);
  if (!owner.end.empty() && read.to > owner.end) read.to = owner.end;
  return {owner.id, std::move(read)};
}

// A part that its partition has refused is divided again, within its own positions.
void divide_prefix_read(const partition::Map& map, const CheckedRead& read,
                        std::map<PartitionId, std::vector<CheckedRead>>& parts) {
  partition::PositionRange left = read.within;
  if (left.start.empty()) left = {std::string(partition::user_positions()), read.from};
  while (left.start < left.end) {
    const partition::Descriptor& owner = map.owner_of(left.start);
    CheckedRead& part = parts[owner.id].emplace_back(read);
    part.within = {left.start, owner.end.empty() ? left.end : std::min(left.end, owner.end)};
    left.start = part.within.end;
  }
}

// A sum depends on the order of its keys, so each partition goes on with the sum of the one before.
Result<bool> check_sum(Suspend s, const ReadCheck& check, CheckedRead read) {
  const uint64_t expected = std::exchange(*read.sum, 0);
  Regrouping regrouping(check.deadline);
  while (read.from < read.to) {
    const auto [partition, part] = first_part(check.map, read, check.ephemeral);
    const Response response =
        check.messages.cluster().call(s, check_request(check, partition, {part}), check.deadline);
    if (response.error.code == ErrorCode::kWrongPartition) {
      RETURN_IF_ERROR(regrouping.pause(s));
      continue;
    }
    ASSIGN_OR_RETURN(const auto checked, checked_in(response));
    if (!checked->holds()) return false;
    read.sum = checked->sum();
    read.from = part.to;
  }
  return read.sum == expected;
}

// Leaves the refused parts in `reads`.
Result<bool> check_once(Suspend s, const ReadCheck& check, std::vector<CheckedRead>& reads) {
  const auto parts = by_partition(check.map, std::exchange(reads, {}), check.ephemeral);
  std::vector<Request> requests;
  for (const auto& [partition, its] : parts)
    requests.push_back(check_request(check, partition, its));
  auto part = parts.begin();
  for (const Response& response :
       check.messages.cluster().call_all(s, std::move(requests), check.deadline)) {
    const std::vector<CheckedRead>& its = (part++)->second;
    if (response.error.code == ErrorCode::kWrongPartition) {
      reads.insert(reads.end(), its.begin(), its.end());
      continue;
    }
    ASSIGN_OR_RETURN(const auto checked, checked_in(response));
    if (checked->holds()) continue;
    if (check.conflict) *check.conflict = text_of(checked->conflict());
    return false;
  }
  return true;
}

}  // namespace

std::map<PartitionId, std::vector<CheckedRead>> by_partition(const partition::Map& map,
                                                             std::vector<CheckedRead> reads,
                                                             bool ephemeral) {
  std::map<PartitionId, std::vector<CheckedRead>> parts;
  for (CheckedRead& read : reads) {
    if (partition::is_prefix_range(read.from)) {
      divide_prefix_read(map, read, parts);
      continue;
    }
    do {
      auto [partition, part] = first_part(map, read, ephemeral);
      read.from = part.to;
      parts[partition].push_back(std::move(part));
    } while (read.from < read.to);
  }
  return parts;
}

Result<bool> check_reads(Suspend s, const ReadCheck& check, std::vector<CheckedRead> reads) {
  for (const CheckedRead& read : reads)
    if (read.sum)
      if (auto holds = check_sum(s, check, read); !holds || !*holds) return holds;
  std::erase_if(reads, [](const CheckedRead& read) { return read.sum.has_value(); });
  Regrouping regrouping(check.deadline);
  while (!reads.empty()) {
    if (auto holds = check_once(s, check, reads); !holds || !*holds) return holds;
    if (!reads.empty()) RETURN_IF_ERROR(regrouping.pause(s));
  }
  return true;
}

}  // namespace kahuna::node
