#include "kahuna/gateway/compat/sessions.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "kahuna/gateway/compat/session.h"
#include "kahuna/gateway/compat/session_id.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/loops/status.h"
#include "runtime/hash.h"

namespace kahuna::gateway::compat {
namespace {

auto key_of(const Moment& id) {
  return std::tuple(id.ms, id.counter, id.node);
}

constexpr size_t kSessionBytes = 4096;
constexpr uint64_t kSetDigest = 1, kExtendDigest = 2, kRemoveDigest = 3;
uint64_t digest_of(std::string_view text, uint64_t before) {
  return hash64(as_bytes(text), before);
}

std::pair<uint64_t, uint64_t> operation_of(const SessionRef& within) {
  return {within.operation_high, within.operation_low};
}

}  // namespace

class Sessions::Turn {
 public:
  Turn(Suspend s, Sessions& sessions, const SessionRef& within, Session& session)
      : sessions_(sessions),
        id_(within.session),
        session_(session),
        has_come_(session.turn.lock_until(s, sessions.cluster_.deadline())) {}
  ~Turn() {
    // A node that ends destroys its frontends first, and then unwinds the fibers of relayed requests.
    if (std::uncaught_exceptions() > 0) return;
    if (has_come_) session_.turn.unlock();
    sessions_.note_end(id_, session_);
  }
  // False: earlier requests of the session took all the time of this one.
  explicit operator bool() const { return has_come_; }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

 private:
  Sessions& sessions_;
  const Moment id_;
  Session& session_;
  const bool has_come_;
};

Sessions::Sessions(Cluster& cluster)
    : cluster_(cluster),
      sweep_(*cluster.host.clock, [this] { expire_all(); }),
      listed_(cluster.service.connections().transactions().add(open_sessions())) {}
Sessions::~Sessions() = default;

// --- the table ---

Moment Sessions::next_id() {
  const int64_t ms = std::max(cluster_.wall_ms(), last_.ms);
  last_.counter = ms == last_.ms ? last_.counter + 1 : 1;
  last_.ms = ms;
  if (last_.counter > kSessionsAtOnceMax) last_ = {.ms = ms + 1, .counter = 1};
  const node::NodeView& view = cluster_.service.view();
  // Only the earlier members decide its number.
  std::vector<NodeId> members = view.members();
  members.erase(std::ranges::find(members, view.self()), members.end());
  members.push_back(view.self());
  return make_session_id(member_numbers(members, view.level()).back(), last_.ms, last_.counter,
                         view.watermark());
}

void Sessions::note_end(const Moment& id, Session& session) {
  if (session.end && !std::exchange(session.is_noted, true))
    ended_.emplace_back(key_of(id), cluster_.host.clock->now());
}

// Ends the sessions of vanished clients. Their locks have already expired.
void Sessions::expire_all() {
  for (const auto& [id, session] : sessions_) {
    session->expire();
    note_end({.node = std::get<2>(id), .ms = std::get<0>(id), .counter = std::get<1>(id)},
             *session);
  }
  if (sessions_.size() > ended_.size()) sweep_.within(kSweep);
}

node::OpenTransactions::Source Sessions::open_sessions() {
  const auto list = [this](std::vector<node::OpenTransaction>& all) {
    for (const auto& [id, session] : sessions_)
      if (!session->end)
        all.push_back({.id = session->number(),
                       .kind = "session",
                       .age = Duration::millis(cluster_.wall_ms() - std::get<0>(id)),
                       .user = session->user()});
  };
  // The leaders of its locks get the same command. A request that is under way may still finish.
  const auto end = [this](uint64_t number) {
    for (const auto& [id, session] : sessions_)
      if (session->number() == number) session->cut_short();
    expire_all();
  };
  return {list, end};
}

void Sessions::forget_old() {
  const Time now = cluster_.host.clock->now();
  if (sessions_.size() - ended_.size() >= kSessionsMax) expire_all();
  while (!ended_.empty() &&
         (ended_.size() > kEndedMax || ended_.front().second + kRemembered < now)) {
    sessions_.erase(ended_.front().first);
    ended_.pop_front();
  }
}

Sessions::Shared Sessions::find(const SessionRef& within) const {
  const auto found = sessions_.find(key_of(within.session));
  if (found == sessions_.end() || found->second->user() != within.user) return nullptr;
  const std::string& key = within.coordinator_key;
  return key.empty() || key == found->second->coordinator_key() ? found->second : nullptr;
}

template <class Reply, class Work>
Reply Sessions::execute(Suspend s, const SessionRef& within, Work work) {
  const bool has_operation = within.operation_high != 0 || within.operation_low != 0;
  if (within.coordinator_key.empty() == has_operation) return Reply{.type = Type::kInvalidInput};
  const Shared session = find(within);
  if (!session) return Reply{.type = Type::kAborted};
  const Turn turn(s, *this, within, *session);
  if (!turn) return Reply{.type = Type::kRetry};
  if (session->end) return Reply{.type = Type::kAborted};
  if (cluster_.host.clock->now() > session->until) {
    session->give_up(s, Type::kAborted);
    return Reply{.type = Type::kAborted};
  }
  Reply reply = work(*session);
  if (reply.type == Type::kAborted) session->give_up(s, Type::kAborted);
  return reply;
}

// --- the ends ---

End Sessions::begin(const Begin& begin, Moment& session) {
  // An ended session keeps its coordinator key, and has no charge any more.
  if (begin.coordinator_key.empty() || begin.coordinator_key.size() > partition::kKeyBytesMax ||
      begin.timeout_ms < 0 || (begin.at && begin.validates_reads))
    return {.type = Type::kInvalidInput};
  forget_old();
  if (sessions_.size() - ended_.size() >= kSessionsMax) return {.type = Type::kRetry};
  const Duration timeout =
      begin.timeout_ms == 0
          ? kTimeoutUsual
          : std::min(Duration::millis(std::min<int64_t>(begin.timeout_ms, 300'000)), kTimeoutMax);
  MemoryCharge charge(
      make_counted<MemoryAccount>(cluster_.service.budget(), MemoryAccount::Kind::kSession));
  if (!charge.take(kSessionBytes + begin.coordinator_key.size())) return {.type = Type::kRetry};
  sweep_.within(kSweep);
  session = next_id();
  sessions_.emplace(key_of(session),
                    std::make_shared<Session>(cluster_, losses_, session, begin, timeout,
                                              timeout + kGoesOn, std::move(charge)));
  return {.type = Type::kSet};
}

End Sessions::commit(Suspend s, const SessionRef& within, const std::string& anchor) {
  const Shared session = find(within);
  if (!session) return {.type = Type::kErrored};  // this node does not know the outcome
  const Turn turn(s, *this, within, *session);
  if (!turn) return {.type = Type::kRetry};
  if (session->end) return *session->end;
  if (cluster_.host.clock->now() <= session->until) return session->commit(s, anchor);
  session->give_up(s, Type::kAborted);
  return *session->end;
}

End Sessions::roll_back(Suspend s, const SessionRef& within, const std::string& anchor) {
  const Shared session = find(within);
  // With an anchor it may have been committed.
  if (!session) return {.type = anchor.empty() ? Type::kRolledBack : Type::kErrored};
  const Turn turn(s, *this, within, *session);
  if (!turn) return {.type = Type::kRetry};
  const bool may_be_committed = session->end && (session->end->type == Type::kCommitted ||
                                                 session->end->type == Type::kErrored);
  if (may_be_committed) return *session->end;
  session->give_up(s, Type::kRolledBack);
  return {.type = Type::kRolledBack};
}

// --- operations ---

Held Sessions::lock(Suspend s, const LockKeys& lock) {
  return execute<Held>(s, lock.within, [&](Session& session) { return session.lock(s, lock); });
}

// Clients name no operation with it.
Type Sessions::unlock(Suspend s, const LockKeys& lock) {
  const Shared session = find(lock.within);
  if (!session) return Type::kAborted;
  const Turn turn(s, *this, lock.within, *session);
  if (!turn) return Type::kRetry;
  return session->end ? Type::kAborted : session->unlock(s, lock);
}

std::vector<Entry> Sessions::once(Suspend s, const SessionRef& within, uint64_t digest,
                                  const std::function<std::vector<Entry>(Session&)>& work) {
  struct Written {
    Type type = Type::kGot;
    std::vector<Entry> entries;
  };
  Written written = execute<Written>(s, within, [&](Session& session) {
    const auto operation = operation_of(within);
    const auto before = session.answered.find(operation);
    if (before != session.answered.end())
      return before->second.digest == digest ? Written{.entries = before->second.entries}
                                             : Written{.type = Type::kErrored};
    if (!session.charge().admit(0)) return Written{.type = Type::kRetry};
    Written now{.entries = work(session)};
    const auto is = [&](Type type) {
      return std::any_of(now.entries.begin(), now.entries.end(),
                         [=](const Entry& e) { return e.type == type; });
    };
    if (is(Type::kAborted)) now.type = Type::kAborted;
    if (within.operation_high != 0 || within.operation_low != 0)
      if (!is(Type::kRetry) && session.answered.size() < kOperationsMax) {
        for (const Entry& entry : now.entries)
          session.charge().add(2 * sizeof(Entry) + entry.key.size());
        session.answered.emplace(operation, Session::Answered{digest, now.entries});
      }
    return now;
  });
  if (written.entries.empty()) written.entries.push_back({.type = written.type});
  return std::move(written.entries);
}

Entry Sessions::set(Suspend s, const Set& set) {
  return once(s, set.within, digest_of(set.key, digest_of(set.value.value_or(""), kSetDigest)),
              [&](Session& session) { return std::vector{session.set(s, set)}; })[0];
}
Entry Sessions::extend(Suspend s, const Key& key, int64_t expires_ms) {
  return once(s, key.within, digest_of(key.key, kExtendDigest),
              [&](Session& session) { return std::vector{session.extend(s, key, expires_ms)}; })[0];
}
Entry Sessions::remove(Suspend s, const Key& key) {
  return once(s, key.within, digest_of(key.key, kRemoveDigest),
              [&](Session& session) { return std::vector{session.remove(s, key)}; })[0];
}
std::vector<Entry> Sessions::remove_many(Suspend s, const std::vector<Key>& all) {
  uint64_t digest = kRemoveDigest;
  for (const Key& key : all) digest = digest_of(key.key, digest);
  std::vector<Entry> entries = once(s, all[0].within, digest, [&](Session& session) {
    std::vector<Entry> removed;
    for (const Key& key : all) removed.push_back(session.remove(s, key));
    return removed;
  });
  while (entries.size() < all.size())
    entries.push_back(entries[0]);  // the session refused all of them
  for (size_t i = 0; i < all.size(); ++i) entries[i].key = all[i].key;
  return entries;
}
Entry Sessions::read(Suspend s, const Read& read, bool exists_only) {
  return execute<Entry>(s, read.within,
                        [&](Session& session) { return session.read(s, read, exists_only); });
}
Page Sessions::bucket(Suspend s, const Read& bucket) {
  return execute<Page>(s, bucket.within,
                       [&](Session& session) { return session.bucket(s, bucket); });
}
Page Sessions::range(Suspend s, const Range& range) {
  return execute<Page>(s, range.within, [&](Session& session) { return session.range(s, range); });
}

}  // namespace kahuna::gateway::compat
