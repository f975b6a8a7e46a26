// Validates the reads of a transaction at a timestamp, in the partitions that now own them. Runs in a fiber.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::txn {
struct Read;  // schemas/txn.fbs
}

namespace kahuna::node {

// As txn::Read (schemas/txn.fbs).
struct CheckedRead {
  static constexpr int64_t kAnyRevision = -2;
  std::string from, to;  // positions; `to` empty: `from` alone
  Timestamp at;
  int64_t revision = kAnyRevision;
  std::optional<uint64_t> sum = {};
  uint64_t identity = 0;
  partition::PositionRange within = {};  // of a prefix range's part: the positions that it checks
};

struct ReadCheck {
  TxnMessages& messages;
  const partition::Map& map;
  OperationId id;  // the intents of this run do not count
  Timestamp age, at;
  Time deadline;
  std::string* conflict = nullptr;  // gets the key that has changed
  bool ephemeral = false;           // then `at` is kLatest
};

CheckedRead checked_read(const txn::Read& read);
// For the positions that a client names.
Result<> validate(const CheckedRead& read);
flatbuffers::Offset<txn::Read> put_checked_read(flatbuffers::FlatBufferBuilder& builder,
                                                const CheckedRead& read);
Request check_request(const ReadCheck& check, PartitionId partition,
                      const std::vector<CheckedRead>& reads);

// The parts of the reads by partition.
std::map<PartitionId, std::vector<CheckedRead>> by_partition(const partition::Map& map,
                                                             std::vector<CheckedRead> reads,
                                                             bool ephemeral = false);

Result<bool> check_reads(Suspend s, const ReadCheck& check, std::vector<CheckedRead> reads);

}  // namespace kahuna::node
