// Keeps clones and reverted directories out. README.md has the rules CPY1 to CPY6.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "kahuna/node/cluster/progress_keeper.h"
#include "kahuna/node/peers/dialers.h"
#include "kahuna/node/peers/hello_probe.h"

namespace kahuna::node {

class CopyGuard final : private ProgressKeeper::Hooks {
 public:
  using Validator = std::function<Result<>(const Hello&, const codec::FrameConnection&)>;

  // All outlive it.
  CopyGuard(const PeerContext& context, const MemberList& members, Whereabouts& whereabouts,
            Dialers& dialers)
      : context_(context), members_(members), whereabouts_(whereabouts), dialers_(dialers) {}

  // --- this node's directory ---
  // kRolledBack: the directory is a copy.
  Result<> check_own_directory(Suspend s, const Validator& validate_certificate);
  ProgressKeeper& progress() { return progress_; }
  const ProgressKeeper& progress() const { return progress_; }

  // --- the directories of others ---
  void take_progress(std::string_view encoded);
  // CPY4: drops the accepted boots that the handshake exposes as copies.
  void revoke_exposed(const Hello& hello);
  // kRolledBack: the counters prove that the sender is a copy.
  Result<> check_counters(const Hello& hello) const;
  // The last check of a valid handshake. `dialer` is set if this node made the connection.
  // kInUse: the sender may try again soon.
  Result<> admit(const Hello& hello, const Dialer* dialer);
  void accept_boot(const Hello& hello);
  void report_copy(const Hello& hello);
  // The copies that were refused of late, for people.
  std::string refused() const;

 private:
  struct Claim {
    Time since;          // a new boot has called, and no dialer has reached the earlier one
    uint64_t found = 0;  // the nonce of the boot that answers at the member's address
  };
  struct RefusedCopy {
    std::string name;
    Time shown_until;
  };

  Watermark watermark() const override { return context_.service.view().watermark(); }
  size_t listening_peers() const override;
  void on_progress() override;
  void on_directory_lost(Error reason) override { context_.hooks.stop(std::move(reason)); }

  void send_progress(Dialer& dialer);
  void revoke_copies(const BootCounters& evidence);
  void revoke(NodeId node);
  bool is_from_a_forgotten_boot(const Hello& hello) const;
  Result<> await_earlier_boot(const Hello& hello, const Dialer* finder);

  const PeerContext& context_;
  const MemberList& members_;
  Whereabouts& whereabouts_;
  Dialers& dialers_;
  ProgressKeeper progress_{context_.host, *this};
  std::map<NodeId, Claim> claims_;
  std::map<NodeId, RefusedCopy> refused_copies_;
  std::map<NodeId, BootCounters> ended_boots_;  // as the accepted boot reports them
};

}  // namespace kahuna::node
