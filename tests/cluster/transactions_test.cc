// Transactions of the C++ client (kahuna/client/transactions.h) on real servers.
#include "kahuna/client/transactions.h"

#include <gtest/gtest.h>

#include <functional>

#include "net/loop.h"
#include "runtime/fiber.h"
#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

using namespace literals;
using client::Isolation;
using client::LockMode;
using client::Transaction;
using client::TransactionOptions;
using Keys = std::vector<std::string>;

class SharedTransactions : public SharedCluster {
 protected:
  // A new cluster gathers its leaders in its first seconds, which would end the locks of a test.
  explicit SharedTransactions(bool ephemeral = false)
      : SharedCluster(3, {"--balance", "off"}),
        loop_(*net::Loop::create({.io = net::IoBackend::kEpoll})),
        client_(client::Client::create(
            loop_->host(), {.endpoints = cluster_->addresses(), .ephemeral = ephemeral})),
        fibers_(*loop_->host().clock, *loop_->host().scheduler) {}

  // Each runs in a fiber, all of them to their ends.
  void run(const std::vector<std::function<void(Suspend)>>& bodies) {
    size_t left = bodies.size();
    for (const auto& body : bodies)
      fibers_.spawn("test", [&left, &body](Suspend s) {
        body(s);
        --left;
      });
    while (left > 0) loop_->turn(10_ms);
  }
  void run(const std::function<void(Suspend)>& body) { run(std::vector{body}); }

  // --- outside of any transaction ---
  void put(Suspend s, const std::string& key, const std::string& value) {
    using Reply = Result<client::WriteReply>;
    const Reply reply =
        await<Reply>(s, [&](auto done) { client_->set(key, value, {}, std::move(done)); });
    EXPECT_TRUE(reply && reply->done) << key;
  }
  std::string get(Suspend s, const std::string& key) {
    using Reply = Result<std::optional<client::Value>>;
    return text_of(
        await<Reply>(s, [&](auto done) { client_->get(key, std::nullopt, std::move(done)); }));
  }

  static std::string text_of(const Result<std::optional<client::Value>>& found) {
    if (!found) return "(" + found.error().text + ")";
    return *found ? (*found)->value : "(none)";
  }
  // What it shows, as "KEY=VALUE".
  static Keys scan(Suspend s, Transaction& txn, const std::string& bucket,
                   Transaction::ScanOptions options = {}) {
    Keys found;
    const auto items = txn.scan(s, bucket, std::move(options));
    if (!items) return {items.error().text};
    for (const client::Item& item : *items) found.push_back(item.key + "=" + item.value.value);
    return found;
  }
  static bool is_committed(const Result<std::optional<client::Committed>>& ended) {
    EXPECT_TRUE(ended.has_value()) << ended.error().text;
    return ended && *ended;
  }

  std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<client::Client> client_;
  Fibers fibers_;
};

// Both ways to run one: over any keys, and in one bucket.
std::vector<TransactionOptions> anywhere_and_in(const std::string& bucket) {
  return {{}, {.bucket = bucket}};
}

TEST_F(SharedTransactions, UncommittedWritesAreVisibleOnlyInside) {
  run([&](Suspend s) {
    for (const TransactionOptions& options : anywhere_and_in("own")) {
      put(s, "own/1", "before");
      Transaction txn(*client_, options);
      EXPECT_EQ(text_of(txn.get(s, "own/1")), "before");
      txn.put("own/1", "mine");
      EXPECT_EQ(text_of(txn.get(s, "own/1")), "mine");
      txn.remove("own/1");
      EXPECT_EQ(text_of(txn.get(s, "own/1")), "(none)");
      txn.put("own/1", "last");
      EXPECT_EQ(get(s, "own/1"), "before");
      EXPECT_TRUE(is_committed(txn.commit(s)));
      EXPECT_EQ(get(s, "own/1"), "last");
    }
  });
}

TEST_F(SharedTransactions, ShowTheirOwnWritesInScans) {
  run([&](Suspend s) {
    for (const char* key : {"s/1", "s/2", "s/4", "s/deeper/1"}) put(s, key, "old");
    for (const TransactionOptions& options : anywhere_and_in("s")) {
      Transaction txn(*client_, options);
      txn.put("s/3", "new");
      txn.put("s/4", "new");
      txn.remove("s/1");
      txn.remove("s/0");
      EXPECT_EQ(scan(s, txn, "s"), (Keys{"s/2=old", "s/3=new", "s/4=new"}));
      EXPECT_EQ(scan(s, txn, "s", {.limit = 1}), Keys{"s/2=old"});
      EXPECT_EQ(scan(s, txn, "s", {.limit = 2}), (Keys{"s/2=old", "s/3=new"}));
      EXPECT_EQ(scan(s, txn, "s", {.from = "s/3", .to = "s/4"}), Keys{"s/3=new"});
      EXPECT_EQ(scan(s, txn, "s", {.from = "s/9"}), Keys());
    }
  });
}

TEST_F(SharedTransactions, ScanMoreThanAPage) {
  run([&](Suspend s) {
    Transaction fill(*client_, {.bucket = "pages"});
    for (int i = 1000; i < 2100; ++i) fill.put("pages/" + std::to_string(i), "v");
    ASSERT_TRUE(is_committed(fill.commit(s)));
    for (const TransactionOptions& options : anywhere_and_in("pages")) {
      Transaction txn(*client_, options);
      EXPECT_EQ(scan(s, txn, "pages").size(), 1100u);
      txn.remove("pages/1000");
      const Keys some = scan(s, txn, "pages", {.limit = 1050});
      ASSERT_EQ(some.size(), 1050u);
      EXPECT_EQ(some.back(), "pages/2050=v");
    }
  });
}

TEST_F(SharedTransactions, AllReadsShowOneInstant) {
  run([&](Suspend s) {
    put(s, "instant1", "old");
    put(s, "instant2", "old");
    // A serializable one would begin again, since its first read is of a very recent write.
    Transaction txn(*client_, {.isolation = client::Isolation::kSnapshot});
    EXPECT_EQ(text_of(txn.get(s, "instant1")), "old");
    put(s, "instant1", "new");
    put(s, "instant2", "new");
    EXPECT_EQ(text_of(txn.get(s, "instant2")), "old");
    EXPECT_TRUE(is_committed(txn.commit(s))) << "it has written nothing";
  });
}

// In one bucket there is no instant to go back to.
TEST_F(SharedTransactions, OfOneBucketDetectAConflictAtOnce) {
  run([&](Suspend s) {
    put(s, "near/1", "old");
    put(s, "near/2", "old");
    Transaction txn(*client_, {.bucket = "near"});
    EXPECT_EQ(text_of(txn.get(s, "near/1")), "old");
    put(s, "near/1", "new");
    EXPECT_FALSE(txn.get(s, "near/2").has_value());
    EXPECT_TRUE(txn.is_overtaken());
  });
}

TEST_F(SharedTransactions, AbortWhenTheirReadsHaveChanged) {
  run([&](Suspend s) {
    for (const TransactionOptions& options : anywhere_and_in("changed")) {
      put(s, "changed/1", "old");
      put(s, "changed/2", "old");
      Transaction txn(*client_, options);
      EXPECT_EQ(text_of(txn.get(s, "changed/1")), "old");
      txn.put("changed/2", "mine");
      put(s, "changed/1", "new");
      EXPECT_FALSE(is_committed(txn.commit(s)));
      EXPECT_EQ(get(s, "changed/2"), "old");
    }
  });
}

TEST_F(SharedTransactions, AScanValidatesTheRangeThatItRead) {
  run([&](Suspend s) {
    for (const TransactionOptions& options : anywhere_and_in("seen")) {
      for (const char* key : {"seen/2", "seen/4", "seen/6"}) put(s, key, "old");
      const auto is_committed_beside = [&](const std::string& key) {
        Transaction txn(*client_, options);
        EXPECT_EQ(scan(s, txn, "seen", {.limit = 2}), (Keys{"seen/2=old", "seen/4=old"}));
        txn.put("seen/result", "2");
        put(s, key, "old");
        return is_committed(txn.commit(s));
      };
      EXPECT_TRUE(is_committed_beside("seen/5")) << "behind the last key that it has seen";
      EXPECT_FALSE(is_committed_beside("seen/3"));
      Transaction tidy(*client_, options);
      tidy.remove("seen/3");
      EXPECT_TRUE(is_committed(tidy.commit(s)));
    }
  });
}

TEST_F(SharedTransactions, RetryUntilTheyAreCommitted) {
  run([&](Suspend s) {
    for (const TransactionOptions& options : anywhere_and_in("retry")) {
      put(s, "retry/1", "1");
      int attempts = 0;
      Timestamp age;
      const auto committed = client::run(
          s, loop_->host(), *client_, options, [&](Suspend suspend, Transaction& txn) -> Result<> {
            ASSIGN_OR_RETURN(const auto found, txn.get(suspend, "retry/1"));
            if (++attempts == 1) {
              age = txn.age();
              put(suspend, "retry/1", "5");
            } else {
              // In a bucket the claim assigns the first age.
              EXPECT_TRUE(age ? txn.age() == age : txn.age() != Timestamp())
                  << "older ones come first";
            }
            txn.put("retry/2", found->value + "0");
            return {};
          });
      ASSERT_TRUE(committed.has_value()) << committed.error().text;
      EXPECT_EQ(attempts, 2);
      EXPECT_EQ(get(s, "retry/2"), "50");
    }
  });
}

TEST_F(SharedTransactions, GiveUpWhenTheirTimeIsOver) {
  run([&](Suspend s) {
    const auto committed =
        client::run(s, loop_->host(), *client_, {.timeout = 300_ms},
                    [&](Suspend suspend, Transaction& txn) -> Result<> {
                      ASSIGN_OR_RETURN(const auto found, txn.get(suspend, "contended"));
                      put(suspend, "contended", found ? found->value + "x" : "");
                      txn.put("given-up", "v");
                      return {};
                    });
    ASSERT_FALSE(committed.has_value());
    // The time may end while a commit is under way.
    const ErrorCode code = committed.error().code;
    EXPECT_TRUE(code == ErrorCode::kTimeout || code == ErrorCode::kUnknown)
        << committed.error().text;
    EXPECT_EQ(get(s, "given-up"), "(none)");
  });
}

TEST_F(SharedTransactions, AnErrorOfTheirBodyIsTheAnswer) {
  run([&](Suspend s) {
    const auto committed =
        client::run(s, loop_->host(), *client_, {}, [](Suspend, Transaction& txn) -> Result<> {
          txn.put("body", "v");
          return fail(ErrorCode::kNotFound, "nothing to do");
        });
    ASSERT_FALSE(committed.has_value());
    EXPECT_EQ(committed.error().text, "nothing to do");
    EXPECT_EQ(get(s, "body"), "(none)");
  });
}

// --- isolation ---

class TransactionsIsolation : public SharedTransactions,
                              public ::testing::WithParamInterface<Isolation> {
 protected:
  // Two that have read both keys, and write one each. Which of them are committed.
  std::vector<bool> race(const std::string& first, const std::string& second) {
    std::vector<bool> committed;
    run([&](Suspend s) {
      for (const char* key : {"left", "right"}) put(s, key, "0");
      const TransactionOptions options{.isolation = GetParam()};
      Transaction one(*client_, options), other(*client_, options);
      for (Transaction* txn : {&one, &other})
        for (const char* key : {"left", "right"}) EXPECT_EQ(text_of(txn->get(s, key)), "0");
      one.put(first, "1");
      other.put(second, "1");
      committed = {is_committed(one.commit(s)), is_committed(other.commit(s))};
    });
    return committed;
  }
};

TEST_P(TransactionsIsolation, NoWriteIsLost) {
  EXPECT_EQ(race("left", "left"), (std::vector{true, false}));
}

TEST_P(TransactionsIsolation, ReadsAreGuardedIfItIsSerializable) {
  const bool is_snapshot = GetParam() == Isolation::kSnapshot;
  EXPECT_EQ(race("left", "right"), (std::vector{true, is_snapshot}));
}

INSTANTIATE_TEST_SUITE_P(SharedLevels, TransactionsIsolation,
                         ::testing::Values(Isolation::kSerializable, Isolation::kSnapshot),
                         [](const auto& level) {
                           return level.param == Isolation::kSnapshot ? "Snapshot" : "Serializable";
                         });

// --- locks ---

TEST_F(SharedTransactions, CountTogetherWithLocksAndWithout) {
  for (const bool locks : {true, false}) {
    const std::string key = locks ? "count-locked" : "count";
    const auto count = [&](Suspend s) {
      for (int i = 0; i < 5; ++i) {
        const auto committed =
            client::run(s, loop_->host(), *client_, {.locks = locks, .timeout = 60_s},
                        [&](Suspend suspend, Transaction& txn) -> Result<> {
                          ASSIGN_OR_RETURN(const auto found, txn.get(suspend, key));
                          txn.put(key, std::to_string(found ? std::stoi(found->value) + 1 : 1));
                          return {};
                        });
        EXPECT_TRUE(committed.has_value()) << committed.error().text;
      }
    };
    run({count, count, count, count, count, count});
    run([&](Suspend s) { EXPECT_EQ(get(s, key), "30"); });
  }
}

TEST_F(SharedTransactions, OthersWaitForLockedKeys) {
  std::string order;
  Transaction first(*client_, {.timeout = 60_s});
  run([&](Suspend s) {
    put(s, "locked", "old");
    EXPECT_EQ(text_of(first.get(s, "locked")), "old");
    EXPECT_TRUE(first.lock(s, "locked").has_value());
    // Within one millisecond, a draw decides which transaction is older.
    s.sleep_until(loop_->host().clock->now() + 5_ms);
  });
  run({[&](Suspend s) {
         Transaction second(*client_, {.locks = true, .timeout = 60_s});
         EXPECT_EQ(text_of(second.get(s, "locked")), "first");
         order += "second";
         second.put("locked", "second");
         EXPECT_TRUE(is_committed(second.commit(s)));
       },
       [&](Suspend s) {
         // Reads without a lock wait for nobody.
         EXPECT_EQ(get(s, "locked"), "old");
         order += "first ";
         first.put("locked", "first");
         EXPECT_TRUE(is_committed(first.commit(s)));
       }});
  EXPECT_EQ(order, "first second");
}

TEST_F(SharedTransactions, LockABucketAgainstNewKeys) {
  run([&](Suspend s) {
    put(s, "fenced/1", "v");
    Transaction txn(*client_, {});
    ASSERT_TRUE(txn.lock_bucket(s, "fenced", {}, {}, LockMode::kShared).has_value());
    EXPECT_EQ(scan(s, txn, "fenced"), Keys{"fenced/1=v"});
    Transaction beside(*client_, {});
    EXPECT_TRUE(beside.lock(s, "fenced/2", LockMode::kShared).has_value());
    client::SetOptions hurried{.timeout = 300_ms};
    using Reply = Result<client::WriteReply>;
    const Reply late = await<Reply>(
        s, [&](auto done) { client_->set("fenced/2", "v", hurried, std::move(done)); });
    EXPECT_FALSE(late.has_value()) << "it waits";
    txn.put("fenced/1", "w");
    EXPECT_TRUE(is_committed(txn.commit(s)));
  });
}

// The older one takes the lock from the younger.
TEST_F(SharedTransactions, LocksInOppositeOrdersDoNotDeadlock) {
  const auto lock_both = [&](const std::string& first, const std::string& second) {
    return [&, first, second](Suspend s) {
      for (int i = 0; i < 5; ++i) {
        Transaction txn(*client_, {.timeout = 4_s});
        const Result<> one = txn.lock(s, first), other = txn.lock(s, second);
        EXPECT_TRUE(one.has_value()) << one.error().text;
        EXPECT_TRUE(other.has_value()) << other.error().text;
        txn.give_up();
        if (!other) return;
      }
    };
  };
  run({lock_both("north", "south"), lock_both("south", "north")});
}

// --- limits ---

TEST_F(SharedTransactions, OfOneBucketStayThere) {
  run([&](Suspend s) {
    Transaction txn(*client_, {.bucket = "here"});
    const auto found = txn.get(s, "there/1");
    ASSERT_FALSE(found.has_value());
    EXPECT_EQ(found.error().code, ErrorCode::kInvalid);
    EXPECT_NE(found.error().text.find("the bucket 'here' alone; 'there/1'"), std::string::npos)
        << found.error().text;
    EXPECT_FALSE(txn.scan(s, "there").has_value());
    txn.put("here/deeper/1", "v");
    const auto committed = txn.commit(s);
    ASSERT_FALSE(committed.has_value());
    EXPECT_NE(committed.error().text.find("'here/deeper/1'"), std::string::npos)
        << committed.error().text;
  });
}

TEST_F(SharedTransactions, SayWhichLimitTheyHaveMet) {
  run([&](Suspend s) {
    const auto expect_said = [](const std::string& said, const auto& result) {
      ASSERT_FALSE(result.has_value());
      EXPECT_EQ(result.error().code, ErrorCode::kTooLarge);
      EXPECT_NE(result.error().text.find(said), std::string::npos) << result.error().text;
    };
    Transaction keys(*client_, {.keys_max = 2});
    for (const char* key : {"limit1", "limit2"}) EXPECT_TRUE(keys.get(s, key).has_value());
    expect_said("more than 2 keys", keys.get(s, "limit3"));
    expect_said("more than 2 keys", keys.scan(s, "limit"));
    for (const char* key : {"limit1", "limit2", "limit3"}) keys.put(key, "v");
    expect_said("more than 2 keys", keys.commit(s));
    Transaction bytes(*client_, {.bytes_max = 100});
    bytes.put("limit1", std::string(100, 'x'));
    expect_said("more than 100 bytes", bytes.commit(s));
    EXPECT_EQ(get(s, "limit1"), "(none)");

    Transaction single_partition(*client_, {.bucket = "limit"});
    for (int i = 0; i < 256; ++i)
      ASSERT_TRUE(single_partition.get(s, "limit/" + std::to_string(i)).has_value()) << i;
    const auto one_more = single_partition.get(s, "limit/more");
    expect_said("256 times at most", one_more);
    EXPECT_EQ(one_more.error().text.find("TransactionOptions"), std::string::npos)
        << "no option raises it";
  });
}

// --- ephemeral keys ---

class SharedEphemeralTransactions : public SharedTransactions {
 protected:
  SharedEphemeralTransactions() : SharedTransactions(/*ephemeral=*/true) {}
};

TEST_F(SharedEphemeralTransactions, WorkInOneBucket) {
  run([&](Suspend s) {
    put(s, "memory/1", "1");
    const TransactionOptions options{.bucket = "memory"};
    const auto committed = client::run(
        s, loop_->host(), *client_, options, [&](Suspend suspend, Transaction& txn) -> Result<> {
          ASSIGN_OR_RETURN(const auto found, txn.get(suspend, "memory/1"));
          txn.put("memory/2", found->value + "0");
          EXPECT_EQ(scan(suspend, txn, "memory"), (Keys{"memory/1=1", "memory/2=10"}));
          return {};
        });
    ASSERT_TRUE(committed.has_value()) << committed.error().text;
    EXPECT_EQ(get(s, "memory/2"), "10");
    Transaction late(*client_, options);
    EXPECT_EQ(text_of(late.get(s, "memory/1")), "1");
    put(s, "memory/1", "2");
    late.put("memory/2", "late");
    EXPECT_FALSE(is_committed(late.commit(s)));
    EXPECT_EQ(get(s, "memory/2"), "10");
  });
}

}  // namespace
}  // namespace kahuna::testing
