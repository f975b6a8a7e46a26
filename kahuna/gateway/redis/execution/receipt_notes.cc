#include "kahuna/gateway/redis/execution/receipt_notes.h"

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/partition/format/notes.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// No packed outcome begins with it. The node and its key for the outcome follow.
constexpr std::string_view kKeptElsewhere = "\x7f";
constexpr size_t kKeptOutcomeBytesMax = size_t{2} << 20;
constexpr Duration kFetchTimeout = Duration::millis(500);

}  // namespace

void serve_kept_outcomes(ServerContext& context) {
  context.notices.on(Notice::kOutcome, [&context](Unpacker& in, Packer& out) {
    if (const auto kept = context.port->outcomes.find(in.number())) out.bytes = *kept;
  });
  context.notices.on(Notice::kKeepOutcome, [&context](Unpacker& in, Packer&) {
    const uint64_t id = in.number();
    context.port->outcomes.add(id, std::string(in.text()));
  });
}

std::string make_note(ServerContext& context, const Outcome& outcome, NodeId origin) {
  std::string packed = pack(outcome);
  if (packed.size() <= partition::kReplyBodyBytesMax) return packed;
  if (packed.size() > kKeptOutcomeBytesMax) return "";
  const OperationId operation = context.cluster.next_operation();
  const uint64_t id = operation.client ^ operation.sequence;
  // The commit takes several round trips, so this needs no wait.
  if (origin && origin != context.cluster.service.view().self())
    context.notices.send(origin, make_notice(Notice::kKeepOutcome).number(id).text(packed).bytes,
                         kFetchTimeout, [](node::Response&&) {});
  std::string note =
      std::string(kKeptElsewhere) +
      Packer().number(context.cluster.service.view().self().value()).number(id).bytes;
  // A commit without room for the outcome stores only the summary.
  if (packed.size() <= partition::kLongReplyBytesMax) note = partition::note_for(packed, note);
  context.port->outcomes.add(id, std::move(packed));
  return note;
}

Result<Outcome> outcome_of_note(Suspend s, ServerContext& context, std::string_view note,
                                NodeId origin) {
  SOMETIMES(redis_unit_finds_its_first_run);
  node::Response fetched;
  if (note.starts_with(kKeptElsewhere)) {
    Unpacker in(note.substr(kKeptElsewhere.size()));
    const NodeId runner(in.number());
    const std::string notice = make_notice(Notice::kOutcome).number(in.number()).bytes;
    for (const NodeId node : {origin, runner})
      if (node && fetched.value.empty())
        fetched = await<node::Response>(s, [&](auto done) {
          context.notices.send(node, notice, kFetchTimeout, std::move(done));
        });
    note = fetched.value;
  }
  if (std::optional<Outcome> outcome = unpack_outcome(note)) return *std::move(outcome);
  // The router of the unit's node knows of an earlier attempt, and reports an error as kUnknown.
  return fail(ErrorCode::kInvalid, "it has run, but its reply was lost");
}

}  // namespace kahuna::gateway::redis
