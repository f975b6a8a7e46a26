// The keys of a transaction that has arrived in pieces (commit_run.h). It reserves them
// (reservations.h), writes its record, and sends each step in small log entries.
//
//   LRG1 the record precedes all persistent intents, and names a range of positions that contains them;
//   LRG2 the record is deleted only after every intent of a commit is resolved;
//   LRG3 the response waits for the resolution while it has time, so that the client's next
//        requests meet no intents.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/node/transactions/commit_run.h"
#include "kahuna/node/transactions/piece_sender.h"
#include "kahuna/node/transactions/reservations.h"
#include "kahuna/node/transactions/uploads.h"
#include "kahuna/txn/upload.h"

namespace kahuna::node {

class LargeCommit final : public CommitKeys {
 public:
  // All outlive it. `uploaded` is null if the pieces are lost, and the run then aborts. It sets
  // `progress` to the time of each step.
  LargeCommit(CommitRun& run, const Uploaded* uploaded, Time& progress);

  Result<> begin() override;
  bool needs_decision() const override { return !uploaded_ || !writes_.empty(); }
  Result<bool> prepare() override;
  Result<bool> check(Timestamp at) override;
  void end(const std::optional<TxnOutcome>& outcome, bool has_failed) override;

 private:
  Result<> index();
  void add_reserved(std::string_view key, std::string_view position);
  void reserve(Duration lasts);
  void on_progress();
  void unlock();
  Duration time_of_next_attempt() const;
  std::vector<std::string_view> sample_keys() const;
  Result<bool> prepare_persistent();
  Result<bool> check_piece(const Request& piece, Timestamp at);
  void resolve(Timestamp commit);

  CommitRun& run_;
  TxnMessages& messages_;
  const partition::Map& map_;
  const Uploaded* const uploaded_;
  Time& progress_;
  PieceSender sender_;

  std::vector<const txn::Write*> writes_;
  std::map<std::string, PieceKey, std::less<>> by_position_;
  std::vector<PieceKey> keys_;  // the same, in that order
  size_t prepared_ = 0;         // only so many of them may have intents
  bool has_record_ = false;
  bool is_decided_ = false;  // such as by an older transaction that has aborted it
  txn::CommitSize size_;
  std::map<PartitionId, ReservedKeys> reserved_;
  Time renew_at_ = Time::max();
  Timestamp began_;
};

}  // namespace kahuna::node
