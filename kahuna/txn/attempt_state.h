// The parts of an Attempt, and the steps that need several of them. Only its own files include this one.
#pragma once

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/identity.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/txn/attempt.h"
#include "kahuna/txn/attempt_locks.h"
#include "kahuna/txn/attempt_reads.h"
#include "kahuna/txn/attempt_snapshot.h"
#include "kahuna/txn/attempt_writes.h"
#include "kahuna/txn/due_keys.h"
#include "kahuna/txn/upload.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {

inline constexpr uint8_t kRead = uint8_t(wire::RequestKind::Read),
                         kRange = uint8_t(wire::RequestKind::Range),
                         kCommit = uint8_t(wire::RequestKind::Commit),
                         kReadLocal = uint8_t(wire::RequestKind::TxnRead),
                         kConfirm = uint8_t(wire::RequestKind::TxnConfirm),
                         kTimestamp = uint8_t(wire::RequestKind::Timestamp);
inline constexpr size_t kSinglePartitionReadsMax = 256;  // each names those before it
inline constexpr uint32_t kPageMax = 1000;

inline std::unexpected<Error> strange() {
  return fail(ErrorCode::kVersion, "the server's answer is malformed");
}
inline std::unexpected<Error> too_much(std::string_view verb, size_t limit, std::string_view of) {
  return fail(ErrorCode::kTooLarge, "the transaction " + std::string(verb) + " more than " +
                                        std::to_string(limit) + " " + std::string(of) +
                                        "; do it in parts");
}

inline std::unexpected<Error> conflict_error() {
  return fail(ErrorCode::kTimeout, Reason::kConflict,
              "another transaction has changed a key that this one has read");
}
inline std::unexpected<Error> read_only_error(std::string_view verb) {
  return fail(
      ErrorCode::kInvalid, Reason::kReadOnly,
      "a read-only transaction cannot " + std::string(verb) + "; run it without that option");
}

struct Attempt::State : std::enable_shared_from_this<State> {
  using Read = AttemptReads::Read;
  using Write = AttemptWrites::Write;
  using Done = Callback<void(Result<std::optional<Committed>>)>;

  State(RequestSender& its_sender, TransactionOptions its_options, Timestamp age, Restart restart)
      : sender(its_sender),
        options(std::move(its_options)),
        snapshot(restart.at),
        locks(sender, options.timeout),
        claims(sender, options, std::move(restart.claims)),
        is_first_(!age),
        age_(age),
        earlier_(std::move(restart)),
        next_{.conflict = earlier_.conflict,
              .listed_at = earlier_.listed_at,
              .due_rounds = earlier_.due_rounds} {}

  RequestSender& sender;
  const TransactionOptions options;
  AttemptReads reads;
  AttemptWrites writes;
  AttemptSnapshot snapshot;
  ExplicitLocks locks;
  AttemptClaims claims;
  struct Included {
    std::shared_ptr<const State> state;
    Timestamp as_of;
  };
  std::vector<Included> included;  // attempts over ephemeral keys
  bool drains = false;
  uint64_t import_epoch = 0;

  Timestamp age() const { return age_; }
  // It has seen that it cannot be committed.
  bool has_conflict() const { return has_conflict_; }
  bool has_met_a_lock() const { return has_met_a_lock_; }
  const std::set<Range>& certain_reads() const { return earlier_.certain; }
  bool is_single_partition() const { return !options.bucket.empty() || options.one_partition; }

  // attempt_reading.cc
  // A transaction in one bucket takes no keys of others.
  Result<> check_bucket(std::string_view key) const;
  void look(const std::string& key, Callback<void(Result<Seen>)> done);
  // attempt_numbers.cc. `earlier` counts the attempt's numbers, which may grow during a request.
  void peek_number(const std::string& key, std::function<uint64_t()> earlier,
                   Callback<void(Result<Number>)> done);
  void read_number(const std::string& key, std::function<uint64_t()> earlier,
                   Callback<void(Result<Number>)> done);
  // Sends a read of the snapshot. The first one obtains the timestamp, and others wait for it.
  void ask(Request request, Callback<void(Result<Reply>)> done);
  // Whether a reply with that due mark shows a key that must be absent (due_keys.h).
  bool must_repeat(Timestamp mark, Timestamp first_snapshot) const;
  // Sends a read at its own `at`, which is later than the snapshot (AS3).
  void ask_later(Request request, Callback<void(Result<Reply>)> done);
  // Reads the newest value of a key, or nothing, and checks that all earlier reads still hold.
  void read_single_partition(const std::string& key, bool checks_only,
                             Callback<void(Result<Reply>)> done);
  Result<> note(Range range, Read read, bool uncertain);
  // `key` may be empty.
  std::unexpected<Error> conflict_at(std::string key);
  // Returns whether there was one.
  bool forget_conflict() { return std::exchange(has_conflict_, false); }

  // attempt_listings.cc
  Result<std::string> list(Suspend s, const ListOptions& how, bool counts,
                           const std::vector<Range>& ranges);

  // attempt_claims.cc
  void lock(const std::string& key, Range range, LockMode how, Callback<void(Result<>)> done);
  // Later reads are as new as the lock.
  void on_locked();
  void claim(Callback<void(Result<ContendedKeys>)> done);
  void renew() const;
  void release_claims();
  void release();
  const Restart& next_restart();

  // attempt_commit.cc
  void commit(CommitAs how, Done done);
  void check_reads(Callback<void(Result<bool>)> done);

  // attempt_body.cc
  CommitSize commit_size() const;

 private:
  using ReadList = std::vector<flatbuffers::Offset<txn::Read>>;
  using WriteList = std::vector<flatbuffers::Offset<txn::Write>>;

  void read_snapshot(const std::string& key, Callback<void(Result<Reply>)> done);
  void assign_age(Timestamp now);
  void take_certain_time(std::string key);
  Seen seen_in(Reply& reply, Read& read) const;

  bool takes_automatic_locks() const {
    return options.restarts && !options.locks && !options.read_only && locks.session() == 0;
  }
  void send_read(Request request, Callback<void(Result<Reply>)> done);
  // The reads that the leader must validate if the snapshot moves. None: the read does not queue.
  std::optional<std::set<Range>> add_queue(Request& request) const;
  Result<> on_queued(const std::string& key, const Reply& reply, bool may_move);

  // Reads of several times are no snapshot: so they must still hold at the end.
  bool validates_reads() const {
    return options.isolation == Isolation::kSerializable || snapshot.has_several_times() ||
           is_single_partition();
  }
  bool is_validated(const Read& read) const { return validates_reads() || read.at == kLatest; }
  bool needs_confirmation() const;
  Result<> check_writes() const;
  // Of the included attempts.
  struct EphemeralSize {
    size_t reads = 0, writes = 0, bytes = 0;
  };
  EphemeralSize ephemeral_size() const;
  void add_ephemeral_claims(ClaimSet& all) const;
  void end_reading(const std::string& anchor, Done done);
  void confirm(Done done);
  void send_commit(CommitAs how, CommitSize size, Done done);
  Result<std::optional<Committed>> on_commit(Result<Reply> reply);

  static std::string confirm_body(Timestamp read_at, const std::set<Range>& ranges,
                                  uint32_t attempt);
  std::string local_read_body(bool names_earlier, bool checks_only) const;
  static flatbuffers::Offset<txn::Read> put_read(flatbuffers::FlatBufferBuilder& builder,
                                                 const Range& range, const Read& read);
  void put_fences(flatbuffers::FlatBufferBuilder& builder, ReadList& list) const;
  void put_writes(flatbuffers::FlatBufferBuilder& builder, const std::string& key,
                  const Write& last, WriteList& list) const;
  // With an upload it has no reads and writes.
  std::string body(const CommitAs& how, const Upload* upload) const;
  CommitPieces pieces(CommitAs how, CommitSize total);

  const bool is_first_;
  Timestamp age_;           // of the first attempt; 0: it has none yet
  Restart earlier_, next_;  // from the attempt before, and for the next one
  bool has_conflict_ = false, has_met_a_lock_ = false;
  uint64_t reads_sent_ = 0, reads_open_ = 0;  // with TransactionOptions::queues
};

}  // namespace kahuna::txn
