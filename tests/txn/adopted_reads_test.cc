// An attempt that continues the reads of another one, as a transaction of kahuna.v1 does.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "kahuna/partition/format/position.h"
#include "kahuna/txn/attempt.h"

namespace kahuna::txn::adopted_reads_test {
namespace {

constexpr Timestamp kSnapshot{1000};

// The snapshot shows each key as due, and a later one as absent.
class DueKeys final : public RequestSender {
 public:
  void ask(Request request, Callback<void(Result<Reply>)> done) override {
    Reply reply{.at = Timestamp(2000)};
    if (request.at == kSnapshot)
      reply = {.done = true, .version = Timestamp(500), .at = kSnapshot, .age = Timestamp(900)};
    answer_ = [reply, done = std::move(done)]() mutable { done(std::move(reply)); };
  }
  void answer_all() {
    while (answer_) std::exchange(answer_, nullptr)();
  }

 private:
  Callback<void()> answer_;
};

// The earlier read has covered "old". An empty `to` stands for a read of that key alone.
void expect_no_silent_expiry(const std::string& to) {
  DueKeys sender;
  Attempt attempt(sender, {});
  attempt.adopt({.at = kSnapshot, .ranges = {{partition::position_of("old"), to}}});
  const auto look = [&](std::string_view key) {
    std::optional<bool> exists;  // none: the read has failed
    attempt.look(key, [&](const Result<Attempt::Seen>& seen) {
      if (seen) exists = seen->exists;
    });
    sender.answer_all();
    return exists;
  };
  EXPECT_EQ(look("new"), false);
  EXPECT_EQ(look("old"), std::nullopt);
  EXPECT_TRUE(attempt.is_overtaken());
}

TEST(AdoptedReads, KeyThatWasReadBeforeDoesNotExpireSilently) {
  expect_no_silent_expiry({});
}

TEST(AdoptedReads, KeyThatAScanHasShownDoesNotExpireSilently) {
  expect_no_silent_expiry(partition::position_of("old") + '\1');
}

}  // namespace
}  // namespace kahuna::txn::adopted_reads_test
