#include "kahuna/gateway/compat/relay.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "kahuna/gateway/compat/orphans.h"
#include "kahuna/gateway/compat/pack.h"
#include "kahuna/gateway/compat/session_id.h"

namespace kahuna::gateway::compat {
namespace {

// The requests to a session, each with its arguments and its reply type.
struct SetCall {
  using Reply = Entry;
  Set set;
  const SessionRef& within() const { return set.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.set(s, set); }
  static void each(auto& pack, auto& x) { pack(x.set); }
};
struct ExtendCall {
  using Reply = Entry;
  Key key;
  int64_t expires_ms = 0;
  const SessionRef& within() const { return key.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.extend(s, key, expires_ms); }
  static void each(auto& pack, auto& x) { pack(x.key, x.expires_ms); }
};
struct RemoveCall {
  using Reply = std::vector<Entry>;
  std::vector<Key> all;
  const SessionRef& within() const { return all[0].within; }
  Reply run(Sessions& sessions, Suspend s) const {
    return all.empty() ? Reply() : sessions.remove_many(s, all);
  }
  static void each(auto& pack, auto& x) { pack(x.all); }
};
struct ReadCall {
  using Reply = Entry;
  Read read;
  bool exists_only = false;
  const SessionRef& within() const { return read.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.read(s, read, exists_only); }
  static void each(auto& pack, auto& x) { pack(x.read, x.exists_only); }
};
struct BucketCall {
  using Reply = Page;
  Read bucket;
  const SessionRef& within() const { return bucket.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.bucket(s, bucket); }
  static void each(auto& pack, auto& x) { pack(x.bucket); }
};
struct RangeCall {
  using Reply = Page;
  Range range;
  const SessionRef& within() const { return range.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.range(s, range); }
  static void each(auto& pack, auto& x) { pack(x.range); }
};
struct LockCall {
  using Reply = Held;
  LockKeys lock;
  const SessionRef& within() const { return lock.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.lock(s, lock); }
  static void each(auto& pack, auto& x) { pack(x.lock); }
};
struct UnlockCall {
  using Reply = Held;  // its type alone
  LockKeys lock;
  const SessionRef& within() const { return lock.within; }
  Reply run(Sessions& sessions, Suspend s) const { return {.type = sessions.unlock(s, lock)}; }
  static void each(auto& pack, auto& x) { pack(x.lock); }
};
struct CommitCall {
  using Reply = End;
  SessionRef session;
  std::string anchor;
  const SessionRef& within() const { return session; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.commit(s, session, anchor); }
  static void each(auto& pack, auto& x) { pack(x.session, x.anchor); }
};
struct RollBackCall {
  using Reply = End;
  SessionRef session;
  std::string anchor;
  const SessionRef& within() const { return session; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.roll_back(s, session, anchor); }
  static void each(auto& pack, auto& x) { pack(x.session, x.anchor); }
};
// Runs only on the main loop of its own node.
struct BeginCall {
  using Reply = End;  // `committed` is the session
  Begin begin;
  Reply run(Sessions& sessions, Suspend) const {
    Moment session;
    End end = sessions.begin(begin, session);
    end.committed = session;
    return end;
  }
  static void each(auto& pack, auto& x) { pack(x.begin); }
};
struct FindCall {
  using Reply = Held;  // kGot if the node holds the session
  SessionRef session;
  Reply run(const Sessions& sessions, Suspend) const {
    return {.type = sessions.holds(session) ? Type::kGot : Type::kDoesNotExist};
  }
  static void each(auto& pack, auto& x) { pack(x.session); }
};
// A call's index here is its number on the wire.
using Calls = std::tuple<SetCall, ExtendCall, RemoveCall, ReadCall, BucketCall, RangeCall, LockCall,
                         UnlockCall, CommitCall, RollBackCall, BeginCall, FindCall>;

template <class Call, size_t kPlace = 0>
constexpr uint64_t number_of_call() {
  if constexpr (std::is_same_v<std::tuple_element_t<kPlace, Calls>, Call>)
    return kPlace;
  else
    return number_of_call<Call, kPlace + 1>();
}

template <class Reply>
Reply failed(Type type) {
  if constexpr (std::is_same_v<Reply, std::vector<Entry>>)
    return {Entry{.type = type}};
  else
    return Reply{.type = type};
}

template <class Call>
std::string run_packed(Sessions& sessions, Suspend s, Unpacker& in) {
  Call call;
  Call::each(in, call);
  Packer out;
  if (in.is_valid) out(call.run(sessions, s));
  return std::move(out.bytes);
}

}  // namespace

Relay::Relay(Cluster& cluster) : cluster_(cluster), sessions_(cluster) {
  cluster.service.frontends().serve_session = [this](node::Request&& request,
                                                     Callback<void(node::Response&&)> done) {
    auto reply = std::make_shared<Callback<void(node::Response&&)>>(std::move(done));
    cluster_.fibers.spawn("session",
                          [this, reply, bytes = std::move(request.command.value)](Suspend s) {
                            (*reply)({.answer = node::Answer::kDone, .value = serve(s, bytes)});
                          });
  };
}

Relay::~Relay() {
  cluster_.service.frontends().serve_session = {};
}

template <class Call>
typename Call::Reply Relay::execute(Suspend s, const Call& call) {
  using Reply = typename Call::Reply;
  const NodeId node = node_holding(s, call.within());
  // A session cannot continue without its node. The outcome of a commit is unknown.
  return send_call(s, node, call)
      .value_or(failed<Reply>(std::is_same_v<Reply, End> ? Type::kErrored : Type::kAborted));
}

NodeId Relay::node_holding(Suspend s, const SessionRef& within) {
  const node::NodeView& view = cluster_.service.view();
  if (view.loop() == 0 && sessions_.holds(within)) return view.self();
  const std::vector<NodeId> members = view.members();
  const std::vector<int32_t> numbers = member_numbers(members, view.level());
  std::vector<NodeId> nodes;
  for (size_t i = 0; i < members.size(); ++i)
    if (numbers[i] == node_of(within.session)) nodes.push_back(members[i]);
  if (nodes.size() < 2) return nodes.empty() ? NodeId() : nodes.front();
  NodeId likeliest = nodes.front();
  for (const NodeId node : nodes) {
    const std::optional<Held> found = send_call(s, node, FindCall{within});
    if (found && found->type == Type::kGot) return node;
    if (!found || found->type != Type::kDoesNotExist) likeliest = node;  // it may hold the session
  }
  return likeliest;
}

template <class Call>
std::optional<typename Call::Reply> Relay::send_call(Suspend s, NodeId node, const Call& call) {
  if (node == cluster_.service.view().self() && cluster_.service.view().loop() == 0)
    return call.run(sessions_, s);
  Packer out;
  out(kPackVersion, number_of_call<Call>());
  Call::each(out, call);
  Duration timeout;
  if constexpr (std::is_same_v<Call, RemoveCall>)  // it reads one key after the other
    if (call.all.size() > txn::kEntryKeysMax) timeout = Sessions::kTimeoutMax;
  const node::Response response = std::is_same_v<Call, CommitCall>
                                      ? send_and_follow(s, node, out.bytes)
                                      : send(s, node, std::move(out.bytes), timeout);
  // A full loop has not run the step, and the session goes on.
  if constexpr (!std::is_same_v<typename Call::Reply, End>)
    if (response.error.code == ErrorCode::kOverloaded)
      return failed<typename Call::Reply>(Type::kRetry);
  typename Call::Reply reply;
  Unpacker in(response.value);
  in(reply);
  return response.ok() && in.is_valid ? std::optional(std::move(reply)) : std::nullopt;
}

End Relay::begin(Suspend s, const Begin& begin, Moment& session) {
  if (!cluster_.service.view().is_open()) return {.type = Type::kRetry};
  End end = send_call(s, cluster_.service.view().self(), BeginCall{begin})
                .value_or(End{.type = Type::kRetry});
  session = std::exchange(end.committed, {});
  return end;
}

node::Response Relay::send(Suspend s, NodeId node, std::string bytes, Duration timeout) {
  const bool is_own = node == cluster_.service.view().self();
  if (!node)
    return {
        .error = {ErrorCode::kUnavailable, "the session's node is not a member of the cluster"}};
  node::Request request;
  request.command.kind = node::kFrontendRequest;
  request.command.value = std::move(bytes);
  request.forwarded = true;
  request.timeout = timeout;
  return await<node::Response>(s, [&](auto done) {
    auto pass = [done = std::move(done)](node::Response&& r) mutable { done(std::move(r)); };
    if (is_own) return cluster_.service.send_to_loop(0, std::move(request), std::move(pass));
    cluster_.service.send_via(node, std::move(request), std::move(pass));
  });
}

node::Response Relay::send_and_follow(Suspend s, NodeId node, const std::string& bytes) {
  constexpr Duration kPingTimeout = Duration::seconds(1);
  Clock& clock = *cluster_.host.clock;
  const Time last = cluster_.deadline() + txn::time_for(2 * txn::kKeysMax, txn::kBytesMax);
  for (;;) {
    const Time sent = clock.now();
    node::Response response = send(s, node, bytes);
    const bool has_timed_out = !response.ok() && clock.now() - sent >= kPingTimeout;
    if (!has_timed_out || clock.now() >= last || !send(s, node, {}, kPingTimeout).ok())
      return response;
  }
}

std::string Relay::serve(Suspend s, std::string_view bytes) {
  Unpacker in(bytes);
  uint64_t version = 0, number = 0;
  in(version, number);
  if (!in.is_valid || version != kPackVersion) return {};
  std::string reply;
  [&]<size_t... kPlaces>(std::index_sequence<kPlaces...>) {
    (void)((number == kPlaces &&
            (reply = run_packed<std::tuple_element_t<kPlaces, Calls>>(sessions_, s, in), true)) ||
           ...);
  }(std::make_index_sequence<std::tuple_size_v<Calls>>());
  return reply;
}

// --- operations ---

End Relay::resolve_outcome(Suspend s, const SessionRef& within, const std::string& anchor,
                           End end) {
  const std::string& its = anchor.empty() ? end.anchor : anchor;
  if (end.type != Type::kErrored || its.empty()) return end;
  return end_orphan(cluster_, s, within, its);
}

End Relay::commit(Suspend s, const SessionRef& within, const std::string& anchor) {
  return resolve_outcome(s, within, anchor, execute(s, CommitCall{within, anchor}));
}
End Relay::roll_back(Suspend s, const SessionRef& within, const std::string& anchor) {
  End end = resolve_outcome(s, within, anchor, execute(s, RollBackCall{within, anchor}));
  if (end.type == Type::kAborted) end.type = Type::kRolledBack;
  return end;
}
Held Relay::lock(Suspend s, const LockKeys& lock) {
  return execute(s, LockCall{lock});
}
Type Relay::unlock(Suspend s, const LockKeys& lock) {
  return execute(s, UnlockCall{lock}).type;
}
Entry Relay::set(Suspend s, const Set& set) {
  return execute(s, SetCall{set});
}
Entry Relay::extend(Suspend s, const Key& key, int64_t expires_ms) {
  return execute(s, ExtendCall{key, expires_ms});
}
std::vector<Entry> Relay::remove(Suspend s, const std::vector<Key>& all) {
  std::vector<Entry> entries = execute(s, RemoveCall{all});
  while (entries.size() < all.size()) entries.push_back(entries[0]);
  return entries;
}
Entry Relay::read(Suspend s, const Read& read, bool exists_only) {
  return execute(s, ReadCall{read, exists_only});
}
Page Relay::bucket(Suspend s, const Read& bucket) {
  return execute(s, BucketCall{bucket});
}
Page Relay::range(Suspend s, const Range& range) {
  return execute(s, RangeCall{range});
}

}  // namespace kahuna::gateway::compat
