#include "kahuna/partition/indexes/transactions.h"

#include <algorithm>
#include <optional>

#include "kahuna/partition/format/rows.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {
namespace {

using engine::RowKind;
using Bytes = flatbuffers::Vector<uint8_t>;

txn::Id id_of(const OperationId& id) {
  return {id.client, id.sequence, id.birth.value()};
}
OperationId id_of(const txn::Id* id) {
  return id ? OperationId{id->client(), id->sequence(), Watermark(id->birth())} : OperationId{};
}

std::string encode(const Intent& intent, std::string_view key) {
  return make_body([&](auto& builder) {
    const auto anchor = bytes_in(builder, intent.anchor), its_key = bytes_in(builder, key),
               value = bytes_in(builder, intent.value), events = bytes_in(builder, intent.events);
    std::vector<flatbuffers::Offset<txn::Write>> later;
    later.reserve(intent.later.size());
    for (const LaterWrite& each : intent.later)
      later.push_back(txn::CreateWrite(builder, 0, bytes_in(builder, each.value), each.deletes,
                                       each.ttl_ms, 0, -2, static_cast<uint8_t>(each.keeps)));
    const txn::Id id = id_of(intent.id);
    return txn::CreateIntent(builder, &id, anchor, intent.age.value(), its_key,
                             intent.since.value(), intent.version.value(), value, intent.deletes,
                             intent.ttl_ms, static_cast<uint8_t>(intent.keeps), intent.flushable,
                             later.empty() ? 0 : builder.CreateVector(later), events, intent.lease);
  });
}

std::string encode(const TransactionRecord& record) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Key>> keys;
    for (const std::string& key : record.keys)
      keys.push_back(txn::CreateKey(builder, bytes_in(builder, key)));
    flatbuffers::Offset<txn::Extent> extent;
    if (!record.extent.start.empty() || !record.pending.empty()) {
      std::vector<txn::Id> pending;
      for (const auto& [client, sequence] : record.pending)
        pending.emplace_back(client, sequence, 0);
      const auto from = bytes_in(builder, record.extent.start);
      const auto to = bytes_in(builder, record.extent.end);
      extent = txn::CreateExtent(builder, from, to, builder.CreateVectorOfStructs(pending));
    }
    const txn::Id id = id_of(record.id);
    return txn::CreateRecord(builder, &id, record.age.value(), builder.CreateVector(keys),
                             static_cast<uint8_t>(record.verdict), record.commit.value(),
                             record.since.value(), extent);
  });
}

size_t memory_of_intent(const Transactions::Intents::value_type& each) {
  return sizeof each + each.first.size() + each.second.anchor.size() + each.second.value.size();
}

std::string row_of(const TransactionRecord& record) {
  std::string row = rows_from(RowKind::kTransaction, position_of(record.anchor));
  for (const uint64_t part : {record.id.client, record.id.sequence})
    for (int shift = 56; shift >= 0; shift -= 8) row.push_back(static_cast<char>(part >> shift));
  return row;
}

std::unexpected<Error> damaged() {
  return fail(ErrorCode::kDamaged, "a malformed row of a transaction");
}

}  // namespace

std::string first_key_at(std::string_view from) {
  std::string key = key_of(from);
  return key.empty() ? key_of(std::string(from) + std::string("\0\1", 2)) : key;
}

Result<> Transactions::load(engine::Engine& engine, const Descriptor& descriptor) {
  const auto range = [&](RowKind kind) {
    return engine::RowRange{rows_from(kind, descriptor.start),
                            descriptor.end.empty()
                                ? std::string(1, static_cast<char>(uint8_t(kind) + 1))
                                : rows_from(kind, descriptor.end)};
  };
  bool malformed = false;
  const auto [from, to] = range(RowKind::kIntent);
  RETURN_IF_ERROR(engine.scan(from, to, [&](std::string_view row, std::string_view value) {
    const auto found = Body<txn::Intent>::read(value);
    malformed = !found;
    if (malformed) return false;
    const txn::Intent& intent = **found;
    std::vector<LaterWrite> later;
    for (const txn::Write* each : all(intent.later()))
      later.push_back(
          {text_of(each->value()), each->deletes(), each->ttl_ms(), Keeps{each->keeps()}});
    intents_.emplace(row.substr(1), Intent{.id = id_of(intent.id()),
                                           .anchor = text_of(intent.anchor()),
                                           .age = Timestamp(intent.age()),
                                           .version = Timestamp(intent.version()),
                                           .since = LogTime(intent.since()),
                                           .deletes = intent.deletes(),
                                           .ttl_ms = intent.ttl_ms(),
                                           .keeps = Keeps(intent.keeps()),
                                           .value = text_of(intent.value()),
                                           .flushable = intent.flushable(),
                                           .later = std::move(later),
                                           .events = text_of(intent.events()),
                                           .lease = intent.lease()});
    return true;
  }));
  for (const auto& each : intents_) bytes_ += memory_of_intent(each);
  const auto [first, last] = range(RowKind::kTransaction);
  RETURN_IF_ERROR(engine.scan(first, last, [&](std::string_view row, std::string_view value) {
    const auto found = Body<txn::Record>::read(value);
    malformed = malformed || !found || row.size() < 1 + 16;
    if (malformed) return false;
    const txn::Record& record = **found;
    TransactionRecord known{.id = id_of(record.id()),
                            .anchor = key_of(row.substr(1, row.size() - 1 - 16)),
                            .age = Timestamp(record.age()),
                            .since = LogTime(record.since()),
                            .verdict = Verdict(record.verdict()),
                            .commit = Timestamp(record.commit())};
    if (record.keys())
      for (const txn::Key* key : *record.keys()) known.keys.push_back(text_of(key->bytes()));
    if (const txn::Extent* extent = record.extent(); extent && extent->operations()) {
      known.extent = {text_of(extent->from()), text_of(extent->to())};
      for (const txn::Id* id : *extent->operations()) known.pending.push_back(name_of(id_of(id)));
      with_pending_.insert(name_of(known.id));
    }
    records_.emplace(name_of(known.id), std::move(known));
    return true;
  }));
  if (malformed) return damaged();
  return {};
}

const Intent* Transactions::find(std::string_view position) const {
  const auto found = intents_.find(position);
  return found == intents_.end() ? nullptr : &found->second;
}

const Transactions::Intents::value_type* Transactions::blocker_of(
    const PositionRange& range, Timestamp at, const TransactionName& own) const {
  for (auto it = intents_.lower_bound(range.start);
       it != intents_.end() && (range.end.empty() || it->first < range.end); ++it)
    if (it->second.version <= at && name_of(it->second.id) != own) return &*it;
  return nullptr;
}

const TransactionRecord* Transactions::record(const TransactionName& name) const {
  const auto found = records_.find(name);
  return found == records_.end() ? nullptr : &found->second;
}

void Transactions::note_commits(std::string_view resolve) {
  const auto body = Body<txn::Resolve>::read(resolve);
  if (!body) return;
  std::string position;
  for (const txn::Resolution* each : all((*body)->transactions()))
    for (const txn::Key* key : all(each->keys())) {
      assign_position(view_of(key->bytes()), position);
      const auto found = intents_.find(position);
      if (found == intents_.end()) continue;
      Intent& intent = found->second;
      if (name_of(intent.id) == name_of(id_of(each->id())) &&
          each->commit() > intent.version.value())
        intent.commit = Timestamp(each->commit());
    }
}

void Transactions::lay(std::string position, Intent intent) {
  const auto [laid, is_new] = intents_.emplace(std::move(position), std::move(intent));
  CHECK(is_new);
  unsaved_.push_back(&*laid);
  laid->second.unsaved = static_cast<uint32_t>(unsaved_.size());
  bytes_ += memory_of_intent(*laid);
}

Transactions::Intents::node_type Transactions::take(std::string_view position,
                                                    const TransactionName& name) {
  const auto found = intents_.find(position);
  if (found == intents_.end()) SOMETIMES(intent_is_gone_when_resolved);
  if (found == intents_.end() || name_of(found->second.id) != name) return {};
  bytes_ -= memory_of_intent(*found);
  if (const uint32_t place = found->second.unsaved; place > 0) {
    unsaved_.back()->second.unsaved = place;
    unsaved_[place - 1] = unsaved_.back();
    unsaved_.pop_back();
  } else {
    stale_rows_.insert(found->first);
  }
  return intents_.extract(found);
}

void Transactions::put(TransactionRecord record) {
  const TransactionName name = name_of(record.id);
  changed_records_.emplace(name, row_of(record));
  if (!record.pending.empty()) with_pending_.insert(name);
  records_.insert_or_assign(name, std::move(record));
}

void Transactions::decide(const TransactionName& name, Timestamp commit, LogTime now) {
  TransactionRecord& record = records_.at(name);
  record.verdict = commit ? Verdict::kCommitted : Verdict::kAborted;
  record.commit = commit;
  record.since = now;
  changed_records_.emplace(name, row_of(record));
}

void Transactions::forget(const TransactionName& name) {
  const auto found = records_.find(name);
  if (found == records_.end()) return;
  changed_records_.emplace(name, row_of(found->second));
  with_pending_.erase(name);
  records_.erase(found);
}

bool Transactions::is_pending(const TransactionName& operation) const {
  return std::ranges::any_of(with_pending_, [&](const TransactionName& name) {
    return std::ranges::count(records_.at(name).pending, operation) > 0;
  });
}

void Transactions::on_executed(const TransactionName& operation) {
  for (const TransactionName& name : with_pending_)
    if (TransactionRecord& record = records_.at(name); std::erase(record.pending, operation) > 0)
      changed_records_.emplace(name, row_of(record));
}

void Transactions::collect(engine::WriteBatch& batch) {
  for (Intents::value_type* each : unsaved_) {
    each->second.unsaved = 0;
    stale_rows_.erase(each->first);
    batch.put(rows_from(RowKind::kIntent, each->first), encode(each->second, {}));
  }
  unsaved_.clear();
  for (const std::string& position : std::exchange(stale_rows_, {}))
    batch.remove(rows_from(RowKind::kIntent, position));
  for (const auto& [name, row] : changed_records_) {
    if (const TransactionRecord* its = record(name))
      batch.put(row, encode(*its));
    else
      batch.remove(row);
  }
  changed_records_.clear();
}

void Transactions::end_at(const std::string& position) {
  CHECK(unsaved_.empty());
  for (auto each = intents_.lower_bound(position); each != intents_.end(); ++each)
    bytes_ -= memory_of_intent(*each);
  intents_.erase(intents_.lower_bound(position), intents_.end());
  std::erase_if(records_,
                [&](const auto& each) { return position_of(each.second.anchor) >= position; });
  std::erase_if(with_pending_, [&](const TransactionName& name) { return !record(name); });
}

void Transactions::digest(Hash128& hash) const {
  for (const auto& [position, intent] : intents_) {
    hash.add(as_bytes(position));
    hash.add(as_bytes(encode(intent, {})));
  }
  for (const auto& [name, record] : records_) hash.add(as_bytes(encode(record)));
}

std::string encode_intent_owner(std::string_view position, const Intent& intent) {
  const Intent named{.id = intent.id,
                     .anchor = intent.anchor,
                     .age = intent.age,
                     .version = intent.version,
                     .since = intent.since};
  return encode(named, key_of(position));
}

}  // namespace kahuna::partition
