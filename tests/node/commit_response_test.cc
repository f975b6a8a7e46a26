#include <gtest/gtest.h>

#include "kahuna/node/transactions/txn_messages.h"

namespace kahuna::node {
namespace {

TEST(CommitResponse, AnAbortAfterAnUnknownPrepareSaysThatNothingHasChanged) {
  const Response response = commit_response(TxnOutcome{.verdict = partition::Verdict::kAborted},
                                            fail(ErrorCode::kUnknown, "no answer"), "", "");
  EXPECT_EQ(did_it_happen(response.error.code), Happened::kNo);
  EXPECT_TRUE(response.error.text.starts_with("the transaction was aborted"));
  EXPECT_TRUE(response.error.text.ends_with("no answer"));
}

}  // namespace
}  // namespace kahuna::node
