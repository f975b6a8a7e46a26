#include "kahuna/backup/recovery/traces.h"

#include <algorithm>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/partition/commands/transaction_reads.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::backup {
namespace {

void add_traced_key(Trace& trace, std::string_view name) {
  if (!node::intent_key(name).ephemeral) trace.positions.insert(partition::position_of(name));
}

void add_traced_keys(Trace& trace, const flatbuffers::Vector<flatbuffers::Offset<txn::Key>>* keys) {
  for (const txn::Key* key : all(keys)) add_traced_key(trace, view_of(key->bytes()));
}

void add_prepare(Trace& trace, const txn::Prepare& prepare) {
  trace.anchor = partition::position_of(view_of(prepare.anchor()));
  trace.is_in_pieces |= prepare.is_piece();
  for (const txn::Write* write : all(prepare.writes()))
    add_traced_key(trace, view_of(write->key()));
  add_traced_keys(trace, prepare.all_keys());
  const txn::Extent* extent = prepare.extent();
  if (extent) add_traced_keys(trace, extent->samples());
  trace.has_record |= extent ? extent->samples() != nullptr : prepare.all_keys() != nullptr;
}

}  // namespace

Trace& Traces::trace_of(const OperationId& id) {
  return traces_.try_emplace(partition::name_of(id), id).first->second;
}

void Traces::add(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  // It validates the body too.
  const auto command = partition::read_command(entry.payload.view(), entry.level);
  if (!command) return;
  if (command->kind == partition::kPrepare) {
    add_prepare(trace_of(command->operation), *Body<txn::Prepare>::read_again(command->body));
  } else if (command->kind == partition::kDecide) {
    Timestamp& proposed = trace_of(command->operation).proposed;
    proposed =
        std::max(proposed, Timestamp(Body<txn::Decide>::read_again(command->body)->commit()));
  } else if (command->kind == partition::kResolve) {
    const auto body = Body<txn::Resolve>::read_again(command->body);
    for (const txn::Resolution* each : kahuna::all(body->transactions())) {
      Trace& trace = trace_of(partition::operation_in(*each->id()));
      trace.commit = std::max(trace.commit, Timestamp(each->commit()));
      trace.is_aborted |= each->commit() == 0;
      add_traced_keys(trace, each->keys());
    }
  }
}

void Traces::add(const partition::Transactions& open) {
  for (const auto& [position, intent] : open.intents()) {
    Trace& trace = trace_of(intent.id);
    trace.anchor = partition::position_of(intent.anchor);
    trace.positions.insert(position);
  }
  for (const auto& [name, record] : open.records()) {
    Trace& trace = trace_of(record.id);
    trace.anchor = partition::position_of(record.anchor);
    for (const std::string& key : record.keys) add_traced_key(trace, key);
    trace.is_in_pieces |= !record.extent.end.empty();
    trace.has_record |= record.extent.end.empty() && !record.keys.empty();
    if (record.verdict == partition::Verdict::kCommitted) trace.commit = record.commit;
  }
}

}  // namespace kahuna::backup
