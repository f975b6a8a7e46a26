// One order: two unrelated clients write one after the other while a third one reads both keys. The
// reader must not show the later write without the earlier one. The later write can get a version
// below the reader's snapshot if its leader has not observed that snapshot.
#include "kahuna/client/partitions.h"
#include "kahuna/client/transactions.h"
#include "runtime/probe.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

constexpr std::string_view kOneOrder = "a reader shows no later write without an earlier one";

class OrderModel {
 public:
  explicit OrderModel(ModelTest& test) : test_(test), other_(test.connect()) {}

  void read_in_a_transaction(int round) {
    const std::string bucket = fmt::format("{}-{}", test_.name(), round);
    const std::string earlier = bucket + "-earlier", later = bucket + "/later";
    const bool deletes = test_.random().chance(1, 2), scans = test_.random().chance(1, 2);
    if (deletes) write(*other_, later, "old");
    client::Transaction txn(test_.client(), {});
    test_.expect(!get(txn, earlier), "a key that was never written is absent");
    write(test_.client(), earlier, "new");
    write(*other_, later, deletes ? "" : "new");
    const bool is_there = scans
                              ? !test_
                                     .call<std::vector<client::Item>>(
                                         "txn: scan " + bucket,
                                         [&](auto done) { txn.scan(bucket, {}, std::move(done)); })
                                     .empty()
                              : get(txn, later);
    if (is_there == deletes || !test_.going()) return;
    SOMETIMES(sim_model_reader_sees_the_later_write);
    const auto committed = test_.call<std::optional<client::Committed>>(
        "txn: commit", [&](auto done) { txn.commit(std::move(done)); });
    test_.expect(!committed, kOneOrder);
  }

  // The bucket is split, and its halves have different leaders if a move succeeds.
  void read_pages() {
    const std::string earlier = test_.name() + "/a", later = test_.name() + "/b";
    const auto child = test_.split_or_merge(later);
    if (!child) return;
    const std::string node = fmt::format("n{}", test_.random().between(1, test_.limits().nodes));
    (void)test_.attempt<void>("move the child to " + node, [&](auto done) {
      if (test_.limits().has_single_replicas)
        return client::move_partition(test_.client(), *child, {node}, std::move(done));
      SOMETIMES(sim_model_pins_a_leader);
      test_.client().move_leader(*child, node, std::move(done));
    });
    const auto reader = test_.connect();
    const auto pages = std::make_shared<std::vector<client::Page>>();
    for (char round = 'a'; round < 'm' && test_.going(); ++round) {
      const auto scan = [&] {
        reader->scan(test_.name(), "", 0, {}, [pages](Result<client::Page> page) {
          if (page) pages->push_back(*std::move(page));
        });
      };
      scan();
      write(test_.client(), earlier, {round});
      write(*other_, later, {round});
      test_.sleep(Duration::millis(100));
    }
    for (const client::Page& page : *pages)
      if (page.items.size() == 2)
        test_.expect(page.items[0].value.value >= page.items[1].value.value, kOneOrder, "a page");
  }

 private:
  // An empty value deletes the key.
  void write(client::Client& writer, const std::string& key, const std::string& value) {
    test_.call<client::WriteReply>(fmt::format("write {} '{}'", key, value), [&](auto done) {
      if (value.empty()) return writer.remove(key, {}, std::move(done));
      writer.set(key, value, {}, std::move(done));
    });
  }
  bool get(client::Transaction& txn, const std::string& key) {
    return test_
        .call<std::optional<client::Value>>("txn: get " + key,
                                            [&](auto done) { txn.get(key, std::move(done)); })
        .has_value();
  }

  ModelTest& test_;
  const std::unique_ptr<client::Client> other_;
};

}  // namespace

void test_order(ModelTest& test) {
  OrderModel model(test);
  const int rounds = test.limits().has_single_replicas ? 16 : 4;
  for (int round = 0; round < rounds && test.going(); ++round) model.read_in_a_transaction(round);
  model.read_pages();
}

}  // namespace kahuna::sim
