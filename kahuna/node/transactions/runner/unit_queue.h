// The units that wait for the next batch of one anchor. It has no timer, and ends no unit.
//
//   UQ1 the units are in the order of their ages, so one that comes back keeps its place;
//   UQ2 a batch has no receipt twice, since a commit records each one once.
#pragma once

#include <deque>
#include <memory>

#include "kahuna/node/transactions/runner/txn_unit.h"

namespace kahuna::node {

class UnitQueue {
 public:
  static constexpr size_t kBatchUnitsMax = 256, kBatchBytesMax = size_t{256} << 10;

  // The unit has an age.
  void add(std::shared_ptr<TxnUnit> unit);
  // The oldest units, at least one. The queue is not empty.
  TxnUnits take_batch();
  // The units that are due, and do not wait longer.
  TxnUnits take_due(Time now);

  bool empty() const { return units_.empty(); }
  // No unit is due earlier.
  Time next_due() const { return next_due_; }

 private:
  std::deque<std::shared_ptr<TxnUnit>> units_;
  Time next_due_ = Time::max();
};

}  // namespace kahuna::node
