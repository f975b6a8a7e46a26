// Keeps nodes whose programs are too old out of the cluster.
//
//   REL1 a peer's program must know the cluster's level, which is at least that of 0.5.0;
//   REL2 during an upgrade by a full stop it must also have the floor, which 0.5.0 lacks
//        (kahuna/migrations/full_stop.h).
#pragma once

#include <functional>
#include <map>

#include "kahuna/node/peers/member_list.h"

namespace kahuna::node {

class ReleaseGuard {
 public:
  using Validator = std::function<Result<>(const Hello&, const codec::FrameConnection&)>;

  // Both outlive it.
  ReleaseGuard(const PeerContext& context, const MemberList& members)
      : context_(context), members_(members) {}

  // Before the journals are opened. kVersion: this directory needs a full stop, and a member still
  // runs an earlier release.
  Result<> check_members(Suspend s, const journal::Options& journal,
                         const Validator& validate_certificate);
  // The registry is open.
  void open(Suspend s);

  // kVersion: REL1 or REL2. The peer logs the text too.
  Result<> validate(const Hello& hello) const;
  // Logs such a refusal, once for each boot of the peer.
  void report(const Hello& hello, const Error& refusal);

 private:
  const PeerContext& context_;
  const MemberList& members_;
  bool is_full_stop_ = false;
  std::map<NodeId, uint64_t> reported_;  // the nonce of the last reported boot
};

}  // namespace kahuna::node
