// Runs each request of a session on the node that holds the session, and forwards it if that is
// another node. The session's id names that node (sessions.h, SS1). A node holds its sessions on the
// main loop, so the other loops forward their requests too.
#pragma once

#include <vector>

#include "kahuna/gateway/compat/sessions.h"

namespace kahuna::gateway::compat {

class Relay {
 public:
  explicit Relay(Cluster& cluster);
  ~Relay();
  Relay(const Relay&) = delete;

  End begin(Suspend s, const Begin& begin, Moment& session);
  End commit(Suspend s, const SessionRef& within, const std::string& anchor);
  End roll_back(Suspend s, const SessionRef& within, const std::string& anchor);
  Held lock(Suspend s, const LockKeys& lock);
  Type unlock(Suspend s, const LockKeys& lock);
  Entry set(Suspend s, const Set& set);
  Entry extend(Suspend s, const Key& key, int64_t expires_ms);
  std::vector<Entry> remove(Suspend s, const std::vector<Key>& all);
  Entry read(Suspend s, const Read& read, bool exists_only);
  Page bucket(Suspend s, const Read& bucket);
  Page range(Suspend s, const Range& range);

 private:
  template <class Call>
  typename Call::Reply execute(Suspend s, const Call& call);
  // None: no member has the session's number. Below kMemberNumbersLevel several may
  // have it, and are asked.
  NodeId node_holding(Suspend s, const SessionRef& within);
  // Runs the call at once if this loop holds the node's sessions. None: the response was lost.
  template <class Call>
  std::optional<typename Call::Reply> send_call(Suspend s, NodeId node, const Call& call);
  // If the session's node does not know the outcome, the anchor does.
  End resolve_outcome(Suspend s, const SessionRef& within, const std::string& anchor, End end);
  node::Response send(Suspend s, NodeId node, std::string bytes, Duration timeout = {});
  // A large commit outlasts a request. So it is sent again while its node answers (SS2).
  node::Response send_and_follow(Suspend s, NodeId node, const std::string& bytes);
  // Runs a request that another node has forwarded.
  std::string serve(Suspend s, std::string_view bytes);

  Cluster& cluster_;
  Sessions sessions_;
};

}  // namespace kahuna::gateway::compat
