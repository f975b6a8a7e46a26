// Many writes go as few commits, and as single requests where a commit fails.
#include "kahuna/client/batches.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "kahuna/partition/format/position.h"
#include "kahuna/placement/survey.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"
#include "tests/client/fake_node.h"

namespace kahuna::client {
namespace {

class Batches : public ::testing::Test {
 protected:
  using Kind = wire::RequestKind;
  static constexpr size_t kKeys = 2000;
  static constexpr uint64_t kMiddleHash = uint64_t{1} << 63;

  Batches() {
    const placement::Survey halves{
        .partitions = {{.id = PartitionId(0)},
                       {.id = PartitionId(1)},
                       {.id = PartitionId(2), .start_hash = kMiddleHash}}};
    survey_.body = placement::encode_page(halves, "");
    node_.script = [this](const testing::Asked& request) -> testing::Told {
      if (request.kind == Kind::Survey) return survey_;
      if (request.kind == Kind::Commit) return commit_;
      return {.outcome = request.key == "k7" ? wire::Outcome::NotSet : wire::Outcome::Done};
    };
  }

  // Each key is a bucket of its own.
  Result<uint64_t> write(const BatchedWrite& like) {
    std::vector<BatchedWrite> writes(kKeys, like);
    for (size_t i = 0; i < kKeys; ++i) writes[i].key = "k" + std::to_string(i);
    Result<uint64_t> result = fail(ErrorCode::kClosed, "the call has not ended");
    writer_->write(std::move(writes), [&](Result<uint64_t> count) { result = std::move(count); });
    world_.advance(Duration::seconds(30));
    return result;
  }
  size_t count(Kind kind) const {
    return static_cast<size_t>(std::ranges::count(node_.asked, kind, &testing::Asked::kind));
  }
  static bool is_left(std::string_view key) {
    return partition::position_of(key) < partition::position_of_hash(kMiddleHash);
  }

  testing::MemoryHost world_;
  testing::FakeNode node_{world_, {"10.0.0.1", 2073}};
  std::unique_ptr<Client> client_ = Client::create(world_.host(), {.endpoints = {node_.address()}});
  std::shared_ptr<BatchWriter> writer_ = std::make_shared<BatchWriter>(*client_);
  testing::Told survey_, commit_;
};

TEST_F(Batches, EachCommitStaysInOnePartitionAndCarriesTheConditions) {
  EXPECT_EQ(write({.deletes = Revision(3)}).value_or(0), kKeys);
  EXPECT_LE(node_.asked.size(), 4U);
  size_t sent = 0;
  for (const testing::Asked& request : node_.asked) {
    if (request.kind != Kind::Commit) continue;
    const auto body = Body<txn::Transaction>::read(request.body);
    if (!body) FAIL();
    for (const txn::Write* each : all((*body)->writes())) {
      ++sent;
      ASSERT_EQ(is_left(view_of(each->key())), is_left(request.key));
      ASSERT_TRUE(each->deletes() && each->revision() == 3 && each->at() == kLatest.value());
    }
  }
  EXPECT_EQ(sent, kKeys);
}

TEST_F(Batches, LargeValuesMakeSmallerBatches) {
  EXPECT_EQ(write({.value = std::string(2000, 'v')}).value_or(0), kKeys);
  for (const testing::Asked& request : node_.asked)
    EXPECT_LE(request.body.size(), size_t{256} << 10);
}

TEST_F(Batches, AConflictOrARefusalLeadsToSingleRequests) {
  commit_.outcome = wire::Outcome::NotSet;
  EXPECT_EQ(write({.if_absent = true}).value_or(0), kKeys - 1);
  EXPECT_EQ(count(Kind::Set), kKeys);
  commit_.error = ErrorCode::kVersion;
  EXPECT_EQ(write({.deletes = Revision(0)}).value_or(0), kKeys - 1);
  EXPECT_EQ(count(Kind::Delete), kKeys);
}

TEST_F(Batches, AnUnknownOutcomeIsNeitherCountedNorSentAsSingleRequests) {
  commit_.error = ErrorCode::kUnknown;
  const Result<uint64_t> result = write({.if_absent = true});
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, ErrorCode::kUnknown);
  EXPECT_EQ(count(Kind::Set), 0U);
}

TEST_F(Batches, ADeniedSurveyIsNotRepeated) {
  survey_.error = ErrorCode::kDenied;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(write({}).value_or(0), kKeys);
  EXPECT_EQ(count(Kind::Survey), 1U);
  EXPECT_EQ(count(Kind::Commit), 4U);
}

}  // namespace
}  // namespace kahuna::client
