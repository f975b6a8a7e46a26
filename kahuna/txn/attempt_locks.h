// The locks that one attempt holds, and the requests about them. No reply to a release or a renewal
// is awaited, because a lock only saves attempts, and expires.
#pragma once

#include <map>
#include <set>
#include <string>

#include "kahuna/txn/attempt.h"
#include "kahuna/txn/attempt_reads.h"
#include "kahuna/txn/attempt_writes.h"

namespace kahuna::txn {

// A commit that is sent just before the deadline still gets its outcome.
inline constexpr Duration kCommitTimeoutMin = Duration::seconds(1);

// The locks that a program takes itself.
class ExplicitLocks {
 public:
  ExplicitLocks(RequestSender& sender, Duration timeout) : sender_(sender), timeout_(timeout) {}

  // Names their owner; 0: the attempt has requested none.
  uint64_t session() const { return session_; }
  bool holds(std::string_view key) const { return keys_.contains(key); }
  ClaimSet ranges() const;

  void join(uint64_t session) { session_ = session; }
  // `key` lies in the range, and routes the request.
  Request request(Timestamp age, const std::string& key, const Range& range, LockMode how);
  void on_granted(const std::string& key) { keys_.insert(key); }
  // A commit releases the locks where it writes.
  void on_committed(const AttemptWrites& writes);
  void release(Timestamp age);

 private:
  Request make(uint8_t kind, Timestamp age, const std::string& key, const Range& range,
               LockMode how) const;

  RequestSender& sender_;
  const Duration timeout_;
  uint64_t session_ = 0;
  std::set<std::string, std::less<>> keys_;  // inside its locks
  std::map<Range, std::string> ranges_;      // each with a key of its bucket
};

// The automatic locks (docs/internals/transactions.md) that it wants or holds.
class AttemptClaims {
 public:
  AttemptClaims(RequestSender& sender, const TransactionOptions& options, ClaimSet claims)
      : sender_(sender), options_(options), claims_(std::move(claims)) {}

  const ClaimSet& all() const { return claims_; }
  size_t held() const;
  bool holds(const Range& range) const;
  // The attempt began with a granted claim.
  bool has_claimed() const { return has_claimed_; }
  // The claims of the next attempt. `reads` is null if its commit does not validate them.
  ClaimSet next(const AttemptWrites& writes, const AttemptReads* reads) const;

  void adopt(const ReadSet& reads);
  Request request(Timestamp age, bool has_no_writes) const;
  void on_reply(bool is_granted);
  // A read has locked its key, or may have.
  void on_queued(std::string position);
  void on_committed(const AttemptWrites& writes);
  // `locks` may be explicit ones too.
  void renew(Timestamp age, const ClaimSet& locks) const;
  void release(Timestamp age);
  void renew_reservation(Timestamp age) const { send_to_reservation(Verb::kRenew, age); }
  void end_reservation(Timestamp age) const { send_to_reservation(Verb::kRelease, age); }

 private:
  enum class Verb : uint8_t { kClaim, kClaimToRead, kRenew, kRelease };
  Request make(Verb verb, Timestamp age, const ClaimSet& claims) const;
  void send_to_reservation(Verb verb, Timestamp age) const;

  RequestSender& sender_;
  const TransactionOptions& options_;
  ClaimSet claims_;
  bool has_claimed_ = false;
};

}  // namespace kahuna::txn
