#include "kahuna/gateway/compat/relay.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "kahuna/gateway/compat/orphans.h"
#include "kahuna/gateway/compat/pack.h"
#include "kahuna/gateway/compat/session_id.h"

namespace kahuna::gateway::compat {
namespace {

// The requests to a session, each with its arguments and the type of its answer.
struct AskSet {
  using Reply = Entry;
  Set set;
  const Within& within() const { return set.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.set(s, set); }
  static void each(auto& pack, auto& x) { pack(x.set); }
};
struct AskExtend {
  using Reply = Entry;
  Key key;
  int64_t expires_ms = 0;
  const Within& within() const { return key.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.extend(s, key, expires_ms); }
  static void each(auto& pack, auto& x) { pack(x.key, x.expires_ms); }
};
struct AskRemove {
  using Reply = std::vector<Entry>;
  std::vector<Key> all;
  const Within& within() const { return all[0].within; }
  Reply run(Sessions& sessions, Suspend s) const {
    return all.empty() ? Reply() : sessions.remove_many(s, all);
  }
  static void each(auto& pack, auto& x) { pack(x.all); }
};
struct AskRead {
  using Reply = Entry;
  Read read;
  bool only_asks = false;
  const Within& within() const { return read.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.read(s, read, only_asks); }
  static void each(auto& pack, auto& x) { pack(x.read, x.only_asks); }
};
struct AskBucket {
  using Reply = Page;
  Read bucket;
  const Within& within() const { return bucket.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.bucket(s, bucket); }
  static void each(auto& pack, auto& x) { pack(x.bucket); }
};
struct AskRange {
  using Reply = Page;
  Range range;
  const Within& within() const { return range.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.range(s, range); }
  static void each(auto& pack, auto& x) { pack(x.range); }
};
struct AskLock {
  using Reply = Held;
  LockKeys lock;
  const Within& within() const { return lock.within; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.lock(s, lock); }
  static void each(auto& pack, auto& x) { pack(x.lock); }
};
struct AskUnlock {
  using Reply = Held;  // its type alone
  LockKeys lock;
  const Within& within() const { return lock.within; }
  Reply run(Sessions& sessions, Suspend s) const { return {.type = sessions.unlock(s, lock)}; }
  static void each(auto& pack, auto& x) { pack(x.lock); }
};
struct AskCommit {
  using Reply = End;
  Within session;
  std::string anchor;
  const Within& within() const { return session; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.commit(s, session, anchor); }
  static void each(auto& pack, auto& x) { pack(x.session, x.anchor); }
};
struct AskRollBack {
  using Reply = End;
  Within session;
  std::string anchor;
  const Within& within() const { return session; }
  Reply run(Sessions& sessions, Suspend s) const { return sessions.roll_back(s, session, anchor); }
  static void each(auto& pack, auto& x) { pack(x.session, x.anchor); }
};
// Their places are their numbers.
using Asks = std::tuple<AskSet, AskExtend, AskRemove, AskRead, AskBucket, AskRange, AskLock,
                        AskUnlock, AskCommit, AskRollBack>;

template <class Ask, size_t kPlace = 0>
constexpr uint64_t number_of_ask() {
  if constexpr (std::is_same_v<std::tuple_element_t<kPlace, Asks>, Ask>)
    return kPlace;
  else
    return number_of_ask<Ask, kPlace + 1>();
}

template <class Reply>
Reply failed(Type type) {
  if constexpr (std::is_same_v<Reply, std::vector<Entry>>)
    return {Entry{.type = type}};
  else
    return Reply{.type = type};
}

template <class Ask>
std::string run_packed(Sessions& sessions, Suspend s, Unpacker& in) {
  Ask ask;
  Ask::each(in, ask);
  Packer out;
  if (in.is_sound) out(ask.run(sessions, s));
  return std::move(out.bytes);
}

}  // namespace

Relay::Relay(Asking& asking) : asking_(asking), sessions_(asking) {
  asking.service.set_door([this](node::Request&& request, Callback<void(node::Response &&)> done) {
    auto reply = std::make_shared<Callback<void(node::Response &&)>>(std::move(done));
    asking_.fibers.spawn("session",
                         [this, reply, bytes = std::move(request.command.value)](Suspend s) {
                           (*reply)({.answer = node::Answer::kDone, .value = answer(s, bytes)});
                         });
  });
}

Relay::~Relay() {
  asking_.service.set_door({});
}

template <class Ask>
typename Ask::Reply Relay::carry_out(Suspend s, const Ask& ask) {
  using Reply = typename Ask::Reply;
  const int32_t number = node_of(ask.within().session);
  if (number == sessions_.own_number(s)) return ask.run(sessions_, s);
  Packer out;
  out(kPackVersion, number_of_ask<Ask>());
  Ask::each(out, ask);
  const node::Response response = send(s, number, std::move(out.bytes));
  constexpr bool ends = std::is_same_v<Reply, End>;
  // Without its node a session has no future. Whether it was committed is not known.
  if (!response.ok()) return failed<Reply>(ends ? Type::kErrored : Type::kAborted);
  Reply reply;
  Unpacker in(response.value);
  in(reply);
  return in.is_sound ? reply : failed<Reply>(ends ? Type::kErrored : Type::kAborted);
}

node::Response Relay::send(Suspend s, int32_t number, std::string bytes) {
  const auto found = [&] {
    return std::find_if(nodes_.begin(), nodes_.end(),
                        [&](uint64_t node) { return Sessions::number_of_node(node) == number; });
  };
  if (found() == nodes_.end()) nodes_ = sessions_.ask_nodes(s);
  if (found() == nodes_.end())
    return {.error = {ErrorCode::kUnavailable, "the session's node is no member of the cluster"}};
  node::Request request;
  request.command.kind = node::kDoorRequest;
  request.command.value = std::move(bytes);
  request.forwarded = true;
  return await<node::Response>(s, [&](auto done) {
    asking_.service.ask_by_way_of(
        NodeId(*found()), std::move(request),
        [done = std::move(done)](node::Response&& r) mutable { done(std::move(r)); });
  });
}

std::string Relay::answer(Suspend s, std::string_view bytes) {
  Unpacker in(bytes);
  uint64_t version = 0, number = 0;
  in(version, number);
  if (!in.is_sound || version != kPackVersion) return {};
  std::string reply;
  [&]<size_t... kPlaces>(std::index_sequence<kPlaces...>) {
    (void)((number == kPlaces &&
            (reply = run_packed<std::tuple_element_t<kPlaces, Asks>>(sessions_, s, in), true)) ||
           ...);
  }
  (std::make_index_sequence<std::tuple_size_v<Asks>>());
  return reply;
}

// --- operations ---

End Relay::settled(Suspend s, const Within& within, const std::string& anchor, End end) {
  const std::string& its = anchor.empty() ? end.anchor : anchor;
  if (end.type != Type::kErrored || its.empty()) return end;
  return end_orphan(asking_, s, within, its);
}

End Relay::commit(Suspend s, const Within& within, const std::string& anchor) {
  return settled(s, within, anchor, carry_out(s, AskCommit{within, anchor}));
}
End Relay::roll_back(Suspend s, const Within& within, const std::string& anchor) {
  End end = settled(s, within, anchor, carry_out(s, AskRollBack{within, anchor}));
  if (end.type == Type::kAborted) end.type = Type::kRolledBack;
  return end;
}
Held Relay::lock(Suspend s, const LockKeys& lock) {
  return carry_out(s, AskLock{lock});
}
Type Relay::unlock(Suspend s, const LockKeys& lock) {
  return carry_out(s, AskUnlock{lock}).type;
}
Entry Relay::set(Suspend s, const Set& set) {
  return carry_out(s, AskSet{set});
}
Entry Relay::extend(Suspend s, const Key& key, int64_t expires_ms) {
  return carry_out(s, AskExtend{key, expires_ms});
}
std::vector<Entry> Relay::remove(Suspend s, const std::vector<Key>& all) {
  std::vector<Entry> entries = carry_out(s, AskRemove{all});
  while (entries.size() < all.size()) entries.push_back(entries[0]);
  return entries;
}
Entry Relay::read(Suspend s, const Read& read, bool only_asks) {
  return carry_out(s, AskRead{read, only_asks});
}
Page Relay::bucket(Suspend s, const Read& bucket) {
  return carry_out(s, AskBucket{bucket});
}
Page Relay::range(Suspend s, const Range& range) {
  return carry_out(s, AskRange{range});
}

}  // namespace kahuna::gateway::compat
