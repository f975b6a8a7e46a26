#include "kahuna/node/transactions/runner/unit_queue.h"

#include <algorithm>
#include <utility>

#include "kahuna/access/users.h"
#include "runtime/check.h"

namespace kahuna::node {

std::string waited_behind(std::string_view key) {
  return "it timed out behind other requests" +
         (key.empty() ? "" : " for the key " + access::shown(key));
}

void UnitQueue::add(std::shared_ptr<TxnUnit> unit) {
  CHECK(unit->age);
  next_due_ = std::min(next_due_, unit->due());
  const auto place = units_.empty() || units_.back()->age <= unit->age
                         ? units_.end()
                         : std::ranges::upper_bound(units_, unit->age, {}, &TxnUnit::age);
  units_.insert(place, std::move(unit));
}

TxnUnits UnitQueue::take_batch() {
  CHECK(!units_.empty());
  TxnUnits batch;
  for (size_t bytes = 0;
       !units_.empty() && batch.size() < kBatchUnitsMax && bytes < kBatchBytesMax;) {
    const OperationId& id = units_.front()->receipt;
    const auto is_same = [&id](const auto& each) {
      return each->receipt.sequence == id.sequence && each->receipt.client == id.client;
    };
    if (id.client != 0 && std::ranges::any_of(batch, is_same)) break;
    bytes += units_.front()->bytes;
    batch.push_back(std::move(units_.front()));
    units_.pop_front();
  }
  if (units_.empty()) next_due_ = Time::max();
  return batch;
}

TxnUnits UnitQueue::take_due(Time now) {
  TxnUnits due;
  next_due_ = Time::max();
  std::erase_if(units_, [&](const auto& unit) {
    if (now >= unit->due() && !unit->wait_longer(now)) {
      due.push_back(unit);
      return true;
    }
    CHECK_GT(unit->due(), now);
    next_due_ = std::min(next_due_, unit->due());
    return false;
  });
  return due;
}

}  // namespace kahuna::node
