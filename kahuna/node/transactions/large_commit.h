// One run of a transaction that has arrived in pieces. Its steps are those of coordinator.h, after it
// has reserved its keys (reservations.h) and written its record. Lives on a fiber's stack.
//
//   LRG1 the record precedes all persistent intents, and names a range of positions that contains them;
//   LRG2 the record is deleted only after every intent of a commit is resolved;
//   LRG3 the response waits for the resolution while it has time, so that the client's next
//        requests meet no intents.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/ephemeral_commit.h"
#include "kahuna/node/transactions/piece_sender.h"
#include "kahuna/node/transactions/reservations.h"
#include "kahuna/node/transactions/uploads.h"
#include "kahuna/txn/upload.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

class LargeCommit {
 public:
  // All outlive it. It sets `progress` to the time of each step.
  LargeCommit(Suspend s, Service& service, TxnMessages& messages, Timestamps& timestamps,
              const Request& request, OperationId id, size_t bytes_max, Time& progress);

  // Null: the pieces are lost. `new_age` serves a transaction that has none.
  Response run(const Uploaded* uploaded, Timestamp new_age);

 private:
  Time now() const { return s_.fibers().clock().now(); }
  // Whether the anchor decides it.
  bool has_outcome() const;
  Result<> index(const Uploaded& uploaded);
  void add_reserved(std::string_view key, std::string_view position);
  void reserve(Duration lasts);
  void on_progress();
  void unlock();
  Duration time_of_next_attempt() const;
  // For these three, false is a conflict.
  Result<bool> prepare_and_check(const Uploaded& uploaded);
  Result<bool> prepare();
  Result<bool> check(const Request& piece, Timestamp at);
  // Without keys it writes the record.
  Request prepare_request(PieceSender::Keys keys) const;
  void resolve(Timestamp commit);

  Suspend s_;
  Service& service_;
  TxnMessages& messages_;
  Timestamps& timestamps_;
  const partition::Map& map_;
  const Request& request_;
  const Body<txn::Transaction> header_;
  const OperationId id_;
  const Time deadline_;
  Time& progress_;
  PieceSender sender_;
  EphemeralCommit ephemeral_;

  std::vector<const txn::Write*> writes_;
  std::map<std::string, PieceKey, std::less<>> by_position_;
  std::vector<PieceKey> keys_;  // the same, in that order
  size_t prepared_ = 0;         // only so many of them may have intents
  bool has_record_ = false;
  bool is_decided_ = false;  // such as by an older transaction that has aborted it
  txn::CommitSize size_;
  std::map<PartitionId, ReservedKeys> reserved_;
  Time renew_at_ = Time::max();
  Timestamp age_, began_, commit_;
  std::string refusal_;
};

}  // namespace kahuna::node
