// A unit of the runner that reads one key and then writes it.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "kahuna/node/transactions/runner/batch.h"

namespace kahuna::node_test {

class TestUnit final : public node::TxnUnit {
 public:
  TestUnit(std::string key, Time until) {
    written = {std::move(key)};
    deadline = until;
  }

  Result<node::AttemptEnd> attempt(node::Batch& batch) override {
    ASSIGN_OR_RETURN(txn::Attempt * attempt, batch.begin({}));
    std::vector<TestUnit*> units = batch.units<TestUnit>();
    batch.begin_execution();
    size_t ran = 0;
    for (; ran < units.size() && (ran == 0 || !batch.is_spent()); ++ran) {
      const TestUnit& unit = *units[ran];
      if (unit.refusal) return kahuna::fail(*unit.refusal);
      RETURN_IF_ERROR(attempt->look(batch.s, unit.written[0]));
      if (unit.takes > Duration()) batch.s.sleep_until(batch.s.fibers().clock().now() + unit.takes);
      attempt->put(unit.written[0], "1");
    }
    if (ran < units.size()) batch.keep_first(ran);
    ASSIGN_OR_RETURN(const auto committed, batch.commit({}));
    if (!committed) return node::AttemptEnd::kConflict;
    for (size_t i = 0; i < ran; ++i) units[i]->end("one of " + std::to_string(ran));
    return node::AttemptEnd::kDone;
  }
  void replay(Suspend /*s*/, const txn::Committed& /*first*/) override { end("replayed"); }
  void fail(Error error) override { end(std::move(error.text)); }
  void abort(std::string /*reason*/, bool /*is_recorded*/) override { end("aborted"); }
  void time_out(std::string /*reason*/) override { end("timed out"); }
  bool wait_longer(Time now) override {
    if (extension > Duration()) deadline = std::max(deadline, now + extension);
    return extension > Duration();
  }

  Duration takes;                // between its read and its write
  Duration extension;            // 0: it does not wait longer
  std::optional<Error> refusal;  // of each attempt that reaches it
  std::string outcome;           // empty: it has not ended

 private:
  void end(std::string how) {
    CHECK(outcome.empty());
    outcome = std::move(how);
  }
};

}  // namespace kahuna::node_test
