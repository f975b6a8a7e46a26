// Write skew: each of two transactions writes a key that the other has read, and both commit at
// about the same time. The key lies at the edge of a range, or among other reads.
#include <algorithm>

#include "kahuna/client/transactions.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

class SkewModel {
 public:
  static constexpr uint64_t kKeys = 4;

  explicit SkewModel(ModelTest& test) : test_(test), other_(test.connect()) {
    for (uint64_t i = 0; i < kKeys; ++i)
      test.call<client::WriteReply>(
          "put " + key(i), [&](auto done) { test.client().set(key(i), "", {}, std::move(done)); });
    write_time_ = test.now() - test.call_began();
  }

  void race(int round) {
    RandomStream& random = test_.random();
    const std::string value = std::to_string(round);
    const uint64_t a = random.below(kKeys), b = (a + random.between(1, kKeys - 1)) % kKeys;
    Side first = begin(test_.client(), a, b, value), second = begin(*other_, b, a, value);
    commit(first);
    // A commit over several partitions takes about four writes.
    test_.sleep(write_time_ * static_cast<int64_t>(random.below(16)) / 4);
    commit(second);
    const auto have_ended = [&] { return first.outcome->has_ended && second.outcome->has_ended; };
    if (!test_.wait_for(have_ended, Duration::seconds(10))) return test_.abandon();
    test_.expect(!first.outcome->is_committed || !second.outcome->is_committed,
                 "only one of two transactions in a cycle commits");
    for (const Side* side : {&first, &second})
      for (const std::string& written : side->written) {
        const auto found = test_.call<std::optional<client::Value>>(
            "get " + written, [&](auto done) { test_.client().get(written, {}, std::move(done)); });
        test_.expect_equal(found && found->value == value, side->outcome->is_committed,
                           "whether a transaction's write is there");
      }
  }

  std::string key(uint64_t number) const { return fmt::format("{}/{}", test_.name(), number); }

 private:
  struct Outcome {
    bool has_ended = false, is_committed = false;
  };
  struct Side {
    client::Transaction txn;
    std::vector<std::string> written;
    std::shared_ptr<Outcome> outcome = std::make_shared<Outcome>();
  };

  Side begin(client::Client& client, uint64_t reads, uint64_t writes, const std::string& value) {
    RandomStream& random = test_.random();
    const bool names_bucket = random.chance(1, 4);
    Side side{client::Transaction(client, {.bucket = names_bucket ? test_.name() : ""}),
              {key(writes)}};
    if (!names_bucket && random.chance(2, 3))
      side.written.push_back(fmt::format("{}-outside-{}", test_.name(), writes));
    if (random.chance(1, 2)) std::ranges::reverse(side.written);  // the first is the anchor
    read(side.txn, reads);
    for (const std::string& written : side.written) {
      test_.log(fmt::format("txn: put {} names_bucket={}", written, names_bucket));
      side.txn.put(written, value);
    }
    return side;
  }

  void read(client::Transaction& txn, uint64_t number) {
    RandomStream& random = test_.random();
    if (random.chance(1, 3)) {
      for (const uint64_t each : {number, random.below(kKeys)})
        test_.call<std::optional<client::Value>>(
            "txn: get " + key(each), [&](auto done) { txn.get(key(each), std::move(done)); });
      return;
    }
    const uint64_t from = random.below(number + 1), end = random.below(3);
    const client::Transaction::ScanOptions options{.from = from > 0 ? key(from) : "",
                                                   .to = end == 0 ? key(number + 1) : "",
                                                   .limit = end == 1 ? number + 1 - from : 0};
    const auto items = test_.call<std::vector<client::Item>>(
        fmt::format("txn: scan from={} to={} limit={}", options.from, options.to, options.limit),
        [&](auto done) { txn.scan(test_.name(), options, std::move(done)); });
    test_.expect_equal(items.size(), (end == 2 ? kKeys : number + 1) - from, "the keys of a scan");
  }

  void commit(Side& side) {
    if (!test_.going()) return;
    test_.log("txn: commit");
    side.txn.commit(
        [outcome = side.outcome](const Result<std::optional<client::Committed>>& reply) {
          *outcome = {.has_ended = reply.has_value(), .is_committed = reply && *reply};
        });
  }

  ModelTest& test_;
  const std::unique_ptr<client::Client> other_;
  Duration write_time_;
};

}  // namespace

void test_skew(ModelTest& test) {
  SkewModel model(test);
  for (int round = 0; round < 16 && test.going(); ++round) {
    if (round == 8) test.split_or_merge(model.key(SkewModel::kKeys / 2));
    model.race(round);
  }
}

}  // namespace kahuna::sim
