// A node falls silent, and every protocol serves soon after the election of its successors.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>

#include "kahuna/client/locks.h"
#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "kahuna/client/watch.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/protocol_clients/grpc_client.h"
#include "sim/frontends/http/connection.h"
#include "sim/scenarios/redis_connection.h"

namespace kahuna::sim {
namespace {

constexpr Duration kServedAfterElection = Duration::millis(300);
constexpr uint64_t kSilentGroups = 2;
constexpr size_t kSilentNode = 0;

// The network of a client behind a load balancer without health checks. Connections to the balancer
// reach the nodes in turn, and a firewall drops all others.
class BalancedNetwork final : public Network {
 public:
  BalancedNetwork(Stage& s, Host& host) : stage_(s), host_(host) {}
  static Address balancer() { return {"balancer", 1}; }

  Result<std::unique_ptr<Listener>> listen(
      const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) override {
    return host_.network->listen(address, std::move(on_accept));
  }
  void connect(const Address& address, Duration timeout,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override {
    if (address == balancer())
      return host_.network->connect(stage_.address(next_++ % stage_.nodes()), timeout,
                                    std::move(done));
    host_.clock->call_at(host_.clock->now() + timeout, [done = std::move(done)]() mutable {
      done(fail(ErrorCode::kTimeout, "the firewall drops it"));
    });
  }

 private:
  Stage& stage_;
  Host& host_;
  size_t next_ = kSilentNode;
};

// Requests of every protocol. Each has a connection of its own, and only native clients retry.
class SilenceProbes {
 public:
  // `node` stays healthy, and serves the protocols whose clients stay with one node.
  SilenceProbes(Stage& s, size_t node) : s_(s), node_(node) {
    s.as_client([&](Host& host) { host_ = &host; });
    add_native("direct", [&] { return &client_at(*host_, s_.address(kSilentNode)); });
    add_native("forwarded", [&] { return &client_at(*host_, s_.address(node_)); });
    add_native("balanced", [&] { return &balanced_client(); });
    add_redis();
    s.as_client([&](Host&) { add_http(); });
  }
  ~SilenceProbes() {
    s_.as_client([&](Host&) {
      watches_.clear();
      clients_.clear();
      http_.clear();
    });
  }
  SilenceProbes(const SilenceProbes&) = delete;
  SilenceProbes& operator=(const SilenceProbes&) = delete;

  // Returns once a transaction of the future silent node has replicated an intent.
  void begin_transaction() {
    const std::string first = new_key(1), second = new_key(2);
    requests_.push_back(redis_request({"GET " + second}));
    s_.as_client(
        [mset = redis_request({"MSET " + first + " v " + second + " v"})](Host&) { mset(); });
    s_.until("the transaction has an intent", [&] {
      const partition::StateMachine* state = s_.state(kSilentNode, 2);
      return state && !state->transactions().intents().empty();
    });
  }

  void send() {
    s_.as_client([&](Host&) {
      for (const auto& each : requests_) each();
    });
  }

  void check(TrueTime silenced, TrueTime elected) {
    s_.run(Duration::seconds(2));
    std::string late;
    for (const auto& [name, served] : served_) {
      const std::string line =
          served ? fmt::format("{}: {} ms after the election", name, (*served - elected).millis())
                 : name + ": failed, or still waits";
      s_.measured(line);
      if (!served || *served < silenced || *served > elected + kServedAfterElection)
        late += "\n  " + line;
    }
    s_.must("all requests succeed within 0.3 s of the election" + late, late.empty());
  }

  void check_relayed_status() {
    client::Client* client = nullptr;
    s_.as_client([&](Host&) { client = &balanced_client(); });
    for (size_t node = 0; node < s_.nodes(); ++node) {
      const auto status = std::make_shared<std::string>();
      s_.as_client([&](Host&) {
        client->status(node == kSilentNode ? BalancedNetwork::balancer() : s_.address(node),
                       [status](const auto& text) { *status = text.value_or(""); });
      });
      const std::string name = fmt::format(R"("name":"n{}")", node + 1);
      s_.must(
          "a member's own status arrives through the balancer",
          [&] { return status->contains(name) && status->find(name) == status->find("\"name\""); },
          Duration::millis(500));
    }
  }

 private:
  // The result records the first success of the request with that name.
  std::function<void(bool)> expect(const std::string& name) {
    return [this, &served = served_[name]](bool is_ok) {
      if (is_ok && !served) served = s_.now();
    };
  }
  std::string new_key(uint64_t group = 1) {
    for (;;)
      if (std::string key = fmt::format("silent{}/k", keys_++); s_.owner(key) == group) return key;
  }
  client::Client& client_at(Host& host, const Address& address) {
    return *clients_.emplace_back(
        client::Client::create(host, {.endpoints = {address}, .entity = s_.random().next()}));
  }
  client::Client& balanced_client() {
    Host host = *host_;
    host.network = &networks_.emplace_back(s_, *host_);
    return client_at(host, BalancedNetwork::balancer());
  }

  void add_native(const std::string& path, const std::function<client::Client*()>& connect) {
    const auto add = [&](const std::string& name, auto request) {
      s_.as_client([&](Host&) {
        client::Client* client = connect();
        client->status(client->known_nodes().front(), [](const auto&) {});  // learns no leader
        requests_.emplace_back([=, served = expect(path + " " + name)] {
          request(*client, [served](const auto& reply) { served(reply.has_value()); });
        });
      });
    };
    const std::string key = new_key(), lock = new_key();
    add("put", [=](auto& client, auto done) { client.set(key, "v", {}, done); });
    add("get", [=](auto& client, auto done) { client.get(key, std::nullopt, done); });
    add("unlock", [=](auto& client, auto done) { client::unlock(client, lock, "first", done); });
    add("transaction", [this](auto& client, auto done) {
      constexpr auto kPutStep = client::Step::What::kPut;
      client::carry_out(*host_, client, {.then = {{kPutStep, new_key(1)}, {kPutStep, new_key(2)}}},
                        {}, done);
    });
    add("script", [this](auto& client, auto done) {
      client::run_script(*host_, client, {.text = "SET `" + new_key() + "` 'v'"},
                         [done](const auto& outcome) {
                           if (outcome && outcome->ok()) done(outcome);
                         });
    });
    s_.as_client([&](Host&) {
      watches_.emplace_back(
          *connect(), key, client::WatchOptions(),
          [served = expect(path + " watch")](const auto& events, const auto&) {
            served(!events.empty());
          },
          [](const Error&) {});
      client::acquire_lock(*connect(), lock, {.owner = "first", .ttl = Duration::seconds(30)},
                           [](const auto&) {});
    });
    s_.run(Duration::millis(300));
    s_.as_client([&](Host&) {
      client::acquire_lock(*connect(), lock, {.owner = "second", .wait = Duration::seconds(20)},
                           [served = expect(path + " lock wait")](const auto& grant) {
                             served(grant && grant->granted);
                           });
    });
  }

  std::function<void()> redis_request(const std::vector<std::string>& commands) {
    const auto served = expect("Redis " + commands[0].substr(0, commands[0].find(' ')));
    return [=, &connection = redis_.emplace_back(s_, node_)] {
      connection.send(commands, [served](const RedisConnection::Replies& replies) {
        served(!replies.empty() && !replies.back().starts_with('-'));
      });
    };
  }

  void add_redis() {
    const std::string list = new_key();
    for (const auto& commands : std::vector<std::vector<std::string>>{
             {"SET " + new_key() + " v"},
             {"INCR " + new_key()},
             {"MGET " + new_key(1) + " " + new_key(2)},
             {"MULTI", "INCR " + new_key(1), "INCR " + new_key(2), "EXEC"},
             {"EVAL \"redis.call('incr',KEYS[1])\" 1 " + new_key()},
             {"KEYS none*"},
             {"PUBLISH channel message"},
             {"RPUSH " + list + " job"}})
      requests_.push_back(redis_request(commands));
    s_.as_client([pop = redis_request({"BLPOP " + list + " 20"})](Host&) { pop(); });
  }

  // It succeeds once the response's body contains `expected`.
  std::function<void()> http_request(uint16_t port, const std::string& path, std::string body,
                                     const std::string& expected) {
    const auto exchange = std::make_shared<http::Exchange>(
        http::Exchange{.path = path,
                       .headers = {{"content-type", "application/json"}},
                       .output = std::move(body)});
    exchange->on_change = [expected, &its = *exchange, served = expect("HTTP " + path)] {
      served(its.status == 200 && its.body.contains(expected));
    };
    http_.push_back(
        http::Connection::open(*host_, {s_.address(node_).host, port}, nullptr, /*is_http2=*/true));
    return [exchange, &connection = *http_.back()] { connection.send(exchange); };
  }

  void add_http() {
    requests_.push_back(
        http_request(kHttpPort, "/kahuna.v1.Keys/Put", R"({"key":"s"})", "version"));
    requests_.push_back(http_request(kEtcdPort, "/v3/kv/put", R"({"key":"fn5+"})", "revision"));
    requests_.push_back(http_request(kEtcdPort, "/v3/kv/range", R"({"key":"fn5+"})", "revision"));
    http_request(kEtcdPort, "/v3/watch", R"({"create_request":{"key":"fn5+"}})", "mod_revision")();
    clients_.push_back(
        client::make_v1_client(*host_, {.endpoints = {{s_.address(node_).host, kHttpPort}}}));
    requests_.emplace_back([this, &client = *clients_.back(), served = expect("gRPC put")] {
      client.set(new_key(), "v", {}, [served](const auto& reply) { served(reply.has_value()); });
    });
  }

  Stage& s_;
  const size_t node_;
  Host* host_ = nullptr;
  size_t keys_ = 0;
  std::map<std::string, std::optional<TrueTime>> served_;
  std::vector<std::function<void()>> requests_;
  std::deque<BalancedNetwork> networks_;
  std::vector<std::unique_ptr<client::Client>> clients_;
  std::deque<client::Watch> watches_;
  std::deque<RedisConnection> redis_;
  std::vector<std::unique_ptr<http::Connection>> http_;
};

void silence_the_leader(Stage& s) {
  for (uint64_t group = 0; group <= kSilentGroups; ++group)
    s.lead_among_replicas(kSilentNode, group);
  if (!s.going()) return;
  SilenceProbes probes(s, s.nodes() - 1);
  probes.check_relayed_status();
  s.run(Duration::millis(500 + static_cast<int64_t>(s.random().below(2500))));
  if (s.random().below(2) == 0) probes.begin_transaction();
  s.random().below(2) == 0 ? s.pause(kSilentNode) : s.isolate(kSilentNode, /*from_clients=*/true);
  const TrueTime silenced = s.now();
  s.run(Duration::millis(static_cast<int64_t>(s.random().below(100))));
  probes.send();
  s.must("other nodes lead", [&] {
    return s.leader_but(kSilentNode, kMeta) && s.leader_but(kSilentNode, 1) &&
           s.leader_but(kSilentNode, 2);
  });
  s.measured(fmt::format("the last election ends after {} ms", (s.now() - silenced).millis()));
  probes.check(silenced, s.now());
  s.resume(kSilentNode);
}

void silence_a_remote_leader(Stage& s) {
  s.settle(kMeta);
  for (uint64_t group = 1; group <= kSilentGroups; ++group) s.place(group, {0, 1, 2});
  silence_the_leader(s);
  s.prove("the clients' node has had no replica", !s.votes(s.member(s.nodes() - 1)));
}

#define KAHUNA_SILENCE                                                                     \
  "groups=2,all-ports=on,rate=0,sessions-spare=0,disk.kind=fast,engine=memory,"            \
  "disk.tail_per_million=0,timeouts-vary=off,slow-disk-after-ms=0,value-bytes-max=100000," \
  "net.ns_per_kib=800,net.window_bytes=4194304,append-bytes-max=262144,retention=100s,"    \
  "inflight-bytes-max=4194304,loop-frame-bytes=33554432,journal-pending-bytes=67108864,"   \
  "log-bytes-max=1073741824,save-entries=4096,event-bytes=1000000,http-idle-ms=60000,"     \
  "operation-records-max=65536"

constexpr std::array kSilenceScenarios{
    Scenario{"failover-silent",
             "a leader falls silent: every protocol serves 0.3 s after the election",
             KAHUNA_SILENCE, "", silence_the_leader},
    Scenario{"failover-silent-remote",
             "a leader falls silent, and the clients' node has no replica",
             KAHUNA_SILENCE ",nodes=5,repartitions=on,replicas=3", "", silence_a_remote_leader},
};
#undef KAHUNA_SILENCE

}  // namespace

std::span<const Scenario> silence_scenarios() {
  return kSilenceScenarios;
}

}  // namespace kahuna::sim
