// The steps that detach a key from a living lease, and the writes that race with them (LSE4 of lease.h).
#include <gtest/gtest.h>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/old_levels.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/leases_generated.h"
#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::partition {
namespace {

class LeaseDetach : public testing::Test {
 protected:
  static constexpr uint64_t kLease = 99;
  using Places = std::vector<uint64_t>;

  LeaseDetach() {
    run(RequestKind::LeaseGrant, [](auto& b) { return leases::CreateGrant(b, 60'000); });
  }

  Reply run(RequestKind kind, auto make, std::string key = lease_name(kLease),
            OperationId id = {}) {
    if (id.client == 0) id = {7, ++sequence_};
    return replica_.stage(
        {.kind = kind_of(kind), .operation = id, .key = std::move(key), .body = make_body(make)},
        {}, level_);
  }
  // Returns the place; 0: the lease has a key already, and the request waits.
  uint64_t attach(std::string_view key = "k") {
    const Reply reply = run(RequestKind::LeaseAttach, [&](auto& b) {
      return leases::CreateAttach(b, txn_body::bytes(b, key), /*waits_at=*/1);
    });
    return reply.outcome == Outcome::kWaits
               ? 0
               : Body<leases::Attached>::read(reply.body).value()->place();
  }
  Outcome put(uint64_t place) {
    const auto make = [&](auto& b) { return keys::CreatePut(b, 0, false, kLease, place); };
    return run(RequestKind::Put, make, "k").outcome;
  }
  void detach(uint64_t place, bool is_closed, bool belongs) {
    run(RequestKind::LeaseDetach, [&](auto& b) {
      const auto key = leases::CreateKey(b, txn_body::bytes(b, "k"), place, 0, belongs);
      return leases::CreateDetach(b, b.CreateVector(&key, 1), is_closed);
    });
  }
  void retire(uint64_t place) { detach(place, false, false); }
  void close(uint64_t place) {
    const auto make = [](auto& b) { return leases::CreateDrop(b, kLease); };
    const Reply closed = run(RequestKind::LeaseClose, make, "k", {kLease, place | kClosedPlace});
    detach(place, true, closed.outcome != Outcome::kDone);
  }
  Places places() {
    const std::string body = make_body([](auto& b) { return leases::CreateShow(b); });
    const auto answer =
        read(replica_.machine(), {.kind = kLeaseShow, .key = lease_name(kLease), .body = body});
    const auto shown = Body<leases::Shown>::read(answer.value().body);
    Places found;
    for (const leases::Key* key : *shown.value()->keys()) found.push_back(key->place());
    return found;
  }

  TestReplica replica_;
  uint64_t sequence_ = 0;
  SemanticLevel level_ = kDetachLevel;
};

TEST_F(LeaseDetach, MakesRoomAndRefusesALatePut) {
  const uint64_t place = attach();
  EXPECT_EQ(attach("other"), 0U);
  retire(place);
  close(place);
  EXPECT_EQ(put(place), Outcome::kUnfit);
  EXPECT_GT(attach("other"), place);
}

TEST_F(LeaseDetach, KeepsAKeyWhosePutComesFirst) {
  const uint64_t place = attach();
  retire(place);
  EXPECT_EQ(put(place), Outcome::kDone);
  close(place);
  EXPECT_EQ(places(), Places{place + 1});
  EXPECT_EQ(put(attach()), Outcome::kDone);
}

TEST_F(LeaseDetach, KeepsANewAttachmentAlsoWhenItIsRepeated) {
  const uint64_t first = attach();
  retire(first);
  const uint64_t second = attach();
  close(first);
  retire(first);
  close(first);
  EXPECT_EQ(places(), Places{second});
  EXPECT_EQ(put(second), Outcome::kDone);
}

TEST_F(LeaseDetach, LeavesBothOpenPlacesToTheEndOfTheLease) {
  const uint64_t first = attach();
  retire(first);
  const uint64_t second = attach();
  run(RequestKind::LeaseRevoke, [](auto& b) { return leases::CreateGrant(b); });
  EXPECT_EQ(places(), (Places{first, second}));
}

class LeasedWrite : public LeaseDetach {
 protected:
  LeasedWrite() { level_ = kLeasedWritesLevel; }

  static std::vector<TxnWrite> writes(uint64_t place) {
    return {{.key = "k", .value = "v", .keeps = Keeps::kNewLease, .lease = kLease, .place = place},
            {.key = "other", .value = "v"}};
  }
  Outcome stage(const Command& command) { return replica_.stage(command, {}, level_).outcome; }
  Outcome commit(uint64_t place) {
    return stage(commit_command({8, ++sequence_}, "k", {.writes = writes(place)}));
  }
  Outcome prepare(uint64_t place) {
    std::vector<TxnWrite> all = writes(place);
    for (TxnWrite& each : all) each.at = kLatest;
    return stage(prepare_command(kRun, {.anchor = "k", .writes = all, .all_keys = {"k", "other"}}));
  }
  // kDone: the key has belonged to the lease.
  Outcome drop(uint64_t place) {
    const auto make = [](auto& b) { return leases::CreateDrop(b, kLease); };
    return run(RequestKind::LeaseDrop, make, "k", {kLease, place}).outcome;
  }

  static constexpr OperationId kRun{9, 1};
};

TEST_F(LeasedWrite, EndsWithItsLease) {
  const uint64_t place = attach();
  EXPECT_EQ(commit(place), Outcome::kDone);
  EXPECT_EQ(drop(place), Outcome::kDone);
}

TEST_F(LeasedWrite, IsAConflictAfterTheDrop) {
  const uint64_t place = attach();
  EXPECT_EQ(drop(place), Outcome::kNotFound);
  EXPECT_EQ(commit(place), Outcome::kNotSet);
  EXPECT_EQ(prepare(place), Outcome::kNotSet);
}

TEST_F(LeasedWrite, IsAConflictAfterItsPlaceIsClosed) {
  const uint64_t place = attach();
  retire(place);
  close(place);
  EXPECT_EQ(commit(place), Outcome::kNotSet);
  EXPECT_EQ(commit(attach()), Outcome::kDone);
}

TEST_F(LeasedWrite, HoldsOffTheDropWhileItIsAnIntent) {
  const uint64_t place = attach();
  EXPECT_EQ(prepare(place), Outcome::kDone);
  EXPECT_EQ(drop(place), Outcome::kBlocked);
  EXPECT_EQ(stage(decide_command(kRun, "k", Timestamp(uint64_t{1} << 30))), Outcome::kDone);
  EXPECT_EQ(drop(place), Outcome::kDone);
}

}  // namespace
}  // namespace kahuna::partition
