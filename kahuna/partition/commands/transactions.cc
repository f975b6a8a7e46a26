// Transactions (partition/indexes/transactions.h). One within a partition is one command, `commit`. Others
// take `prepare` in each partition, `decide` at the anchor, and `resolve` and `txn-forget` after the
// client's reply.
//
// The order of the checks in a function matters: the first that applies decides the reply.
#include <algorithm>
#include <unordered_set>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/commands/transaction_reads.h"
#include "kahuna/partition/format/fence.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/notes.h"
#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/change.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/partition/state/import_epoch.h"
#include "kahuna/partition/state/joined_strings.h"
#include "kahuna/partition/state/pages.h"
#include "kahuna/partition/state/steps.h"
#include "runtime/check.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {
namespace {

constexpr size_t kKeysMax = 4096;  // written, and read
constexpr size_t kResultBytesMax = size_t{4} << 20;
using Bytes = flatbuffers::Vector<uint8_t>;
template <class T>
using List = flatbuffers::Vector<flatbuffers::Offset<T>>;

template <class T>
size_t size_of(const T* list) {
  return list ? list->size() : 0;
}
// A body may have thousands of tables, and the verifier has several small functions for each field.
template <class Table>
[[gnu::flatten, gnu::noinline]] std::optional<Body<Table>> verified(std::string_view bytes) {
  return Body<Table>::read(bytes);
}
std::vector<std::string> keys_in(const List<txn::Key>* list) {
  std::vector<std::string> keys;
  keys.reserve(size_of(list));
  for (const txn::Key* key : all(list)) keys.emplace_back(view_of(key->bytes()));
  return keys;
}
std::unexpected<Error> too_many(std::string_view what) {
  return fail(ErrorCode::kTooLarge, "a transaction " + std::string(what) + " at most " +
                                        std::to_string(kKeysMax) + " keys and ranges");
}
// --- what is wrong with one, whatever the state ---

Result<> validate_lease(const txn::Write& write, bool is_page, SemanticLevel level) {
  if (level < kLeasedWritesLevel)
    return fail(ErrorCode::kVersion, Reason::kUnknownKind,
                "a transaction writes under no lease until all members are upgraded");
  if (write.lease() == 0 || write.deletes() || write.follows() || is_page) return malformed();
  return {};
}

// A client may take numbers, but must not change a sequence in any other way.
Result<> validate_taking(const txn::Write& write, SemanticLevel level) {
  if (level < kTakenNumbersLevel)
    return fail(ErrorCode::kVersion, Reason::kUnknownKind,
                "a transaction takes no numbers until all members are upgraded");
  const std::string_view key = view_of(write.key());
  if (!is_sequence_key(key) || key.size() > kKeyBytesMax ||
      count_taken(view_of(write.value())) == 0 || write.deletes() || write.follows() ||
      write.ttl_ms() != 0 || write.events())
    return malformed();
  return {};
}

// Only the size of the command limits its pages.
Result<> validate_writes(const List<txn::Write>* writes, SemanticLevel level) {
  size_t counted = 0;
  std::vector<std::string_view> keys;
  if (size_of(writes) > 1) keys.reserve(size_of(writes));
  std::string_view previous;
  for (const txn::Write* write : all(writes)) {
    const bool is_page = !owner_of_page(view_of(write->key())).empty();
    if (!is_page && ++counted > kKeysMax) return too_many("writes");
    const Keeps keeps{write->keeps()};
    if (keeps == Keeps::kTaken) {
      RETURN_IF_ERROR(validate_taking(*write, level));
      keys.push_back(previous = view_of(write->key()));
      continue;
    }
    RETURN_IF_ERROR(validate_key(view_of(write->key()), level));
    RETURN_IF_ERROR(validate_ttl(write->ttl_ms(), write->flushable(), level));
    if (size_of(write->value()) > kValueBytesMax)
      return fail(ErrorCode::kTooLarge, "a value is too large");
    if (keeps > (level >= kKeptFieldsLevel ? Keeps::kNewLease : Keeps::kEnds) ||
        (keeps == Keeps::kEnds && !is_page))
      return malformed();
    if (keeps == Keeps::kNewLease) RETURN_IF_ERROR(validate_lease(*write, is_page, level));
    const bool repeats = std::exchange(previous, view_of(write->key())) == view_of(write->key());
    if (repeats && write->follows() && !is_page && level >= kQueueLevel) continue;
    if (size_of(writes) > 1) keys.push_back(previous);
  }
  if (std::ranges::adjacent_find(keys, std::greater_equal()) == keys.end()) return {};
  std::ranges::sort(keys);
  if (std::ranges::adjacent_find(keys) != keys.end())
    return fail(ErrorCode::kInvalid, "a transaction writes each key once");
  return {};
}

Result<> validate_steps(const List<txn::Step>* steps, SemanticLevel level) {
  if (size_of(steps) > kKeysMax) return too_many("has");
  std::unordered_set<std::string_view> keys;
  for (const txn::Step* step : all(steps)) {
    RETURN_IF_ERROR(validate_key(view_of(step->key()), level));
    RETURN_IF_ERROR(validate_ttl(step->ttl_ms()));
    if (Step::What(step->what()) > Step::What::kDelete) return malformed();
    if (Step::What(step->what()) != Step::What::kGet && !keys.insert(view_of(step->key())).second)
      return fail(ErrorCode::kInvalid, "a transaction writes each key once");
  }
  return {};
}

Result<> validate_reads(const List<txn::Read>* reads) {
  if (size_of(reads) > kKeysMax) return too_many("reads");
  for (const txn::Read* read : all(reads)) {
    const std::string_view from = view_of(read->from());
    if (read->to() ? from >= view_of(read->to()) : !is_position(from)) return malformed();
    if (from < user_positions()) return malformed();
  }
  return {};
}

// Older programs ignore them, and so do entries of their levels.
std::vector<const txn::StoredReceipt*> receipts_in(const List<txn::StoredReceipt>* receipts,
                                                   SemanticLevel level) {
  return all(level >= kDatabasesLevel ? receipts : nullptr);
}

Result<> validate_receipts(const List<txn::StoredReceipt>* receipts, const CommandView& command) {
  std::set<TransactionName> names{name_of(command.operation)};
  for (const txn::StoredReceipt* receipt : receipts_in(receipts, command.level))
    if (!receipt->id() || receipt->id()->client() == 0 ||
        !names.insert(name_of(operation_in(*receipt->id()))).second ||
        !is_valid_note(view_of(receipt->note()), command.level))
      return malformed();
  return {};
}

// --- evaluation ---

Reply committed(Timestamp at) {
  return {.outcome = Outcome::kDone, .version = at};
}
Reply aborted() {
  return {.outcome = Outcome::kNotSet};
}
Reply conflict_at(std::string_view from) {
  return {.outcome = Outcome::kNotSet, .body = conflict_body(first_key_at(from))};
}
Reply too_old() {
  return {.outcome = Outcome::kTooOld};
}
Reply verdict(Outcome outcome, Verdict verdict, Timestamp version = {}) {
  return {.outcome = outcome, .version = version, .body = {static_cast<char>(verdict)}};
}
Reply blocked(std::string_view position, const Intent& by) {
  return {.outcome = Outcome::kBlocked, .body = encode_intent_owner(position, by)};
}
// It needs more than one entry, or is being executed that way already.
Reply blocked_by_itself() {
  return {.outcome = Outcome::kBlocked};
}

Reply refuse_for_good(std::string cause, Change& change) {
  Reply reply{.outcome = Outcome::kUnfit, .body = std::move(cause)};
  change.remember(reply);
  return reply;
}

Reply replayed(Reply reply) {
  SOMETIMES(transaction_is_sent_again);
  reply.replayed = true;
  return reply;
}

// Whether the newest record is the one that was read, and existed at the read's time.
bool is_as_read(std::string_view position, const Head& newest, const auto& read,
                const Change& change) {
  return newest.version.value() <= read.at() &&
         is_same_record(change.seen(position, newest), read, change.level());
}

uint64_t lease_of(const txn::Write& write) {
  return Keeps{write.keeps()} == Keeps::kNewLease ? write.lease() : 0;
}
bool has_lost_its_lease(const txn::Write& write, Change& change) {
  return lease_of(write) != 0 &&
         is_attachment_void(change, write.lease(), write.place(), Watermark(write.attached()));
}

// Why an import forbids one of these writes or steps. Empty: it forbids none.
Result<std::string_view> find_followed_key(const List<txn::Write>* writes,
                                           const List<txn::Step>* steps, Change& change) {
  Result<std::string_view> refusal;
  if (change.import_epoch() == 0) return refusal;
  const auto check = [&](const Bytes* key, uint64_t epoch) {
    if (refusal && refusal->empty())
      refusal = refusal_by_import(position_of(view_of(key)), epoch, change);
  };
  for (const txn::Write* write : all(writes)) check(write->key(), write->import_epoch());
  for (const txn::Step* step : all(steps))
    if (Step::What(step->what()) != Step::What::kGet) check(step->key(), 0);
  return refusal;
}

// --- writing ---

Result<Revision> write(Change& change, const std::string& position, std::string_view value,
                       bool deletes, uint64_t ttl_ms, Keeps keeps = Keeps::kNothing,
                       bool flushable = false, uint64_t lease = 0) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(position));
  if (deletes) return found->alive ? change.remove(position, *found, false) : Revision();
  if (keeps == Keeps::kEnds)
    return change.put_copy(position, *found, patched(found->value, value), {});
  if (keeps == Keeps::kTaken && !found->alive) return Revision();
  if (keeps == Keeps::kTaken)
    return change.put_copy(position, *found, after_taking(found->value, count_taken(value)),
                           found->fields);
  Fields fields = found->alive ? kept_fields(found->fields, keeps) : Fields();
  if (keeps == Keeps::kDeadline && change.level() < kKeptLeaseLevel) fields.lease = 0;
  if (keeps != Keeps::kValue) fields.type = type_written(flushable, *found, change);
  if (keeps == Keeps::kNewLease) fields.lease = lease;
  if (ttl_ms > 0) fields.deadline = deadline_of(ttl_ms, change);
  if (keeps != Keeps::kValue) return change.put_copy(position, *found, value, fields);
  if (!found->alive) return Revision();
  change.change_fields(position, *found, fields);
  return found->revision;
}

Result<std::vector<StepResult>> carry_out(const List<txn::Step>* steps, Change& change) {
  std::vector<StepResult> results;
  std::unordered_set<std::string> written;
  for (const txn::Step* step : all(steps)) {
    const std::string position = position_of(view_of(step->key()));
    const auto what = Step::What(step->what());
    if (what == Step::What::kGet) {
      ASSIGN_OR_RETURN(const Head* found, change.newest(position));
      results.push_back(result_of(*found, time_left(found->fields.deadline, change.key_time()),
                                  written.contains(position)));
      for (Timestamp* version : {&results.back().version, &results.back().created.version})
        *version = change.shown(*version);
      if (!found->alive) continue;
      change.note_read(position);
      ASSIGN_OR_RETURN(auto text, joined_text(change, view_of(step->key()), results.back().value));
      if (text) results.back().value = *std::move(text);
      continue;
    }
    written.insert(position);
    const bool deletes = what == Step::What::kDelete;
    ASSIGN_OR_RETURN(const Revision revision,
                     write(change, position, view_of(step->value()), deletes, step->ttl_ms()));
    results.push_back({.done = !deletes || revision.value() >= 0});
  }
  return results;
}

Result<bool> holds_with_pages(const txn::Condition& condition, const Head& found, Change& change) {
  const bool is_met = holds(condition, found);
  if (!found.alive || Condition::Of(condition.of()) != Condition::Of::kValue) return is_met;
  ASSIGN_OR_RETURN(const auto text, joined_text(change, view_of(condition.key()), found.value));
  return text ? holds_for_value(condition, *text) : is_met;
}

// The size of the results of its gets.
Result<size_t> result_bytes(const List<txn::Step>* steps, Change& change) {
  size_t bytes = 0;
  for (const txn::Step* step : all(steps)) {
    if (Step::What(step->what()) == Step::What::kPut) bytes += size_of(step->value());
    if (Step::What(step->what()) != Step::What::kGet) continue;
    ASSIGN_OR_RETURN(const Head* found, change.newest(position_of(view_of(step->key()))));
    bytes +=
        change.level() < kJoinedStringsLevel ? found->value.size() : joined_bytes(found->value);
  }
  return bytes;
}

// Why a get of these steps can have no result. A step may get a key that an earlier one has written.
Result<std::optional<Error>> find_wrong_type(const List<txn::Step>* steps, Change& change) {
  if (change.level() < kWrongTypeLevel) return std::nullopt;
  std::unordered_set<std::string_view> written;
  for (const txn::Step* step : all(steps)) {
    const std::string_view key = view_of(step->key());
    if (Step::What(step->what()) != Step::What::kGet) written.insert(key);
    if (written.contains(key)) continue;
    ASSIGN_OR_RETURN(const Head* found, change.newest(position_of(key)));
    if (joinable_string(found->value)) continue;
    if (Result<> usable = check_value(key, found->value); !usable) return usable.error();
  }
  return std::nullopt;
}

// Whether `holds` is true of all positions of a commit, except its ranges.
bool all_positions(const txn::Transaction& transaction, const auto& holds) {
  std::string position;
  const auto of_keys = [&](const auto* list) {
    return !list || std::all_of(list->begin(), list->end(), [&](const auto* each) {
      assign_position(view_of(each->key()), position);
      return holds(position);
    });
  };
  return of_keys(transaction.writes()) && of_keys(transaction.conditions()) &&
         of_keys(transaction.then()) && of_keys(transaction.otherwise()) &&
         std::ranges::all_of(all(transaction.reads()),
                             [&](const txn::Read* read) { return holds(view_of(read->from())); });
}

// Whether the keys that it has read and will write are unchanged; else kNotSet or kBlocked.
Result<std::optional<Reply>> check_conflicts(const txn::Transaction& transaction, Change& change) {
  size_t rows = kRowsMax;
  for (const txn::Read* read : all(transaction.reads())) {
    if (Timestamp(read->at()) < change.purged()) return aborted();
    if (read->has_sum()) {
      const bool has_identities = read->identity() != 0 && change.level() >= kIdentityLevel;
      ASSIGN_OR_RETURN(const uint64_t sum, change.sum_of(range_of(*read), rows, has_identities));
      if (rows == 0) return blocked_by_itself();
      if (sum != read->sum()) return conflict_at(view_of(read->from()));
    } else if (read->to()) {
      ASSIGN_OR_RETURN(const bool unchanged,
                       change.is_unchanged(range_of(*read), Timestamp(read->at()), rows));
      if (!unchanged) return conflict_at(view_of(read->from()));
      if (rows == 0) return blocked_by_itself();
    } else if (change.level() >= kFenceLevel && is_fence(*read)) {
      ASSIGN_OR_RETURN(const Head* lock, change.newest(view_of(read->from())));
      if (!fence_holds(*read, lock->value, change.log_time())) return aborted();
    } else if (!read->to()) {
      ASSIGN_OR_RETURN(const Head* found, change.newest(std::string(view_of(read->from()))));
      if (!is_as_read(view_of(read->from()), *found, *read, change))
        return conflict_at(view_of(read->from()));
    }
  }
  for (const txn::Write* write : all(transaction.writes())) {
    if (has_lost_its_lease(*write, change)) return conflict_at(position_of(view_of(write->key())));
    if (write->at() == 0) continue;  // it has read nothing
    if (Timestamp(write->at()) < change.purged()) return aborted();
    const std::string position = position_of(view_of(write->key()));
    ASSIGN_OR_RETURN(const Head* found, change.newest(position));
    if (!is_as_read(position, *found, *write, change)) return conflict_at(position);
  }
  return std::nullopt;
}

// Whether a plan or an unread write would build on a due key. The leader has ordered this entry by
// its writes alone, so the entry cannot remove that key. An ephemeral store has no due keys.
Result<bool> needs_expiry(const txn::Transaction& transaction, Change& change) {
  if (change.level() < kDueKeysLevel || change.is_ephemeral()) return false;
  Result<bool> found = false;
  const auto is_usable = [&](std::string_view position) {
    auto head = change.newest(position);
    if (!head) found = fail(std::move(head.error()));
    if (head) found = (*head)->alive && is_due((*head)->fields, change.key_time());
    return found && !*found;
  };
  if (transaction.conditions() || transaction.then() || transaction.otherwise()) {
    // No coordinator runs a plan with reads or receipts.
    if (size_of(transaction.reads()) == 0 && !transaction.receipts())
      all_positions(transaction, is_usable);
    return found;
  }
  // Most commits have read such keys, and find none due.
  std::string position;
  const auto keeps_no_due_key = [&](const txn::Write* write) {
    if (Keeps{write->keeps()} == Keeps::kNothing) return true;
    assign_position(view_of(write->key()), position);
    return is_usable(position);
  };
  const auto* writes = transaction.writes();
  if (!writes || std::all_of(writes->begin(), writes->end(), keeps_no_due_key) || !found)
    return found;
  UnreadKeys unread;
  unread.add_writes(transaction);
  unread.remove_reads(transaction);
  found = false;
  for (const auto& each : unread.by_position())
    if (!is_usable(each.first)) break;
  return found;
}

// The recorded outcome, or why it can no longer be known; nullopt: the transaction is open.
std::optional<Reply> known(const OperationId& id, Change& change) {
  if (const auto reply = change.executed(id); reply) return replayed(*reply);
  const TransactionRecord* record = change.transactions().record(name_of(id));
  if (record && record->verdict == Verdict::kUndecided) return std::nullopt;
  if (record) {
    Reply reply = record->verdict == Verdict::kCommitted ? committed(record->commit) : aborted();
    if (record->verdict == Verdict::kCommitted) reply.revision = kThisRun;
    return replayed(std::move(reply));
  }
  if (change.is_too_old(id)) return too_old();
  return std::nullopt;
}

// Whether none of these operations can have run.
bool are_new(const std::vector<const txn::StoredReceipt*>& receipts, const Change& change) {
  return std::ranges::none_of(receipts, [&](const auto* receipt) {
    const OperationId id = operation_in(*receipt->id());
    return change.executed(id) || change.is_too_old(id) || id.birth > change.stamp();
  });
}

void remember_all(const std::vector<const txn::StoredReceipt*>& receipts, Timestamp at,
                  Change& change) {
  for (const txn::StoredReceipt* receipt : receipts) {
    const bool is_unusable = receipt->is_overwritten() && change.level() >= kUniqueVersionsLevel;
    change.remember(operation_in(*receipt->id()),
                    {.outcome = Outcome::kDone,
                     .version = is_unusable ? unusable_version(at) : at,
                     .body = text_of(receipt->note())});
  }
}

TransactionRecord new_record(const OperationId& id, const txn::Prepare& prepare, Change& change) {
  TransactionRecord record{.id = id,
                           .anchor = text_of(prepare.anchor()),
                           .age = Timestamp(prepare.age()),
                           .since = change.log_time(),
                           .keys = keys_in(prepare.all_keys())};
  const txn::Extent* extent = prepare.extent();
  if (!extent) return record;
  record.extent = {text_of(extent->from()), text_of(extent->to())};
  if (extent->operations())
    for (const txn::Id* each : *extent->operations())
      if (const OperationId its = operation_in(*each); !known(its, change))
        record.pending.push_back(name_of(its));
  return record;
}

Result<> write_intent(Change& change, const std::string& position, const Intent& intent) {
  RETURN_IF_ERROR(write(change, position, intent.value, intent.deletes, intent.ttl_ms, intent.keeps,
                        intent.flushable, intent.lease));
  if (!intent.events.empty()) change.note_events(position, intent.events);
  for (const LaterWrite& each : intent.later) {
    SOMETIMES(intent_has_several_writes);
    change.keep_earlier_writes();
    RETURN_IF_ERROR(write(change, position, each.value, each.deletes, each.ttl_ms, each.keeps,
                          intent.flushable));
  }
  return {};
}

// Applies or discards the intent of `id` at that position.
Result<> resolve(Change& change, const std::string& position, const OperationId& id,
                 Timestamp commit) {
  const auto taken = change.transactions().take(position, name_of(id));
  if (!taken) return {};
  const Intent& its = taken.mapped();
  // I1. The versions of an ephemeral store are its own, and its Prepares name a time.
  if (commit && its.version > commit && change.level() >= kPrepareTimesLevel &&
      !change.is_ephemeral()) {
    SOMETIMES(late_intent_is_discarded);
    commit = {};
  }
  if (commit) {
    if (change.version() > commit) SOMETIMES(resolved_behind_later_versions);
    change.write_at(commit);
    ASSIGN_OR_RETURN(const Head* found, change.newest(position));
    // The key was not written since Prepare, unless a coordinator names invalid timestamps.
    if (found->version <= commit) RETURN_IF_ERROR(write_intent(change, position, its));
  } else {
    SOMETIMES(intent_is_dropped);
  }
  // An expiry skips a key with an intent, and a commit may keep the deadline.
  ASSIGN_OR_RETURN(const Head* found, change.newest(position));
  if (!commit || found->fields.deadline < change.key_time())
    change.reschedule_expiry(position, *found);
  return {};
}

}  // namespace

Fields kept_fields(Fields found, Keeps keeps) {
  if (keeps == Keeps::kNothing || keeps == Keeps::kNewLease) return {};
  if (keeps == Keeps::kValue || keeps == Keeps::kLease) found.deadline = {};
  return found;
}

bool lies_in(const Descriptor& partition, std::string_view body) {
  const auto read = verified<txn::Transaction>(body);
  if (!read) return true;  // its partition refuses it
  const txn::Transaction& transaction = **read;
  if (transaction.ephemeral_reads() || transaction.ephemeral_writes()) return false;
  for (const txn::Read* each : all(transaction.reads()))
    if (is_prefix_range(view_of(each->from())) ||  // PRX3
        (each->to() && !partition.end.empty() && view_of(each->to()) > partition.end))
      return false;
  return all_positions(transaction, [&](std::string_view at) { return partition.contains(at); });
}

bool only_reads(std::string_view body) {
  const auto read = verified<txn::Transaction>(body);
  if (!read || size_of((*read)->writes()) > 0 || (*read)->records_outcome()) return false;
  for (const auto* steps : {(*read)->then(), (*read)->otherwise()})
    for (const txn::Step* step : all(steps))
      if (Step::What(step->what()) != Step::What::kGet) return false;
  return true;
}

Timestamp age_of(const Command& command) {
  if (command.kind == kCommit)
    if (const auto body = verified<txn::Transaction>(command.body))
      return Timestamp((*body)->age());
  if (command.kind == kPrepare)
    if (const auto body = verified<txn::Prepare>(command.body)) return Timestamp((*body)->age());
  return {};
}

bool takes_time(const Command& command) {
  return command.kind == kPrepare && Body<txn::Prepare>::read_again(command.body)->takes_time();
}

void each_key_written(const Command& command, const std::function<void(std::string_view)>& take) {
  const auto add = [&](const List<txn::Write>* writes) {
    for (const txn::Write* write : all(writes)) take(view_of(write->key()));
  };
  if (command.kind == kPrepare) {
    if (const auto body = verified<txn::Prepare>(command.body)) add((*body)->writes());
  } else if (const auto body = verified<txn::Transaction>(command.body)) {
    add((*body)->writes());
    for (const auto* steps : {(*body)->then(), (*body)->otherwise()})
      for (const txn::Step* step : all(steps))
        if (Step::What(step->what()) != Step::What::kGet) take(view_of(step->key()));
  }
}

std::vector<std::string> positions_written(const Command& command) {
  std::vector<std::string> positions;
  each_key_written(command, [&](std::string_view key) { positions.push_back(position_of(key)); });
  return positions;
}

// --- commit ---

Result<> validate_commit(const CommandView& command) {
  const auto body = verified<txn::Transaction>(command.body);
  if (!body) return malformed();
  const txn::Transaction& transaction = **body;
  RETURN_IF_ERROR(validate_reads(transaction.reads()));
  RETURN_IF_ERROR(validate_writes(transaction.writes(), command.level));
  RETURN_IF_ERROR(validate_receipts(transaction.receipts(), command));
  if (size_of(transaction.conditions()) > kKeysMax) return too_many("has conditions on");
  for (const txn::Condition* condition : all(transaction.conditions())) {
    RETURN_IF_ERROR(validate_key(view_of(condition->key()), command.level));
    if (condition->of() > static_cast<uint8_t>(Condition::Of::kLease) ||
        condition->relation() > static_cast<uint8_t>(Condition::Relation::kGreater))
      return malformed();
  }
  const bool has_steps = transaction.conditions() || transaction.then() || transaction.otherwise();
  if (!is_valid_note(view_of(transaction.note()), command.level) ||
      (has_steps && transaction.note()))
    return malformed();
  if (has_steps && size_of(transaction.writes()) > 0) return malformed();
  RETURN_IF_ERROR(validate_steps(transaction.then(), command.level));
  return validate_steps(transaction.otherwise(), command.level);
}

void prefetch_commit(const CommandView& command, StateMachine& state) {
  const auto body = Body<txn::Transaction>::read_again(command.body);
  all_positions(*body, [&](std::string_view position) {
    if (is_position(position)) state.prefetch(position);
    return true;
  });
}

Result<Reply> apply_commit(const CommandView& command, Change& change) {
  const auto body = Body<txn::Transaction>::read_again(command.body);
  const txn::Transaction& transaction = *body;
  const OperationId& id = command.operation;
  if (!all_positions(transaction, [&](std::string_view at) { return change.owns(at); }))
    return Reply{.outcome = Outcome::kOutOfRange};
  size_t ranges = 0;
  for (const txn::Read* read : all(transaction.reads())) {
    if (!read->to()) continue;
    ++ranges;
    if (!change.owns(range_of(*read))) return Reply{.outcome = Outcome::kOutOfRange};
  }
  if (auto outcome = known(id, change)) return *std::move(outcome);
  Transactions& transactions = change.transactions();
  if (ranges > kRangesMax) return blocked_by_itself();
  if (!transactions.intents().empty()) {
    std::optional<Reply> refusal;
    all_positions(transaction, [&](std::string_view position) {
      if (const Intent* intent = transactions.find(position)) refusal = blocked(position, *intent);
      return !refusal;
    });
    if (refusal) return *std::move(refusal);
    for (const txn::Read* read : all(transaction.reads()))
      if (read->to())
        if (const auto* found = transactions.blocker_of(range_of(*read), kLatest))
          return blocked(found->first, found->second);
  }
  ASSIGN_OR_RETURN(std::optional<Reply> refused, check_conflicts(transaction, change));
  const auto receipts = receipts_in(transaction.receipts(), command.level);
  if (!refused && !are_new(receipts, change)) refused = aborted();
  if (refused) {
    if (refused->outcome != Outcome::kBlocked) change.remember(aborted());
    return *std::move(refused);
  }
  ASSIGN_OR_RETURN(const bool meets_due_key, needs_expiry(transaction, change));
  if (meets_due_key) {
    SOMETIMES(commit_meets_a_due_key);
    return blocked_by_itself();
  }
  bool held = true;
  for (const txn::Condition* condition : all(transaction.conditions())) {
    ASSIGN_OR_RETURN(const Head* found, change.newest(position_of(view_of(condition->key()))));
    if (auto usable = check_usable(*condition, *found);
        !usable && change.level() >= kUniqueVersionsLevel)
      return refuse_for_good(std::move(usable.error().text), change);
    ASSIGN_OR_RETURN(const bool is_met, holds_with_pages(*condition, *found, change));
    held = held && is_met;
  }
  const auto* steps = held ? transaction.then() : transaction.otherwise();
  ASSIGN_OR_RETURN(const auto followed, find_followed_key(transaction.writes(), steps, change));
  if (!followed.empty()) return refuse_for_good(std::string(followed), change);
  ASSIGN_OR_RETURN(const size_t bytes, result_bytes(steps, change));
  if (bytes > kResultBytesMax) return refuse_for_good("it would read more than 4 MiB", change);
  if (has_results(steps)) {
    ASSIGN_OR_RETURN(std::optional<Error> wrong, find_wrong_type(steps, change));
    if (wrong) return refuse_for_good(std::move(wrong->text), change);
  }
  for (const txn::Write* its : all(transaction.writes())) {
    if (its->follows() && command.level >= kQueueLevel) change.keep_earlier_writes();
    RETURN_IF_ERROR(write(change, position_of(view_of(its->key())), view_of(its->value()),
                          its->deletes(), its->ttl_ms(), Keeps(its->keeps()), its->flushable(),
                          its->lease()));
    if (its->events()) change.note_events(position_of(view_of(its->key())), view_of(its->events()));
  }
  remember_all(receipts, change.version(), change);
  ASSIGN_OR_RETURN(const std::vector<StepResult> results, carry_out(steps, change));
  Reply reply = committed(change.version());
  const bool has_steps = transaction.then() || transaction.otherwise() || transaction.conditions();
  const std::string_view note = view_of(transaction.note());
  std::string body_of_first = has_steps ? results_of(held, results) : std::string(summary_in(note));
  const bool keeps_results =
      change.level() >= kKeptRepliesLevel && has_results(steps) && !only_reads(command.body);
  reply.body = has_steps ? note_of_plan(held, body_of_first, keeps_results) : std::string(note);
  change.remember(reply);
  reply.body = std::move(body_of_first);
  return reply;
}

// --- prepare, decide ---

Result<> validate_prepare(const CommandView& command) {
  const auto body = verified<txn::Prepare>(command.body);
  if (!body || !(*body)->anchor()) return malformed();
  if ((*body)->takes_time() && command.level < kPrepareTimesLevel) return malformed();
  return validate_writes((*body)->writes(), command.level);
}

void prefetch_prepare(const CommandView& command, StateMachine& state) {
  const auto body = Body<txn::Prepare>::read_again(command.body);
  std::string position;
  for (const txn::Write* write : all(body->writes())) {
    assign_position(view_of(write->key()), position);
    state.prefetch(position);
  }
}

Result<Reply> apply_prepare(const CommandView& command, Change& change) {
  const auto body = Body<txn::Prepare>::read_again(command.body);
  const OperationId& id = command.operation;
  const std::string anchor(view_of(body->anchor()));
  const bool names_anchor = body->all_keys() != nullptr || body->extent() != nullptr;
  std::vector<std::pair<std::string, const txn::Write*>> writes;  // null: it has its intent
  writes.reserve(size_of(body->writes()));
  for (const txn::Write* write : all(body->writes()))
    if (!change.owns(writes.emplace_back(position_of(view_of(write->key())), write).first))
      return Reply{.outcome = Outcome::kOutOfRange};
  if (names_anchor)
    if (auto outcome = known(id, change)) {
      if (outcome->outcome == Outcome::kTooOld) return *std::move(outcome);
      const bool done = outcome->outcome == Outcome::kDone;
      return verdict(outcome->outcome, done ? Verdict::kCommitted : Verdict::kAborted,
                     outcome->version);
    }
  Transactions& transactions = change.transactions();
  for (auto& [position, write] : writes) {
    const Intent* intent = transactions.find(position);
    if (intent && name_of(intent->id) != name_of(id)) return blocked(position, *intent);
    if (intent) write = nullptr;
  }
  std::erase_if(writes, [](const auto& each) { return !each.second; });
  for (const auto& [position, write] : writes) {
    ASSIGN_OR_RETURN(const Head* found, change.newest(position));
    const bool purged = Timestamp(write->at()) < change.purged();
    if (purged || !is_as_read(position, *found, *write, change)) return conflict_at(position);
    if (has_lost_its_lease(*write, change)) return conflict_at(position);
  }
  // A repeated Prepare has its intents, and must get the first one's answer.
  if (!writes.empty()) {
    ASSIGN_OR_RETURN(const auto followed, find_followed_key(body->writes(), nullptr, change));
    if (!followed.empty()) return Reply{.outcome = Outcome::kUnfit, .body = std::string(followed)};
  }
  for (auto& [position, write] : writes) {
    if (write->follows() && transactions.find(position)) {
      transactions.add_write(position, {text_of(write->value()), write->deletes(), write->ttl_ms(),
                                        Keeps{write->keeps()}});
      continue;
    }
    const bool is_patch = Keeps(write->keeps()) == Keeps::kEnds;
    Intent intent{.id = id,
                  .anchor = anchor,
                  .age = Timestamp(body->age()),
                  .version = change.version(),
                  .since = change.log_time(),
                  .deletes = write->deletes(),
                  .ttl_ms = write->ttl_ms(),
                  .keeps = is_patch ? Keeps::kNothing : Keeps(write->keeps()),
                  .value = text_of(write->value()),
                  .flushable = type_written(write->flushable(), change) != 0,
                  .lease = lease_of(*write)};
    if (write->events() && change.level() >= kNotificationsLevel)
      intent.events = view_of(write->events());
    if (is_patch) {
      ASSIGN_OR_RETURN(const Head* found, change.newest(position));
      intent.value = patched(found->value, intent.value);
    }
    transactions.lay(std::move(position), std::move(intent));
  }
  if (names_anchor && !transactions.record(name_of(id)))
    transactions.put(new_record(id, *body, change));
  return verdict(Outcome::kDone, Verdict::kPrepared, change.version());
}

Result<> validate_decide(const CommandView& command) {
  const auto body = Body<txn::Decide>::read(command.body);
  if (!body || (*body)->commit() % 2 != 0 || (*body)->commit() >= kHeardMax ||
      !is_valid_note(view_of((*body)->note()), command.level))
    return malformed();
  return validate_receipts((*body)->receipts(), command);
}

// Each run of a coordinator is a separate transaction. This decision, at the end of a run, makes
// the client's operation execute once.
Result<Reply> apply_decide(const CommandView& command, Change& change) {
  const OperationId& id = command.operation;
  const auto body = Body<txn::Decide>::read(command.body);
  const bool records_outcome =
      (*body)->of() != nullptr;  // requests of others concern the run alone
  const auto run = known(id, change);
  const bool lost = run && run->outcome != Outcome::kDone;
  if (run && !(lost && records_outcome)) return *run;
  const TransactionRecord* found = change.transactions().record(name_of(id));
  if (!found) SOMETIMES(transaction_aborted_before_it_is_prepared);
  Timestamp commit((*body)->commit());
  if (lost || !found) commit = {};
  std::optional<Reply> outcome;
  if (records_outcome) {
    outcome = known(operation_in(*(*body)->of()), change);
    if (outcome) SOMETIMES(earlier_run_has_ended_the_transaction);
    if (outcome) commit = {};
  }
  const auto receipts = receipts_in((*body)->receipts(), command.level);
  if (!are_new(receipts, change)) commit = {};
  if (commit) remember_all(receipts, commit, change);
  Reply reply = commit ? committed(commit) : aborted();
  if (commit) reply.body = view_of((*body)->note());
  // The client receives this outcome, so no later run may change it.
  if (records_outcome && !outcome) change.remember(operation_in(*(*body)->of()), reply);
  if (commit) reply.body = summary_in(view_of((*body)->note()));
  if (commit) reply.revision = kThisRun;
  if (!run) change.remember(reply);
  if (found && !run) {
    std::string position;
    for (const std::string& key : found->keys) {
      assign_position(key, position);
      if (change.owns(position)) RETURN_IF_ERROR(resolve(change, position, id, commit));
    }
    change.transactions().decide(name_of(id), commit, change.log_time());
  }
  return outcome ? *std::move(outcome) : reply;
}

// --- behind the answer ---

Result<> validate_resolve(const CommandView& command) {
  const auto body = verified<txn::Resolve>(command.body);
  if (!body) return malformed();
  for (const txn::Resolution* each : all((*body)->transactions()))
    if (!each->id() || each->commit() % 2 != 0 || each->commit() >= kHeardMax) return malformed();
  return {};
}

void prefetch_resolve(const CommandView& command, StateMachine& state) {
  const auto body = Body<txn::Resolve>::read_again(command.body);
  std::string position;
  for (const txn::Resolution* each : all(body->transactions()))
    for (const txn::Key* key : all(each->keys())) {
      assign_position(view_of(key->bytes()), position);
      state.prefetch(position);
    }
}

Result<Reply> apply_resolve(const CommandView& command, Change& change) {
  const auto body = Body<txn::Resolve>::read_again(command.body);
  Reply reply{.outcome = Outcome::kDone};
  std::string position;
  for (const txn::Resolution* each : all(body->transactions()))
    for (const txn::Key* key : all(each->keys())) {
      assign_position(view_of(key->bytes()), position);
      if (!change.owns(position))
        reply.outcome = Outcome::kOutOfRange;
      else
        RETURN_IF_ERROR(
            resolve(change, position, operation_in(*each->id()), Timestamp(each->commit())));
    }
  return reply;
}

Result<> validate_txn_forget(const CommandView& command) {
  if (!Body<txn::Forget>::read(command.body)) return malformed();
  return {};
}

Result<Reply> apply_txn_forget(const CommandView& command, Change& change) {
  const auto body = Body<txn::Forget>::read(command.body);
  if (!(*body)->transactions()) return Reply();
  for (const Bytes* position : {(*body)->first(), (*body)->last()})
    if (position && !change.owns(view_of(position))) return Reply{.outcome = Outcome::kOutOfRange};
  for (const txn::Id* each : *(*body)->transactions()) {
    const TransactionName name = name_of(operation_in(*each));
    const TransactionRecord* record = change.transactions().record(name);
    if (record && record->verdict != Verdict::kUndecided) change.transactions().forget(name);
  }
  return Reply();
}

}  // namespace kahuna::partition
