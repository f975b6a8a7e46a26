// The transactions of a history that took effect, and the order in which they appended to each key.
//
// Values are only ever added to the end of a list. So the longest read of a key gives the order of
// its values, and the number of values is enough to describe every other read. Anomalies that show
// without a look at how transactions depend on each other are found on the way: check_result().
//
//   VOR1 a transaction of unknown outcome took effect exactly if one that did has read a value of it;
//   VOR2 values that no read shows come after those that reads show, in an unknown order.
//
// It keeps references to the history.
#pragma once

#include <array>
#include <span>
#include <string>
#include <vector>

#include "sim/checkers/checker.h"
#include "sim/history/history.h"
#include "sim/history/steps.h"

namespace kahuna::sim {

// The kind of a violation that the level of read-committed permits.
inline constexpr const char* kLostUpdate = "lost-update";

class VersionOrder {
 public:
  static constexpr uint32_t kNone = UINT32_MAX;
  static constexpr uint32_t kUnseen = UINT32_MAX;

  // A step, as the order of its key sees it.
  struct Access {
    ValueId value = kNothing;  // appended
    NameId key = 0;
    uint32_t transaction = 0;
    // Appends: the number of values before this one; kUnseen: no read shows it.
    // Reads: the number of values of others that it shows; kUnseen: there was no reply.
    uint32_t place = kUnseen;
    uint32_t earlier = kNone;  // appends: the one of the same transaction to this key before it
    bool appends = false;
    bool is_last = true;  // appends: the transaction appends nothing to this key afterwards
  };
  struct Transaction {
    OperationNumber operation = 0;
    uint32_t first = 0;  // of its accesses
    bool took_effect = false;
  };

  // Null: all families, and transactions without one.
  VersionOrder(const History& history, const FamilyDescription* family);

  const Judgement& check_result() const { return result_; }

  // In the order of their invocations.
  const std::vector<Transaction>& transactions() const { return transactions_; }
  // A step each.
  std::span<const Access> accesses(uint32_t transaction) const {
    return std::span(accesses_).subspan(
        transactions_[transaction].first,
        transactions_[transaction + 1].first - transactions_[transaction].first);
  }
  // The appends to a key that reads show, by place.
  const std::vector<uint32_t>& shown(NameId key) const { return shown_[key]; }
  const Access& access(uint32_t number) const { return accesses_[number]; }

 private:
  struct Longest {
    const ValueId* values = nullptr;
    uint32_t transaction = 0;
  };
  class AppendIndex;

  uint32_t count() const { return static_cast<uint32_t>(transactions_.size()) - 1; }
  const Operation& operation(uint32_t transaction) const {
    return history_.operations()[transactions_[transaction].operation];
  }
  const std::vector<Step>& steps(uint32_t transaction) const {
    return history_.transactions()[operation(transaction).transaction];
  }

  void collect(const FamilyDescription* family);
  void take_effect(uint32_t transaction);
  // The append that `reader` shows; kNone: the read is an anomaly, and check_result() is complete.
  uint32_t append_of(const Access& reader, ValueId value, const AppendIndex& appends);
  // These return false when check_result() is complete.
  bool index(AppendIndex& appends);
  bool read(uint32_t transaction, const AppendIndex& appends);
  bool read(Access& access, std::span<const ValueId> seen, const AppendIndex& appends);
  bool show(const Access& reader, ValueId value, const AppendIndex& appends);
  bool shown_twice(const Access& reader, ValueId value);
  bool check_own(uint32_t transaction);
  bool disagree(const Access& reader, std::span<const ValueId> seen, const AppendIndex& appends);
  bool is_update_of(uint32_t transaction, NameId key, size_t values) const;
  bool violation(const char* kind, std::string text, std::span<const uint32_t> transactions,
                 std::span<const Spot> spots);

  const History& history_;
  std::vector<Transaction> transactions_;  // and one more, where the last one's accesses end
  std::vector<Access> accesses_;
  std::vector<std::vector<uint32_t>> shown_;  // by key
  std::vector<Longest> longest_;              // by key
  std::vector<uint32_t> own_;    // by key: the last append of the transaction being looked at
  std::vector<uint32_t> ready_;  // took effect; their reads are looked at in this order
  Judgement result_;
};

}  // namespace kahuna::sim
