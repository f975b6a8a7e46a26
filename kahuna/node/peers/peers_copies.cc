// Keeps clones and reverted directories out. README.md has the rules CPY1 to CPY5.
#include <algorithm>

#include "kahuna/node/peers/hello_probe.h"
#include "kahuna/node/peers/peers.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// In this time a dialer tries the member's address and a relay, and other members report.
constexpr Duration kMoveDelay = Duration::seconds(3);
// A refused copy is logged once in this time, and the status shows it for as long.
constexpr Duration kCopyShownFor = Duration::seconds(60);

}  // namespace

// --- this node's directory ---

Result<> Peers::check_own_directory(Suspend s) {
  RETURN_IF_ERROR(other_clusters_.check_directory(s));
  progress_.set_holds_level(options_.holds_level);
  RETURN_IF_ERROR(progress_.open(s, *identity_, options_.name));
  const RosterMember* self = member(identity_->node());
  // The copy of a cluster of one node is a cluster of its own.
  if (!self || present().size() < 2 || MUTANT(old_address_not_asked)) return {};
  const Address old = self->address;
  if (old == advertised() || is_nowhere(old)) return {};
  const auto there = probe_hello(s, host_, old, [this](const Hello& hello, const auto& connection) {
    return hello.node == identity_->node() && validate_certificate(hello, connection);
  });
  if (!there) return {};
  SOMETIMES(clone_finds_its_original);
  progress_.mark_if_disproved(s, BootCounters::decode(there->progress));
  return fail(ErrorCode::kRolledBack,
              "member '" + options_.name + "' is running at " + to_string(old) +
                  ", so this data directory is a clone; to move the member, stop it "
                  "and then copy its directory; to make another cluster from a copy, use 'kahuna "
                  "recover' (docs/repair.md#copies-of-a-directory)");
}

size_t Peers::listening_peers() const {
  return static_cast<size_t>(std::ranges::count_if(dialers_, &Dialer::up));
}

void Peers::on_progress() {
  const std::vector<NodeId> nodes = members();
  progress_.published().keep([&](NodeId node) {
    return node == identity_->node() || std::ranges::count(nodes, node) > 0;
  });
  for (const auto& dialer : dialers_) send_progress(*dialer);
}

void Peers::send_progress(Dialer& dialer) {
  if (!dialer.up()) return;
  dialer.outbox.progress = progress_.published().summary().encode();
  flush(dialer);
}

// --- the directories of others ---

void Peers::take_progress(std::string_view encoded) {
  const BootCounters theirs = BootCounters::decode(encoded);
  if (progress_.stop_if_disproved(theirs)) return;
  progress_.published().merge(theirs, identity_->node());
  revoke_copies(theirs);
}

// CPY4. A connection may be on the stack.
void Peers::revoke_copies(const BootCounters& evidence) {
  if (MUTANT(accepted_clone_stays)) return;
  std::erase_if(ended_boots_, [&](const auto& each) {
    const NodeId node = each.first;
    const auto proof = evidence.disproves(each.second, node);
    if (!proof || registry_.has_recorded_met(node)) return false;
    progress_.published().observe(*proof, identity_->node());
    revoke(node);
    return true;
  });
}

void Peers::revoke(NodeId node) {
  SOMETIMES(accepted_copy_is_revoked);
  registry_.forget(node);
  whereabouts_.forget_after(node, /*boot=*/0);
  soon([this, node] {
    arrivals_.close_nodes([node](NodeId other) { return other == node; });
    if (Dialer* dialer = dialer_of(node)) dialer->hang_up();
    if (shards_.started()) sync_dialers();
  });
}

Result<> Peers::admit_from(const Hello& hello, const Dialer* dialer) {
  if (progress_.is_copy()) return fail(ErrorCode::kUnavailable, earlier_copy(options_.name).text);
  if (other_clusters_.is_foreign(hello)) return fail(other_clusters_.refuse(hello));
  if (hello.founded && registry_.met_contradicts_record(hello.node)) revoke(hello.node);
  revoke_copies(BootCounters::decode(hello.progress));
  if (Result<> valid = validate(hello); !valid) {
    if (valid.error().code == ErrorCode::kRolledBack) report_copy(hello);
    return valid;
  }
  if (is_from_a_forgotten_boot(hello)) {
    SOMETIMES(copy_from_a_forgotten_boot_refused);
    report_copy(hello);
    return fail(ErrorCode::kUnavailable, earlier_copy(hello.name).text);  // CPY5
  }
  RETURN_IF_ERROR(await_earlier_boot(hello, dialer));
  take_progress(hello.progress);
  return {};
}

// CPY6.
bool Peers::is_from_a_forgotten_boot(const Hello& hello) const {
  if (!progress_.published().predates(hello.boots, hello.node)) return false;
  const auto recorded = registry_.recorded(hello.node);
  return !recorded || !*recorded || (*recorded)->nonce != hello.boots.back().nonce;
}

// CPY2 and CPY3. `finder` has received `hello` as its answer, or is null.
Result<> Peers::await_earlier_boot(const Hello& hello, const Dialer* finder) {
  const uint64_t boot = hello.boots.back().nonce;
  if (!is_founded() || !hello.founded || registry_.met(hello.node).nonce == boot ||
      MUTANT(later_boot_wins))
    return {};
  const auto wait = [&] {
    return fail(ErrorCode::kInUse, "node '" + options_.name + "' first checks that no other '" +
                                       hello.name + "' is running");
  };
  const auto at = std::ranges::find(dialers_, hello.node, &Dialer::member);
  if (at == dialers_.end()) {
    const bool will_dial = member(hello.node)->state != MemberState::kRemoved;
    return will_dial && !finder ? Result<>(wait()) : Result<>();
  }
  Dialer& dialer = **at;
  if (dialer.up()) {
    send_progress(dialer);  // a connection to a process that has ended breaks by this
    return wait();
  }
  const Time now = host_.clock->now();
  const auto [claim, is_first] = claims_.try_emplace(hello.node, Claim{now});
  if (finder && finder->member == hello.node) claim->second.found = boot;
  if (claim->second.found == boot || now - claim->second.since >= kMoveDelay) return {};
  if (is_first) dialer.retry_now();
  return wait();
}

void Peers::accept_boot(const Hello& hello) {
  claims_.erase(hello.node);
  ended_boots_[hello.node] = BootCounters::decode(hello.progress).ended(hello.node);
  registry_.set_wants_hold(hello.node, hello.holds_level);
  registry_.heard(hello.node, hello.boots, hello.level);
}

void Peers::report_copy(const Hello& hello) {
  const Time now = host_.clock->now();
  RefusedCopy& copy = refused_copies_[hello.node];
  if (!copy.name.empty() && now < copy.shown_until) return;
  copy = {hello.name + " at " + hello.address, now + kCopyShownFor};
  if (options_.on_copy_refused)
    options_.on_copy_refused(hello.address, earlier_copy(hello.name).text);
}

}  // namespace kahuna::node
