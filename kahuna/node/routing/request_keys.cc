#include "kahuna/node/routing/request_keys.h"

#include "kahuna/keyspace/prefixes.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/steps.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using partition::KeyPlace;

Result<> admit_key(const Quotas& quotas, std::string_view key) {
  RETURN_IF_ERROR(quotas.admit(key));
  return quotas.throttle(key);
}

Result<> admit_commit(const Quotas& quotas, const Request& request) {
  const auto transaction = Body<txn::Transaction>::read(request.command.body);
  if (!transaction) return {};
  bool is_admitted = false;
  for (const txn::Write* write : all((*transaction)->writes())) {
    // Only the Redis frontend can tell a pop from a push, so it checks its own transactions.
    is_admitted = is_admitted || (request.own && write->flushable());
    if (write->deletes() || partition::Keeps{write->keeps()} == partition::Keeps::kValue) continue;
    const std::string_view owner = partition::owner_of_page(view_of(write->key()));
    const std::string_view key = owner.empty() ? view_of(write->key()) : owner;
    RETURN_IF_ERROR(is_admitted ? quotas.throttle(key) : admit_key(quotas, key));
  }
  for (const auto* steps : {(*transaction)->then(), (*transaction)->otherwise()})
    for (const txn::Step* step : all(steps))
      if (partition::Step::What{step->what()} == partition::Step::What::kPut)
        RETURN_IF_ERROR(admit_key(quotas, view_of(step->key())));
  return {};
}

std::string key_in_keyspace(const Request& request) {
  const auto operation = keyspace::decode_request(request.command.body);
  if (!operation || operation->what != keyspace::Request::What::kStep) return {};
  const keyspace::Step& step = operation->step;
  const std::string_view name =
      std::string_view(request.command.key).substr(keyspace::kNamePrefix.size());
  std::string_view key = step.keys.key;
  if (!step.compares.empty()) key = step.compares[0].keys.key;
  if (!step.then.empty()) key = step.then[0].keys.key;
  if (key == std::string_view("\0", 1)) key = {};  // the range of all keys
  return key.empty() || name.starts_with('.') ? "" : keyspace::grant_scope(name).append(key);
}

std::string key_in_commit(const Request& request, uint64_t choice) {
  const auto transaction = Body<txn::Transaction>::read(request.command.body);
  // The units of a Redis batch were sampled as they arrived.
  if (!transaction || (*transaction)->receipts()) return {};
  const auto* writes = (*transaction)->writes();
  if (!writes || writes->size() == 0) return request.command.key;
  return text_of(writes->Get(choice % writes->size())->key());
}

}  // namespace

Result<> admit_by_quotas(const Quotas& quotas, const Request& request) {
  const partition::Kind& kind = partition::properties_of(request.kind());
  // A retry is refused, too: any client may call its request one. Its sender reports an unknown outcome.
  if (request.ephemeral || !kind.needs_quota) return {};
  return kind.keys == KeyPlace::kInWrites ? admit_commit(quotas, request)
                                          : admit_key(quotas, request.command.key);
}

std::string sampled_key(const Request& request, uint64_t choice) {
  const partition::CommandKind kind = request.kind();
  const partition::Kind* row = partition::find_kind(kind);
  if (!row) return kind == kRedisRunRequest || kind == kRedisReadRequest ? request.command.key : "";
  if (row->keys == KeyPlace::kInKeyspace) return key_in_keyspace(request);
  if (row->is_inner || row->is_of_nodes || row->names_a_partition || row->names_a_lease ||
      row->keys == KeyPlace::kNone || (request.own && kind == partition::kTxnRead))
    return {};
  std::string key =
      row->keys == KeyPlace::kInWrites ? key_in_commit(request, choice) : request.command.key;
  const std::string_view owner = partition::owner_of_page(key);
  if (key.starts_with(partition::kFrontendStatePrefix)) return {};
  return owner.empty() ? key : std::string(owner);
}

}  // namespace kahuna::node
