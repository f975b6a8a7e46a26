#include "kahuna/partition/state/due_keys.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/list.h"
#include "runtime/check.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {
namespace {

void add_due_items(const ScanPage& page, LogTime now, std::vector<Mortal>& due) {
  for (const ScanItem& item : page.items)
    if (is_due(item.record.fields, now))
      due.push_back({item.record.fields.deadline, position_of(item.key)});
}

Result<ListPage> list_due(StateMachine& state, ListRequest request, LogTime now,
                          std::vector<Mortal>& due) {
  std::vector<Mortal> deadlines;
  request.deadlines = &deadlines;
  ASSIGN_OR_RETURN(ListPage page, state.list(request));
  for (Mortal& each : deadlines)
    if (each.deadline < now) due.push_back(std::move(each));
  return page;
}

Result<> add_due_names(StateMachine& state, const Query& query, LogTime now,
                       std::vector<Mortal>& due) {
  const auto body = Body<keys::List>::read(query.body);
  if (!body || (*body)->counts() || (query.at != kLatest && !(*body)->reports_due())) return {};
  const ListRequest request{.prefix = view_of((*body)->prefix()),
                            .from = view_of((*body)->from()),
                            .limit = limit_of(query),
                            .folders = (*body)->folders(),
                            .at = query.at,
                            .of_redis = (*body)->of_redis()};
  RETURN_IF_ERROR(list_due(state, request, now, due));
  return {};
}

Result<> add_due_reads(StateMachine& state, const Query& query, LogTime now,
                       std::vector<Mortal>& due) {
  const auto body = Body<txn::Check>::read(query.body);
  if (!body) return {};
  for (const txn::Read* read : all((*body)->reads())) {
    if (read->to()) continue;
    std::string position = text_of(read->from());
    ASSIGN_OR_RETURN(const auto record, state.record_at(position));
    if (record && is_due(record->fields, now))
      due.push_back({record->fields.deadline, std::move(position)});
  }
  return {};
}

ScanRequest scan_of_step(const Query& query, const std::string& from) {
  ScanRequest scan{.bucket = query.key,
                   .cursor = from,
                   .limit = SweepStep::kKeysMax,
                   .only = ScanRequest::Only::kKeys};
  if (query.kind != kRange) return scan;
  // The views point into the query, which has been answered before.
  const auto* range = flatbuffers::GetRoot<keys::Range>(query.body.data());
  scan.from = view_of(range->from());
  scan.to = view_of(range->to());
  scan.descending = range->descending();
  scan.start = view_of(range->start());
  scan.end = view_of(range->end());
  return scan;
}

}  // namespace

bool begins_a_count(const Query& query) {
  if (query.kind != kRange || !query.cursor.empty()) return false;
  const auto body = Body<keys::Range>::read(query.body);
  return body && ScanRequest::Only{(*body)->only()} == ScanRequest::Only::kCount;
}

Result<> find_due(StateMachine& state, const Query& query, const Answer& answer, LogTime now,
                  std::vector<Mortal>& due) {
  if (answer.blocked_read) return {};
  if (query.kind == kListPart) return add_due_names(state, query, now, due);
  if (query.kind == kTxnCheck && query.at == kLatest) return add_due_reads(state, query, now, due);
  if (answer.record && is_due(answer.record->fields, now) && properties_of(query.kind).expires_key)
    due.push_back({answer.record->fields.deadline, position_of(query.key)});
  add_due_items(answer.page, now, due);
  return {};
}

std::optional<std::string> start_of_sweep(const Query& query, const Answer& answer,
                                          const std::vector<Mortal>& due) {
  CHECK(!due.empty());
  if (!answer.page.cursor.empty()) return answer.page.cursor;
  // A folder may have any number of due keys behind its first one.
  if (query.kind == kListPart) return key_of(due.front().position);
  return std::nullopt;
}

Result<SweepStep> sweep(StateMachine& state, const Query& query, const std::string& from,
                        LogTime now) {
  SweepStep step;
  size_t keys = 0;
  std::string next;
  if (query.kind == kListPart) {
    const auto body = Body<keys::List>::read_again(query.body);
    const ListRequest request{
        .prefix = view_of(body->prefix()), .from = from, .limit = SweepStep::kKeysMax};
    ASSIGN_OR_RETURN(ListPage page, list_due(state, request, now, step.due));
    keys = page.items.size();
    next = std::move(page.next);
  } else {
    ASSIGN_OR_RETURN(ScanPage page, state.scan(scan_of_step(query, from)));
    add_due_items(page, now, step.due);
    keys = page.items.size();
    next = std::move(page.cursor);
  }
  const bool reads_on = limit_of(query) >= SweepStep::kKeysMax && !step.due.empty();
  if (!next.empty() && (keys == step.due.size() || reads_on || begins_a_count(query)))
    step.next = std::move(next);
  return step;
}

void UnreadKeys::add_writes(const txn::Transaction& part) {
  if (!part.writes()) return;
  for (const txn::Write* write : *part.writes()) {
    const std::string_view key = view_of(write->key());
    if (Keeps{write->keeps()} != Keeps::kNothing && !write->follows() && owner_of_page(key).empty())
      keys_.emplace(position_of(key), key);
  }
}

void UnreadKeys::remove_reads(const txn::Transaction& part) {
  if (keys_.empty() || !part.reads()) return;
  for (const txn::Read* read : *part.reads()) {
    const std::string_view from = view_of(read->from()), to = view_of(read->to());
    keys_.erase(keys_.lower_bound(from),
                from < to ? keys_.lower_bound(to) : keys_.upper_bound(from));
  }
}

}  // namespace kahuna::partition
