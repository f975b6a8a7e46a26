// Only the present importer writes a followed key (HLD4 of format/held_keys.h).
#include "kahuna/partition/state/import_epoch.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/held_keys.h"
#include "runtime/reason_texts.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

class ImportEpochs : public ::testing::Test {
 protected:
  Reply run(Command command) {
    command.operation = {.client = 1, .sequence = ++commands_, .birth = state().last_stamp()};
    return store_.stage(command, LogTime(commands_), kCurrentSemanticLevel);
  }
  void raise(uint64_t epoch) {
    run({.kind = kImportEpoch, .body = encode_epoch_raise({position_of("k"), epoch})});
  }
  // Both return the refusal.
  std::string commit(uint64_t epoch) {
    std::string body = make_body([&](auto& builder) {
      const auto key = bytes_in(builder, "k");
      txn::WriteBuilder write(builder);
      write.add_key(key);
      write.add_ttl_ms(epoch == 0 ? 0 : kHeldForEverMs);
      write.add_flushable(true);
      write.add_import_epoch(epoch);
      const std::vector writes{write.Finish()};
      return txn::CreateTransaction(builder, 0, 0, builder.CreateVector(writes));
    });
    return run({.kind = kCommit, .key = "k", .body = std::move(body)}).body;
  }
  std::string set(const std::string& key = "k") { return run({.key = key}).body; }
  void restart() {
    store_.write();
    store_.reopen();
  }
  StateMachine& state() { return store_.machine(); }

 private:
  TestReplica store_;
  uint64_t commands_ = 0;
};

TEST_F(ImportEpochs, ClientsWriteAHeldKeyOnlyAfterTheCutOver) {
  raise(2);
  EXPECT_EQ(commit(2), "");
  restart();
  EXPECT_EQ(set(), kFollowedKeyText);
  EXPECT_EQ(commit(0), kFollowedKeyText);
  EXPECT_EQ(run({.kind = CommandKind::kDelete, .key = "k"}).body, kFollowedKeyText);
  EXPECT_EQ(set("other"), "");
  raise(3);
  EXPECT_EQ(set(), "");
}

TEST_F(ImportEpochs, AReplacedImporterStaysRefused) {
  for (const uint64_t epoch : {4, 5, 2}) {
    raise(epoch);
    restart();
    EXPECT_EQ(commit(2), kReplacedImporterText);
  }
  EXPECT_EQ(commit(4), kReplacedImporterText);
  EXPECT_EQ(state().import_epoch(), 5U);
  EXPECT_EQ(commit(kAnyImportEpoch), "");
}

}  // namespace
}  // namespace kahuna::partition
