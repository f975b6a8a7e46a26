#include "kahuna/keyspace/machine.h"

#include <algorithm>

#include "kahuna/keyspace/editor.h"
#include "kahuna/keyspace/evaluation.h"
#include "kahuna/keyspace/uploads.h"
#include "runtime/check.h"

namespace kahuna::keyspace {
namespace {

Lease granted(const Request& request) {
  const int64_t seconds = std::max(request.seconds, kLeaseSecondsMin);
  return {request.leases[0], seconds, seconds};
}

Lease renew(Editor& editor, int64_t id) {
  const Lease lease = editor.lease(id);
  if (lease.granted_seconds == 0) return lease;
  return editor.prolong(id, lease.granted_seconds);
}

Refusal edit(MutableRecords& records, Editor& editor, const Request& request, SemanticLevel level,
             Reply& reply) {
  if (!editor.exists()) return Refusal::kNoKeyspace;
  switch (request.what) {
    case Request::What::kStep: {
      Evaluation evaluation(editor, editor.root().status.revision, level);
      evaluation.run(request, reply);
      editor.commit(evaluation.changes());
      return reply.refusal;
    }
    case Request::What::kStage:
      return StoredUpload(records, request.revision).add(records, request);
    case Request::What::kRunUpload: {
      const StoredUpload upload(records, request.revision);
      Request whole;
      const Refusal refusal = upload.join(records, request.seconds, whole);
      if (refusal != Refusal::kNone) return refusal;
      upload.keep(records, request.seconds);
      return edit(records, editor, whole, level, reply);
    }
    case Request::What::kCompact: return editor.compact(request.revision);
    case Request::What::kGrant:
      if (editor.is_lease_id_taken(request.leases[0])) return Refusal::kLeaseExists;
      reply.leases = {editor.prolong(request.leases[0], granted(request).granted_seconds)};
      break;
    case Request::What::kRenew:
      for (const int64_t id : request.leases) reply.leases.push_back(renew(editor, id));
      break;
    case Request::What::kRevoke:
      if (editor.lease(request.leases[0]).granted_seconds == 0) return Refusal::kLeaseNotFound;
      editor.end_lease(request.leases[0]);
      break;
    case Request::What::kSetHistory: editor.set_history(request.seconds); break;
    case Request::What::kLoad: return editor.load(request);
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

// Renewals and health checks go on while a revision is written.
bool needs_keys(const Request& request) {
  using enum Request::What;
  return request.what != kRenew && request.what != kStatus && request.what != kShowLease;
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

bool must_wait(Records& records, const Request& request) {
  if (!needs_keys(request)) return false;
  const auto root = records.get("");
  return root && stored_as<Root>(root->bytes, records).is_writing;
}

std::optional<Reply> read(Records& records, const Request& request) {
  View view(records);
  if (!view.exists()) return Reply{Refusal::kNoKeyspace};
  if (view.root().is_writing && needs_keys(request)) return std::nullopt;
  Reply reply{.status = view.root().status};
  switch (request.what) {
    case Request::What::kStep: Evaluation(view, reply.status.revision).run(request, reply); break;
    case Request::What::kShowLease: reply.leases = {view.lease(request.leases[0])}; break;
    case Request::What::kLeaseKeys: view.read_lease_keys(request, reply); break;
    case Request::What::kListLeases: view.read_leases(request, reply); break;
    case Request::What::kEvents:
    case Request::What::kAwaitEvents: view.read_events(request, reply); break;
    default: CHECK(request.what == Request::What::kStatus);
  }
  return reply;
}

Reply execute(MutableRecords& records, const Request& request, const LogEntry& entry,
              Receipt& receipt) {
  Editor editor(records, entry.level);
  const int64_t before = editor.root().status.revision;
  Reply reply;
  reply.refusal = request.what == Request::What::kCreate
                      ? editor.create(entry.nonce, request.revision, request.seconds)
                      : edit(records, editor, request, entry.level, reply);
  editor.save(entry.term);
  reply.status = editor.root().status;
  receipt = {reply.status.id, before, reply.status.revision, uint64_t(reply.refusal)};
  return reply;
}

void prefetch(Records& records, const Request& request) {
  View view(records);
  if (request.what == Request::What::kStep) prefetch_step(view, request.step);
  for (const int64_t id : request.leases) (void)view.lease(id);
  for (const Loaded& each : request.loaded) (void)view.newest(each.pair.key);
}

Reply repeat(Records& records, const Request& request, const Receipt& receipt) {
  View view(records);
  Reply reply{Refusal(receipt.refusal), view.root().status};
  reply.status.revision = receipt.after;
  if (reply.refusal != Refusal::kNone) return reply;
  if (request.what == Request::What::kGrant) reply.leases = {granted(request)};
  if (request.what == Request::What::kRunUpload) {
    Request whole;
    const StoredUpload upload(records, request.revision);
    if (view.exists() && upload.join(records, request.seconds, whole) == Refusal::kNone)
      return repeat(records, whole, receipt);
    reply.refusal = Refusal::kReplyLost;
  }
  if (request.what != Request::What::kStep) return reply;
  const bool is_kept = view.exists() && reply.status.id == receipt.keyspace &&
                       receipt.before >= reply.status.compacted;
  if (is_kept)
    Evaluation(view, receipt.before, kCurrentSemanticLevel, /*is_repeat=*/true).run(request, reply);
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
