// A queue: transactions take the first keys of a bucket, behind a growing run of tombstones.
#include <algorithm>
#include <set>

#include "kahuna/client/transactions.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

class QueueModel {
 public:
  explicit QueueModel(ModelTest& test) : test_(test) {}

  void add_jobs() {
    constexpr int kJobsAtOnce = 10;
    client::Transaction txn(test_.client(), {});
    for (int i = 0; i < kJobsAtOnce; ++i) txn.put(*waiting_.insert(job(added_++)).first, "");
    if (!commit(txn)) test_.abandon();
  }

  void take_jobs() {
    RandomStream& random = test_.random();
    const bool names_bucket = random.chance(1, 3);
    client::Transaction txn(test_.client(), {.bucket = names_bucket ? test_.name() : ""});
    const size_t limit = random.between(6, 12);
    const auto items = test_.call<std::vector<client::Item>>(
        fmt::format("txn: scan {} limit={} names_bucket={}", test_.name(), limit, names_bucket),
        [&](auto done) { txn.scan(test_.name(), {.limit = limit}, std::move(done)); });
    const auto end =
        std::next(waiting_.begin(), static_cast<ptrdiff_t>(std::min(limit, waiting_.size())));
    test_.expect(std::ranges::equal(items, std::ranges::subrange(waiting_.begin(), end), {},
                                    &client::Item::key),
                 "a scan shows the first jobs");
    if (items.empty() || !test_.going()) return;
    for (const client::Item& item : items) txn.remove(item.key);

    const std::string earlier = job(random.below(added_));
    if (earlier >= items.front().key || random.chance(1, 2)) {
      if (commit(txn)) waiting_.erase(waiting_.begin(), end);
      return;
    }
    test_.call<client::WriteReply>(
        "put " + earlier, [&](auto done) { test_.client().set(earlier, "", {}, std::move(done)); });
    // The sum of a bucket does not show a key that has come and gone.
    if (names_bucket || random.chance(1, 2))
      waiting_.insert(earlier);
    else
      test_.call<client::WriteReply>("delete " + earlier, [&](auto done) {
        test_.client().remove(earlier, {}, std::move(done));
      });
    test_.expect(!commit(txn), "a write among the deleted keys of a range is a conflict");
  }

  void split_or_merge() { test_.split_or_merge(job(test_.random().below(added_))); }

 private:
  std::string job(uint64_t number) const { return fmt::format("{}/{:02}", test_.name(), number); }
  bool commit(client::Transaction& txn) {
    const auto start = [&](auto done) { txn.commit(std::move(done)); };
    return test_.call<std::optional<client::Committed>>("txn: commit", start).has_value();
  }

  ModelTest& test_;
  std::set<std::string> waiting_;
  uint64_t added_ = 0;
};

}  // namespace

void test_queue(ModelTest& test) {
  QueueModel model(test);
  for (int round = 0; round < 10 && test.going(); ++round) {
    if (round < 6) model.add_jobs();
    model.take_jobs();
    if (test.random().chance(1, 8)) model.split_or_merge();
  }
}

}  // namespace kahuna::sim
