#include "kahuna/partition/state/growth.h"

#include <algorithm>

#include "kahuna/keyspace/messages.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/steps.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {
namespace {

template <class Table>
bool writes_a_value(const Table& table) {
  for (const txn::Write* write : all(table.writes()))
    if (!write->deletes() && Keeps{write->keeps()} != Keeps::kValue && !write->drains())
      return true;
  return false;
}

bool commit_adds_data(const txn::Transaction& transaction) {
  for (const auto* steps : {transaction.then(), transaction.otherwise()})
    for (const txn::Step* step : all(steps))
      if (Step::What{step->what()} == Step::What::kPut) return true;
  return writes_a_value(transaction);
}

bool step_adds_data(const keyspace::Step& step) {
  return step.what == keyspace::Step::What::kPut ||
         std::ranges::any_of(step.then, step_adds_data) ||
         std::ranges::any_of(step.otherwise, step_adds_data);
}

}  // namespace

bool adds_data(const Command& command) {
  switch (static_cast<RequestKind>(command.kind)) {
    case RequestKind::Set:
    case RequestKind::Put:
    case RequestKind::Add:
    case RequestKind::Split:
    case RequestKind::Freeze: return true;
    case RequestKind::Commit: {
      const auto body = Body<txn::Transaction>::read(command.body);
      return body && commit_adds_data(**body);
    }
    case RequestKind::Prepare: {
      const auto body = Body<txn::Prepare>::read(command.body);
      return body && writes_a_value(**body);
    }
    case RequestKind::KeyspaceWrite: {
      const auto request = keyspace::decode_request(command.body);
      return request && (!request->loaded.empty() || step_adds_data(request->step));
    }
    default: return false;
  }
}

}  // namespace kahuna::partition
