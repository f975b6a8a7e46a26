#include "kahuna/node/transactions/write_locks.h"

#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/steps.h"
#include "kahuna/txn/ephemeral_locks.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using txn::kEphemeralMark;
using txn::kSpacePrefixBytes;

// Then the waiters meet the intent itself, and recover its transaction.
constexpr Duration kWriteLasts = Duration::millis(500);

template <class Table>
bool lacks_mark(const partition::Command& command) {
  const auto body = Body<Table>::read(command.body);
  return body && !(*body)->flushable();
}

// A deletion or an extension does not name its protocol.
bool is_of_other_protocol(const partition::Command& command) {
  if (command.kind == partition::kPut) return lacks_mark<keys::Put>(command);
  if (command.kind == partition::kind_of(partition::RequestKind::Add))
    return lacks_mark<counters::Add>(command);
  return command.kind == partition::CommandKind::kSet;
}

}  // namespace

std::string lock_position(std::string position, bool ephemeral) {
  if (ephemeral) return txn::ephemeral_lock_position(std::move(position));
  return position;
}

std::string key_of_lock(std::string position) {
  if (partition::is_prefix_range(position)) return partition::prefix_of_range(position) + "*";
  if (position.find(kEphemeralMark, kSpacePrefixBytes) == kSpacePrefixBytes)
    position.erase(kSpacePrefixBytes, kEphemeralMark.size());
  return partition::first_key_at(position);
}

uint64_t client_of(const txn::Transaction& body, const OperationId& commit) {
  const auto* receipts = body.receipts();
  const txn::Id* id =
      receipts && receipts->size() == 1 && body.session() == 0 ? receipts->Get(0)->id() : nullptr;
  return id ? id->client() : commit.client;
}

LockRequest lock_request_of(const partition::Command& command, bool ephemeral) {
  LockRequest request{.terms = {.kind = LockKind::kWrite,
                                .owner = {command.operation.client, command.operation.sequence},
                                .lasts = kWriteLasts,
                                .is_ephemeral = ephemeral}};
  LockTerms& terms = request.terms;
  terms.client = command.operation.client;
  const auto add = [&](std::string_view key, bool exclusive) {
    // A collection's root stands for its pages.
    if (partition::owner_of_page(key).empty())
      request.ranges.push_back(
          {lock_position(partition::position_of(key), ephemeral), {}, exclusive});
  };
  const auto add_transaction = [&](const auto& body, uint64_t client) {
    terms.age = Timestamp(body.age());
    terms.session = {client, body.session()};
    terms.restarts = body.restarts();
    terms.is_of_other_protocol = true;
    if (body.writes()) request.ranges.reserve(body.writes()->size());
    for (const txn::Write* write : all(body.writes())) {
      terms.validates |= write->at() != 0;
      terms.is_of_other_protocol &= !write->flushable();
      if (!write->follows() || request.ranges.empty() ||
          key_of_lock(request.ranges.back().from) != view_of(write->key()))
        add(view_of(write->key()), true);
    }
  };
  if (command.kind == partition::kPrepare) {
    terms.is_prepare = true;
    if (const auto body = Body<txn::Prepare>::read(command.body)) {
      add_transaction(**body, (*body)->client());
      terms.client = (*body)->client();
      terms.is_piece = (*body)->is_piece();
      if (terms.is_piece) terms.lasts = {};
    }
  } else if (command.kind != partition::kCommit) {
    const partition::Kind* kind = partition::find_kind(command.kind);
    if (kind && !kind->checks_itself) add(command.key, true);
    terms.validates = is_compare_and_swap(command);
    terms.is_of_other_protocol = is_of_other_protocol(command);
  } else if (const auto body = Body<txn::Transaction>::read(command.body)) {
    add_transaction(**body, command.operation.client);
    terms.client = client_of(**body, command.operation);
    terms.validates |= !all((*body)->reads()).empty() || !all((*body)->conditions()).empty();
    for (const txn::Condition* condition : all((*body)->conditions()))
      add(view_of(condition->key()), false);
    for (const auto* steps : {(*body)->then(), (*body)->otherwise()})
      for (const txn::Step* step : all(steps))
        add(view_of(step->key()),
            partition::Step::What{step->what()} != partition::Step::What::kGet);
  }
  if (ephemeral) request.piece = partition::space_start(partition::position_of(command.key));
  return request;
}

}  // namespace kahuna::node
