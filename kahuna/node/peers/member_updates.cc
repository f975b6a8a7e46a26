#include "kahuna/node/peers/member_updates.h"

#include <algorithm>

#include "kahuna/node/peers/hello_probe.h"
#include "kahuna/node/peers/joiner.h"
#include "runtime/probe.h"

namespace kahuna::node {

MemberUpdates::MemberUpdates(const PeerContext& context, const Parts& parts)
    : context_(context),
      members_(parts.members),
      membership_(parts.membership),
      dialers_(parts.dialers),
      addresses_(parts.addresses),
      removals_(parts.removals),
      other_clusters_(parts.other_clusters) {
  context.service.handlers().add(kMembersRequest,
                                 {.name = "members",
                                  .permission = partition::Permission::kMembers,
                                  .runs_on = Place::kMetaLeader,
                                  .effect = Effect::kWrites,
                                  .reads_meta = true,
                                  .serve = std::bind_front(&MemberUpdates::serve_command, this)});
}

Result<std::optional<partition::Command>> MemberUpdates::record_moved() {
  const std::vector<RosterMember> moves = addresses_.accepted_moves();
  if (moves.empty()) return std::nullopt;
  return membership_.command(moves);
}

void MemberUpdates::update_level() {
  const SemanticLevel level = context_.registry.level();
  if (level <= level_) return;
  level_ = level;
  context_.shards.set_level(level);
  context_.hooks.on_peers();
}

void MemberUpdates::on_roster() {
  removals_.on_roster();
  context_.hooks.on_roster();
  addresses_.log_moves();
  dialers_.linger();
  context_.soon([this] {
    dialers_.sync();
    for (auto& dialer : dialers_.all()) send_member_list(*dialer);
    context_.arrivals.notify_of_members();
  });
}

void MemberUpdates::serve_command(Call&& call) {
  constexpr std::string_view kLevelWord = "level ", kIdentifyWord = "identify ";
  const std::string& text = call.request.argument();
  if (text.starts_with(kLevelWord))
    return context_.service.write_meta(
        call, context_.registry.change_hold(text.substr(kLevelWord.size())));
  if (Result<> safe =
          other_clusters_.check_growth(text, call.request.command.value == kFounderJoins);
      !safe)
    return call.done({.error = std::move(safe.error())});
  if (!text.starts_with(kIdentifyWord))
    return context_.service.write_meta(call, membership_.command(text));
  probes_.spawn("identify", [this, address = text.substr(kIdentifyWord.size()),
                             done = std::move(call.done)](Suspend s) mutable {
    const Result<std::string> found = identify(s, address);
    done(found ? Response{.answer = Answer::kDone, .value = *found}
               : Response{.error = found.error()});
  });
}

Result<std::string> MemberUpdates::identify(Suspend s, const std::string& address) const {
  ASSIGN_OR_RETURN(const Address parsed, parse_address(address));
  // The handshake between members checks the certificate's name later.
  const auto hello = probe_hello(s, context_.host, parsed, [](const Hello& its, const auto&) {
    return static_cast<bool>(its.node);
  });
  if (!hello) return fail(ErrorCode::kNotFound, "no node answers at " + address);
  if (hello->founded) return std::string();
  return std::to_string(hello->node.value()) + " " + hello->name;
}

// Repeated until the peer confirms the revision, since a message may be lost.
void MemberUpdates::send_member_list(Dialer& dialer) {
  if (!dialer.up() || dialer.roster >= members_.roster().revision ||
      FAULT_POINT(member_list_is_lost))
    return;
  dialer.outbox.set_roster(encode_roster(members_.roster()));
  dialers_.flush(dialer);
}

void MemberUpdates::resend_member_list() {
  for (auto& dialer : dialers_.all()) {
    if (dialer->up() && dialer->roster < members_.roster().revision) SOMETIMES(member_list_resent);
    send_member_list(*dialer);
  }
}

void MemberUpdates::on_member_list(NodeId from, const Roster& received) {
  membership_.heard(received);
  Dialer* dialer = dialers_.of(from);
  if (!dialer || !dialer->up()) return;
  dialer->roster = std::max(dialer->roster, received.revision);
  dialer->outbox.set_roster_revision(members_.roster().revision);
  dialers_.flush(*dialer);
}

// A member list is a copy of committed state, so any node may bring it. A stranger's other messages are ignored until
// it reconnects as a member.
bool MemberUpdates::take_from_stranger(const wire::PeerBatch& batch) {
  const bool known = members_.member(NodeId(batch.from()));
  if (known && !batch.roster()) SOMETIMES(stranger_is_a_member_by_now);
  if (!batch.roster()) return !known;
  const auto received = decode_roster(as_bytes(view_of(batch.roster())));
  if (!received || received->revision <= members_.roster().revision) return false;
  SOMETIMES(stranger_brings_news_of_members);
  membership_.heard(*received);
  return false;  // it reconnects; the list may have been lost, or come from others
}

void MemberUpdates::take(NodeId from, const wire::PeerBatch& batch) {
  if (batch.roster() != nullptr)
    if (auto received = decode_roster(as_bytes(view_of(batch.roster()))))
      on_member_list(from, *received);
  if (Dialer* dialer = dialers_.of(from); dialer != nullptr && batch.roster_revision() >= 0)
    dialer->roster = std::max(dialer->roster, Revision(batch.roster_revision()));
}

}  // namespace kahuna::node
