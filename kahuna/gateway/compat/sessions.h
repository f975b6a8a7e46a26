// The sessions of this node. A session is an interactive transaction over several client requests.
//
//   SS1 the node that began a session holds it, and the session's id names that node;
//   SS2 the requests of a session run one at a time. A repeated request gets the first one's reply,
//       unless that was kRetry;
//   SS3 a session commits only if its reads are still current. Locks merely spare it a retry;
//   SS4 its locks are free before the reply that ends it, or that says kAborted;
//   SS5 every wait of a request has a deadline, including the wait for earlier requests.
//
// Runs on the main loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <tuple>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/node/api/clients/open_transactions.h"
#include "kahuna/node/transactions/losses.h"
#include "kahuna/txn/limits.h"
#include "runtime/timer.h"

namespace kahuna::gateway::compat {

class Session;

class Sessions {
 public:
  static constexpr size_t kSessionsMax = 10'000;  // that have not ended
  static constexpr size_t kEndedMax = 10'000;  // remembered, so that a client may repeat its commit
  static constexpr size_t kOperationsMax = 2 * txn::kKeysMax;  // remembered of a session
  // After its timeout a session has no locks any more, and may continue for so long.
  static constexpr Duration kGoesOn = Duration::seconds(15);
  static constexpr Duration kTimeoutUsual = Duration::seconds(5),
                            kTimeoutMax = Duration::seconds(300);
  static constexpr Duration kRemembered = Duration::seconds(300);  // after its end
  static constexpr Duration kSweep = Duration::seconds(5);

  explicit Sessions(Cluster& cluster);
  ~Sessions();

  End begin(const Begin& begin, Moment& session);
  End commit(Suspend s, const SessionRef& within, const std::string& anchor);
  End roll_back(Suspend s, const SessionRef& within, const std::string& anchor);
  Held lock(Suspend s, const LockKeys& lock);
  Type unlock(Suspend s, const LockKeys& lock);

  Entry set(Suspend s, const Set& set);
  Entry extend(Suspend s, const Key& key, int64_t expires_ms);
  Entry remove(Suspend s, const Key& key);
  std::vector<Entry> remove_many(Suspend s, const std::vector<Key>& all);
  Entry read(Suspend s, const Read& read, bool exists_only);
  Page bucket(Suspend s, const Read& bucket);
  Page range(Suspend s, const Range& range);

  bool holds(const SessionRef& within) const { return find(within) != nullptr; }

 private:
  using Shared = std::shared_ptr<Session>;
  // Null: this node knows no such session of that user and that coordinator key, if one is named.
  Shared find(const SessionRef& within) const;
  template <class Reply, class Work>
  Reply execute(Suspend s, const SessionRef& within, Work work);
  // Runs a write. A repeated one gets the first one's reply. Another write under its operation id
  // is refused.
  std::vector<Entry> once(Suspend s, const SessionRef& within, uint64_t digest,
                          const std::function<std::vector<Entry>(Session&)>& work);
  Moment next_id();
  // A request's turn in its session; notes afterwards whether the session has ended.
  class Turn;
  void note_end(const Moment& id, Session& session);
  void expire_all();
  void forget_old();
  node::OpenTransactions::Source open_sessions();

  Cluster& cluster_;
  node::Losses losses_;
  using Id = std::tuple<int64_t, uint32_t, int32_t>;
  std::map<Id, Shared> sessions_;
  std::deque<std::pair<Id, Time>> ended_;
  Alarm sweep_;  // armed while a session has not ended
  Moment last_;  // session's id
  const std::shared_ptr<void> listed_;
};

}  // namespace kahuna::gateway::compat
