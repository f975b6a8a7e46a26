// Histories that the checkers of invoices and semaphores must reject.
#include <gtest/gtest.h>

#include "sim/workloads/native_families.h"

namespace kahuna::sim {
namespace {

class PillarChecker : public testing::Test {
 protected:
  OperationNumber begin(Operation op) {
    op.key = history_.name("name");
    op.writes = op.function == Function::kWrite || op.function == Function::kDelete;
    return history_.invoke(op, Time());
  }
  void add(const Operation& op, Reply reply) { history_.complete_ok(begin(op), reply, Time()); }

  void invoice(int64_t number) { add(kInvoice, {.done = true, .value = number}); }
  void audit(int64_t count, bool is_whole = true) {
    add({.family = invoices_family(), .argument = 1}, {.done = is_whole, .value = count});
  }
  void hold(Function function, ValueId owner) {
    add({.family = locks_family(), .argument = 2, .function = function, .value = owner},
        {.done = true, .revision = static_cast<int64_t>(owner)});
  }
  bool passes(const Family* family) const {
    return family->check(history_).finding == Finding::kOk;
  }

  inline static const Operation kInvoice{
      .family = invoices_family(), .argument = 1, .function = Function::kWrite};

 private:
  History history_;
};

TEST_F(PillarChecker, AcceptsAnInvoiceOfUnknownOutcome) {
  invoice(1);
  begin(kInvoice);
  audit(2);
  invoice(3);
  EXPECT_TRUE(passes(invoices_family()));
}

TEST_F(PillarChecker, RejectsAGap) {
  invoice(2);
  audit(1, /*is_whole=*/false);
  EXPECT_FALSE(passes(invoices_family()));
}

TEST_F(PillarChecker, RejectsAnInvoiceThatRanTwice) {
  invoice(2);
  audit(2);
  EXPECT_FALSE(passes(invoices_family()));
}

TEST_F(PillarChecker, RejectsALostInvoice) {
  invoice(1);
  audit(0);
  EXPECT_FALSE(passes(invoices_family()));
}

TEST_F(PillarChecker, RejectsALowerNumberOfALaterInvoice) {
  invoice(2);
  invoice(1);
  EXPECT_FALSE(passes(invoices_family()));
}

TEST_F(PillarChecker, RejectsAHolderBeyondTheLimit) {
  hold(Function::kWrite, 1);
  hold(Function::kWrite, 2);
  hold(Function::kDelete, 1);
  hold(Function::kWrite, 3);
  hold(Function::kWrite, 4);
  EXPECT_TRUE(passes(locks_family())) << "an owner without an end believes nothing";
  for (const ValueId owner : {2, 3, 4}) hold(Function::kDelete, owner);
  EXPECT_FALSE(passes(locks_family()));
}

}  // namespace
}  // namespace kahuna::sim
