#include "kahuna/keyspace/machine.h"

#include <algorithm>

#include "kahuna/keyspace/editor.h"
#include "kahuna/keyspace/evaluation.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::keyspace {
namespace {

Lease granted(const Request& ask) {
  const int64_t seconds = std::max(ask.seconds, kLeaseSecondsMin);
  return {ask.leases[0], seconds, seconds};
}

Lease renew(Editor& editor, int64_t id) {
  const Lease lease = editor.lease(id);
  if (lease.granted_seconds == 0 || MUTANT(keyspace_forgets_renewals)) return lease;
  return editor.prolong(id, lease.granted_seconds);
}

Refusal edit(Editor& editor, const Request& ask, SemanticLevel level, Reply& reply) {
  if (!editor.exists()) return Refusal::kNoKeyspace;
  switch (ask.what) {
    case Request::What::kStep: {
      Evaluation evaluation(editor, editor.root().status.revision, level);
      evaluation.run(ask, reply);
      editor.commit(evaluation.changes());
      return reply.refusal;
    }
    case Request::What::kCompact: return editor.compact(ask.revision);
    case Request::What::kGrant:
      if (editor.is_lease_id_taken(ask.leases[0])) return Refusal::kLeaseExists;
      reply.leases = {editor.prolong(ask.leases[0], granted(ask).granted_seconds)};
      break;
    case Request::What::kRenew:
      for (const int64_t id : ask.leases) reply.leases.push_back(renew(editor, id));
      break;
    case Request::What::kRevoke:
      if (editor.lease(ask.leases[0]).granted_seconds == 0) return Refusal::kLeaseNotFound;
      editor.end_lease(ask.leases[0]);
      break;
    case Request::What::kSetHistory: editor.set_history(ask.seconds); break;
    case Request::What::kLoad: return editor.load(ask);
    case Request::What::kDestroy: editor.destroy(); break;
    default: UNREACHABLE("a read is executed");
  }
  return Refusal::kNone;
}

void prefetch_key(View& view, const Keys& keys, bool with_value) {
  if (!keys.end.empty()) return;
  const Mark mark = view.newest(keys.key);
  if (with_value && mark.version > 0) (void)view.pair_at(mark.place, keys.key);
}

void prefetch_step(View& view, const Step& step) {
  if (step.lease != 0) (void)view.lease(step.lease);
  if (step.what != Step::What::kTxn)
    prefetch_key(view, step.keys,
                 step.what == Step::What::kRange || step.wants_previous || step.keeps_value);
  for (const Compare& each : step.compares)
    prefetch_key(view, each.keys, each.field == Field::kValue);
  for (const auto* steps : {&step.then, &step.otherwise})
    for (const Step& inner : *steps) prefetch_step(view, inner);
}

// Holds a root and nothing else.
struct OnlyRoot final : MutableRecords {
  explicit OnlyRoot(std::string_view root) : bytes(root) {}
  LogTime now() const override { return {}; }
  std::optional<Stored> get(std::string_view) override { return Stored{bytes, {}}; }
  void visit(std::string_view, std::string_view, const Visitor&) override {}
  void report_damage() override { is_damaged = true; }
  void put(std::string_view, std::string_view root, LogTime) override { bytes = root; }
  void remove(std::string_view) override {}
  void add_once(std::string_view, std::string_view) override {}
  void remove_once(std::string_view) override {}

  std::string bytes;
  bool is_damaged = false;
};

}  // namespace

std::optional<std::string> restored_root(std::string_view root, int64_t floor, int64_t distance) {
  OnlyRoot records(root);
  Editor editor(records);
  editor.jump_to(std::max(floor, editor.root().status.revision + distance));
  editor.save(Term(editor.root().log_term));
  if (records.is_damaged) return std::nullopt;
  return records.bytes;
}

Reply read(Records& records, const Request& ask) {
  View view(records);
  if (!view.exists()) return {Refusal::kNoKeyspace};
  Reply reply{.status = view.root().status};
  switch (ask.what) {
    case Request::What::kStep: Evaluation(view, reply.status.revision).run(ask, reply); break;
    case Request::What::kShowLease: reply.leases = {view.lease(ask.leases[0])}; break;
    case Request::What::kLeaseKeys: view.read_lease_keys(ask, reply); break;
    case Request::What::kListLeases: view.read_leases(ask, reply); break;
    case Request::What::kEvents:
    case Request::What::kAwaitEvents: view.read_events(ask, reply); break;
    default: CHECK(ask.what == Request::What::kStatus);
  }
  return reply;
}

Reply execute(MutableRecords& records, const Request& ask, const LogEntry& entry,
              Receipt& receipt) {
  Editor editor(records, entry.level);
  const int64_t before = editor.root().status.revision;
  Reply reply;
  reply.refusal = ask.what == Request::What::kCreate
                      ? editor.create(entry.nonce, ask.revision, ask.seconds)
                      : edit(editor, ask, entry.level, reply);
  editor.save(entry.term);
  reply.status = editor.root().status;
  receipt = {reply.status.id, before, reply.status.revision, uint64_t(reply.refusal)};
  return reply;
}

void prefetch(Records& records, const Request& ask) {
  View view(records);
  if (ask.what == Request::What::kStep) prefetch_step(view, ask.step);
  for (const int64_t id : ask.leases) (void)view.lease(id);
  for (const Loaded& each : ask.loaded) (void)view.newest(each.pair.key);
}

Reply repeat(Records& records, const Request& ask, const Receipt& receipt) {
  View view(records);
  Reply reply{Refusal(receipt.refusal), view.root().status};
  if (!MUTANT(keyspace_repeats_the_newest_revision)) reply.status.revision = receipt.after;
  if (reply.refusal != Refusal::kNone) return reply;
  if (ask.what == Request::What::kGrant) reply.leases = {granted(ask)};
  if (ask.what != Request::What::kStep) return reply;
  const bool is_kept = view.exists() && reply.status.id == receipt.keyspace &&
                       receipt.before >= reply.status.compacted;
  if (is_kept)
    Evaluation(view, receipt.before, kCurrentSemanticLevel, /*is_repeat=*/true).run(ask, reply);
  if (!is_kept || reply.refusal != Refusal::kNone) reply.refusal = Refusal::kReplyLost;
  return reply;
}

void on_deadline(MutableRecords& records, std::string_view name, Term term, SemanticLevel level,
                 size_t& work) {
  Editor editor(records, level);
  editor.on_deadline(name, work);
  editor.save(term);
}

}  // namespace kahuna::keyspace
