// Scenarios of the versions of one hot key, which needs more of them than a timestamp has.
#include "kahuna/partition/format/versions.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>

#include "kahuna/client/keys.h"
#include "kahuna/client/transactions.h"
#include "sim/scenarios/own_clients.h"

namespace kahuna::sim {
namespace hot_key {
namespace {

using partition::is_unusable_version;

class Writer {
 public:
  explicit Writer(Stage& s) : s_(s), clients_(s, {0}) {}

  // Each value is new. Returns them by the versions of their replies.
  std::multimap<Timestamp, std::string> put_many() {
    static constexpr int kRounds = 12, kAtOnce = 100;
    const auto replies = std::make_shared<std::multimap<Timestamp, std::string>>();
    for (int round = 0; round < kRounds; ++round) {
      const auto put = [replies, first = values_](Host&, client::Client& client, auto done) {
        const auto left = std::make_shared<int>(kAtOnce);
        const auto finish = std::make_shared<decltype(done)>(std::move(done));
        for (int value = first; value < first + kAtOnce; ++value)
          client.set(kKey, std::to_string(value), {}, [=](Result<client::WriteReply> reply) {
            if (reply) replies->emplace(reply->version, std::to_string(value));
            if (--*left == 0) (*finish)(true);
          });
      };
      (void)call<bool>(put);
      values_ += kAtOnce;
    }
    s_.must("every put succeeds", std::ssize(*replies) == int64_t{kRounds} * kAtOnce);
    return *replies;
  }

  Result<client::Value> get(Timestamp at = kLatest) {
    ASSIGN_OR_RETURN(const auto found,
                     call<std::optional<client::Found>>([at](Host&, auto& client, auto done) {
                       client::read(client, kKey, {.at = at}, std::move(done));
                     }));
    return found ? found->value : client::Value();
  }
  Timestamp version() { return get().value_or(client::Value()).version; }

  Result<bool> put_if(Timestamp version) {
    const client::Plan plan{.conditions = {{.key = kKey,
                                            .of = client::Condition::Of::kVersion,
                                            .number = static_cast<int64_t>(version.value())}},
                            .then = {{client::Step::What::kPut, kKey, "guarded"}}};
    ASSIGN_OR_RETURN(const auto reply,
                     call<client::PlanReply>([plan](Host& host, auto& client, auto done) {
                       client::carry_out(host, client, plan, {}, std::move(done));
                     }));
    return reply.held;
  }

 private:
  static constexpr const char* kKey = "hot/key";

  template <class T>
  Result<T> call(auto request) {
    const auto result = std::make_shared<Result<T>>(fail(ErrorCode::kTimeout, "no reply"));
    clients_.succeeds(clients_.start(0, [=](Suspend s, Host& host, client::Client& client) {
      *result = await<Result<T>>(s, [&](auto done) { request(host, client, std::move(done)); });
      return std::string();
    }));
    return *result;
  }

  Stage& s_;
  OwnClients clients_;
  int values_ = 0;
};

bool is_refused(const auto& result, std::string_view cause) {
  return !result && result.error().code == ErrorCode::kInvalid &&
         result.error().text.contains(cause);
}

void check_usable_versions(Stage& s, Writer& writer,
                           const std::multimap<Timestamp, std::string>& puts) {
  s.must("a usable version names one write", std::ranges::all_of(puts, [&](const auto& put) {
           return is_unusable_version(put.first) || puts.count(put.first) == 1;
         }));
  for (const auto& [version, value] : puts) {
    if (is_unusable_version(version) || !s.random().chance(1, 40)) continue;
    const Result<client::Value> found = writer.get(version);
    s.must("a read at a version shows its write, or says that it is not kept",
           found ? found->value == value : is_refused(found, "written too often"));
    s.must("the end of its block is complete",
           writer.get(partition::next_block(version)).has_value());
  }
}

void each_write_has_a_version(Stage& s) {
  s.stop_clients();
  s.lead(1, kMeta);
  s.lead(0, 1);
  s.set_latency(Duration::millis(1), 0);
  Writer writer(s);
  const auto puts = writer.put_many();
  if (!s.going()) return;
  s.prove("meta answers in time", s.probe("write_gets_a_shared_version") == 0);
  s.must("all versions are usable", std::ranges::none_of(puts, [](const auto& put) {
           return is_unusable_version(put.first);
         }));
  s.until("the history is thinned", [&] { return s.probe("history_of_a_hot_key_is_thinned") > 0; });
  check_usable_versions(s, writer, puts);
  s.must("a stale condition fails", writer.put_if(std::next(puts.rbegin())->first) == false);
  s.must("the last reply's version holds", writer.put_if(puts.rbegin()->first) == true);
}

void puts_go_on_without_meta(Stage& s) {
  s.stop_clients();
  s.place(1, {0});
  Writer writer(s);
  s.prove("the leader has a timestamp", writer.put_if({}) == true);
  for (const size_t node : s.others(0)) s.crash(node);
  s.until("meta has no leader", [&] { return !s.leader(kMeta); });
  const auto puts = writer.put_many();
  if (!s.going()) return;
  const Timestamp last = puts.rbegin()->first;
  s.must("the last replies are marked", is_unusable_version(last));
  s.must("so is that of a get", writer.version() == last);
  s.must("a condition names the cause", is_refused(writer.put_if(last), "is unusable"));
  s.must("a read names the cause", is_refused(writer.get(last), "is unusable"));

  for (const size_t node : s.others(0)) s.start(node);
  s.settle(kMeta);
  s.run(Duration::seconds(10));
  check_usable_versions(s, writer, puts);
  const Timestamp version = writer.version();
  s.must("a get has a usable version again", writer.put_if(version) == true);
  s.must("it holds once", writer.put_if(version) == false);
}

constexpr std::array kVersionScenarios{
    Scenario{
        "versions-hot-key",
        "each write of a hot key gets its own version, with meta on another node",
        "rate=1,slow-disk-after-ms=0,disk.kind=fast,disk.tail_per_million=0,save-entries=32768,"
        "listings=0,snapshots=0,segment-bytes=4194304,log-bytes-max=1073741824,"
        "flush-bytes=4194304,flush-interval=20s,operation-records-max=65536,retention=600s",
        "", each_write_has_a_version},
    Scenario{"versions-without-meta",
             "puts of one key go on while meta has no leader, and their versions become unusable",
             "repartitions=on,replicas=1,rate=1,slow-disk-after-ms=0,disk.kind=fast,"
             "operation-records-max=65536,retention=600s",
             "", puts_go_on_without_meta}};

}  // namespace
}  // namespace hot_key

std::span<const Scenario> version_scenarios() {
  return hot_key::kVersionScenarios;
}

}  // namespace kahuna::sim
