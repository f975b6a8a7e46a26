#include "kahuna/node/peers/copy_guard.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// In this time a dialer tries the member's address and a relay, and other members report.
constexpr Duration kMoveDelay = Duration::seconds(3);
// A refused copy is logged once in this time, and the status shows it for as long.
constexpr Duration kCopyShownFor = Duration::seconds(60);

}  // namespace

Result<> CopyGuard::check_own_directory(Suspend s, const Validator& validate_certificate) {
  progress_.set_holds_level(context_.options.holds_level);
  RETURN_IF_ERROR(progress_.open(s, *context_.identity, context_.options.name));
  const RosterMember* self = members_.member(context_.self());
  // The copy of a cluster of one node is a cluster of its own.
  if (!self || members_.present().size() < 2) return {};
  const Address old = self->address;
  if (old == members_.advertised() || is_nowhere(old)) return {};
  const auto there =
      probe_hello(s, context_.host, old, [&](const Hello& hello, const auto& connection) {
        return hello.node == context_.self() && validate_certificate(hello, connection);
      });
  if (!there) return {};
  SOMETIMES(clone_finds_its_original);
  progress_.mark_if_disproved(s, BootCounters::decode(there->progress));
  return fail(ErrorCode::kRolledBack,
              "member '" + context_.options.name + "' is running at " + to_string(old) +
                  ", so this data directory is a clone; to move the member, stop it "
                  "and then copy its directory; to make another cluster from a copy, use 'kahuna "
                  "recover' (docs/guides/repair.md#copies-of-a-directory)");
}

size_t CopyGuard::listening_peers() const {
  return static_cast<size_t>(std::ranges::count_if(dialers_.all(), &Dialer::up));
}

void CopyGuard::on_progress() {
  const std::vector<NodeId> nodes = dialers_.possible_voters();
  progress_.published().keep(
      [&](NodeId node) { return node == context_.self() || std::ranges::count(nodes, node) > 0; });
  for (const auto& dialer : dialers_.all()) send_progress(*dialer);
}

void CopyGuard::send_progress(Dialer& dialer) {
  if (!dialer.up()) return;
  dialer.outbox.progress = progress_.published().summary().encode();
  dialers_.flush(dialer);
}

void CopyGuard::take_progress(std::string_view encoded) {
  const BootCounters theirs = BootCounters::decode(encoded);
  if (progress_.stop_if_disproved(theirs)) return;
  progress_.published().merge(theirs, context_.self());
  revoke_copies(theirs);
}

// CPY4. A connection may be on the stack.
void CopyGuard::revoke_copies(const BootCounters& evidence) {
  std::erase_if(ended_boots_, [&](const auto& each) {
    const NodeId node = each.first;
    const auto proof = evidence.disproves(each.second, node);
    if (!proof || context_.registry.has_recorded_met(node)) return false;
    progress_.published().observe(*proof, context_.self());
    revoke(node);
    return true;
  });
}

void CopyGuard::revoke(NodeId node) {
  SOMETIMES(accepted_copy_is_revoked);
  context_.registry.forget(node);
  whereabouts_.forget_after(node, /*boot=*/0);
  context_.soon([this, node] {
    context_.arrivals.close_nodes([node](NodeId other) { return other == node; });
    if (Dialer* dialer = dialers_.of(node)) dialer->hang_up();
    if (context_.shards.started()) dialers_.sync();
  });
}

void CopyGuard::revoke_exposed(const Hello& hello) {
  if (hello.founded && context_.registry.met_contradicts_record(hello.node)) revoke(hello.node);
  revoke_copies(BootCounters::decode(hello.progress));
}

Result<> CopyGuard::check_counters(const Hello& hello) const {
  const BootCounters ended = BootCounters::decode(hello.progress).ended(hello.node);
  if (!progress_.published().disproves(ended, hello.node)) return {};
  SOMETIMES(copy_of_a_running_node_refused);
  return fail(earlier_copy(hello.name));
}

Result<> CopyGuard::admit(const Hello& hello, const Dialer* dialer) {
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
bool CopyGuard::is_from_a_forgotten_boot(const Hello& hello) const {
  if (!progress_.published().predates(hello.boots, hello.node)) return false;
  const auto recorded = context_.registry.recorded(hello.node);
  return !recorded || !*recorded || (*recorded)->nonce != hello.boots.back().nonce;
}

// CPY2 and CPY3. `finder` has received `hello` as its answer, or is null.
Result<> CopyGuard::await_earlier_boot(const Hello& hello, const Dialer* finder) {
  const uint64_t boot = hello.boots.back().nonce;
  if (!context_.is_founded() || !hello.founded || context_.registry.met(hello.node).nonce == boot)
    return {};
  const auto wait = [&] {
    return fail(ErrorCode::kInUse, "node '" + context_.options.name +
                                       "' first checks that no other '" + hello.name +
                                       "' is running");
  };
  Dialer* const at = dialers_.looking_for(hello.node);
  if (at == nullptr) {
    const bool will_dial = members_.member(hello.node)->state != MemberState::kRemoved;
    return will_dial && !finder ? Result<>(wait()) : Result<>();
  }
  Dialer& dialer = *at;
  if (dialer.up()) {
    send_progress(dialer);  // a connection to a process that has ended breaks by this
    return wait();
  }
  const Time now = context_.host.clock->now();
  const auto [claim, is_first] = claims_.try_emplace(hello.node, Claim{now});
  if (finder && finder->member == hello.node) claim->second.found = boot;
  if (claim->second.found == boot || now - claim->second.since >= kMoveDelay) return {};
  if (is_first) dialer.retry_now();
  return wait();
}

void CopyGuard::accept_boot(const Hello& hello) {
  claims_.erase(hello.node);
  ended_boots_[hello.node] = BootCounters::decode(hello.progress).ended(hello.node);
  context_.registry.set_wants_hold(hello.node, hello.holds_level);
  context_.registry.heard(hello.node, hello.boots, hello.level);
}

void CopyGuard::report_copy(const Hello& hello) {
  const Time now = context_.host.clock->now();
  RefusedCopy& copy = refused_copies_[hello.node];
  if (!copy.name.empty() && now < copy.shown_until) return;
  copy = {hello.name + " at " + hello.address, now + kCopyShownFor};
  if (context_.options.on_copy_refused)
    context_.options.on_copy_refused(hello.address, earlier_copy(hello.name).text);
}

std::string CopyGuard::refused() const {
  std::string names;
  for (const auto& [node, copy] : refused_copies_)
    if (context_.host.clock->now() < copy.shown_until)
      names += (names.empty() ? "" : ", ") + copy.name;
  return names;
}

}  // namespace kahuna::node
