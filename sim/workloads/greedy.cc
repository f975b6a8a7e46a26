// A client on connections of its own sends bursts of writes, which form a backlog in admission. The
// clients of all other workloads are the modest ones, so the checker of availability fails a run in
// which a burst costs them a request. Each burst has one new key, which a read must find afterwards.

#include <fmt/core.h>

#include <memory>

#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kBurstsMax = 6, kBurstWritesMin = 30, kBurstWritesMax = 200, kBurstKeys = 8;
// The last write of a burst waits for all others.
constexpr Duration kBurstTimeout = Duration::seconds(10);
constexpr ValueId kReadsBack = 1;  // Operation::value of a read that follows a successful write

class GreedyGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    if (open_ > 0 || (bursts_ >= kBurstsMax && has_success_)) return;
    // A node with few sessions would refuse another client.
    if (!client_ && !issuer_.state().workload.limits.refuses_sessions) {
      client::Options options = issuer_.client_options();
      options.endpoints = issuer_.client().known_nodes();
      client_ = client::Client::create(issuer_.host(), options);
    }
    // Faults may have failed all bursts.
    open_ = ++bursts_ <= kBurstsMax ? issuer_.draws().between(kBurstWritesMin, kBurstWritesMax) : 1;
    for (uint64_t i = open_; i > 1; --i) put(fmt::format("greedy/{}", i % kBurstKeys), arrival);
    put(fmt::format("greedy/last-{}", issuer_.fresh_value(arrival)), arrival);
  }

  void stop() override { is_stopped_ = true; }

 private:
  void put(const std::string& key, uint64_t arrival) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kWrite));
    client::Client& client = client_ ? *client_ : issuer_.client();
    client.set(key, "g", {.timeout = kBurstTimeout},
               [this, number, key, arrival](Result<client::WriteReply> reply) {
                 --open_;
                 if (!reply) return issuer_.fail(number, reply.error());
                 issuer_.end(number, {.done = true});
                 has_success_ = true;
                 if (key.starts_with("greedy/last") && !is_stopped_) read_back(key, arrival);
               });
  }

  void read_back(const std::string& key, uint64_t arrival) {
    Operation read = operation(key, arrival, Function::kRead);
    read.value = kReadsBack;
    issuer_.client().get(key, std::nullopt,
                         record(issuer_.begin(read), [](const std::optional<client::Value>& found) {
                           return done_reply_of(found.has_value());
                         }));
  }

  std::unique_ptr<client::Client> client_;
  uint64_t bursts_ = 0, open_ = 0;
  bool has_success_ = false, is_stopped_ = false;
};

Judgement check_bursts(const History& history, const Family* family) {
  const Operations all = operations_of(history, family);
  for (const Operation* op : all)
    if (op->function == Function::kRead && op->value == kReadsBack && op->is_ok() &&
        !op->reply.done)
      return check_result_of(history, all.size(), "greedy",
                             Anomaly{"the last write of a burst is lost", op});
  return {.checked = all.size()};
}

}  // namespace

const Family* greedy_family() {
  static const FamilyOf<GreedyGenerator> family(
      {.name = "greedy",
       .functions = {{"put-greedily", Function::kWrite, true}, {"read-burst", Function::kRead}}},
      {{0, 88}, {2, 12}}, check_bursts);
  return &family;
}

}  // namespace kahuna::sim
