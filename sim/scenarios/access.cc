// Users and certificates. Root changes the rights of one user, and that user sends requests through all
// frontends. A model of the rights checks each reply. It shares no code with the nodes.
#include <fmt/format.h>

#include "kahuna/access/secrets.h"
#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/locks.h"
#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "kahuna/client/users.h"
#include "kahuna/node/auth/directory.h"
#include "kahuna/node/transport/wire.h"
#include "kahuna/node/transport/wire_requests.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/protocol_clients/grpc_client.h"
#include "kahuna/protocol_clients/http_client.h"
#include "kahuna/protocol_clients/redis_client.h"
#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"
#include "sim/workloads/authority.h"

namespace kahuna::sim {
namespace guarded {
namespace {

using access::Right;
using client::Client;
using Wanted = access::AdminCommand::What;

constexpr const char* kUser = "ada";
constexpr std::array kPrefixes{"own/", "own/a/", "own/b/", "owner/"};

// Clients of a scenario, on the checker's host. Each call runs the world until it has its answer.
class Visit {
 public:
  // `absent`: that node crashes before the first user is made.
  explicit Visit(Stage& s, std::optional<size_t> absent = {}) : s_(s) {
    s.settle(kMeta);
    if (absent) s.crash(*absent);
    root = connect(Door::kNative, 0, {"root", Authority::kRootPassword});
    change({Wanted::kAddRole, "staff"});
    change(
        {Wanted::kAddUser, kUser, "", access::hash_password("secret", Authority::kPasswordCost)});
    change({Wanted::kAddToken, kUser, "first", access::digest_of_token(token_)});
    change({Wanted::kGrantRole, kUser, "staff"});
  }
  ~Visit() {
    s_.as_client([this](Host&) { clients_.clear(); });
  }

  template <class Start>
  ErrorCode call(Start start) {
    const auto code = std::make_shared<std::optional<ErrorCode>>();
    s_.as_client([&](Host& host) {
      start(host,
            [code](const auto& result) { *code = result ? ErrorCode::kOk : result.error().code; });
    });
    s_.happens([&] { return code->has_value(); }, Duration::seconds(60));
    return code->value_or(ErrorCode::kUnknown);
  }
  void change(const access::AdminCommand& command) {
    const ErrorCode code =
        call([&](Host&, auto done) { client::change_users(*root, command, done); });
    s_.must(fmt::format("{} succeeds; it is {}", describe(command), name_of(code)),
            code == ErrorCode::kOk);
  }

  // With a password, a token or a certificate.
  Client* connect_user(Door frontend, size_t node) {
    const uint64_t means = s_.random().below(3);
    if (means == 0) return connect(frontend, node, {kUser, "secret"});
    return means == 1 ? connect(frontend, node, {"", token_})
                      : connect(frontend, node, {}, {kUser});
  }

  Client* connect(Door frontend, size_t node, access::Credentials credentials,
                  const Certified& subject = {}) {
    constexpr uint64_t kFirstEntity = uint64_t{1} << 40;  // apart from the workload's clients
    client::Options options{.endpoints = {s_.address(node)},
                            .timeout = Duration::seconds(30),
                            .entity = kFirstEntity + clients_.size(),
                            .tls = s_.authority().context(subject),
                            .credentials = std::move(credentials)};
    if (frontend != Door::kNative)
      options.endpoints[0].port = frontend == Door::kRedis ? kRedisPort : kHttpPort;
    s_.as_client([&](Host& host) {
      if (frontend == Door::kNative) clients_.push_back(Client::create(host, options));
      if (frontend == Door::kHttp) clients_.push_back(client::make_http_client(host, options));
      if (frontend == Door::kGrpc) clients_.push_back(client::make_grpc_client(host, options));
      if (frontend == Door::kRedis) clients_.push_back(client::make_redis_client(host, options));
    });
    return clients_.back().get();
  }

  Client* root = nullptr;

 private:
  Stage& s_;
  const std::string token_ = access::make_token();
  std::vector<std::unique_ptr<Client>> clients_;
};

// The workload of the user, and its checker.
class Trial {
 public:
  Trial(Stage& s, std::initializer_list<Door> frontends) : s_(s), visit_(s) {
    for (size_t node = 0; node < s.nodes(); ++node)
      for (const Door frontend : frontends) clients_.push_back(visit_.connect_user(frontend, node));
  }

  void run(bool of_all_kinds) {
    for (int round = 0; round < 24 && s_.going(); ++round) {
      change_a_right();
      for (int i = 0; i < 8; ++i) {
        Client& client = *clients_[s_.random().below(clients_.size())];
        of_all_kinds&& i % 4 != 0 ? try_several_keys(client) : try_one_key(client);
      }
    }
    s_.prove("some requests were allowed, and some refused", allowed_ >= 5 && refused_ >= 5);
    s_.must("each refusal is in an audit log", s_.authority().audited["denied"] >= refused_);
  }

 private:
  std::string draw_prefix() { return kPrefixes[s_.random().below(kPrefixes.size())]; }
  std::string draw_key() { return draw_prefix() + std::to_string(++keys_); }

  void change_a_right() {
    const std::string prefix = draw_prefix();
    if (s_.random().chance(1, 2) && model_.erase(prefix) > 0)
      return visit_.change({Wanted::kRevokeRight, "staff", prefix});
    model_[prefix] = s_.random().chance(1, 2) ? Right::kRead : Right::kWrite;
    visit_.change({Wanted::kGrantRight, "staff", prefix, "", model_[prefix]});
  }
  bool has(Right right, std::string name) const {
    for (; !name.empty(); name.pop_back())
      if (model_.contains(name) && model_.at(name) >= right) return true;
    return false;
  }

  // `written`: a new key, which a refused request must not leave behind.
  template <class Start>
  void check_access(const std::string& what, bool is_allowed, const std::string& written,
                    Start start) {
    const ErrorCode code = visit_.call(start);
    allowed_ += code == ErrorCode::kOk;
    refused_ += code == ErrorCode::kDenied;
    if (may_retry(code) == Retry::kNever)
      s_.must(
          fmt::format("{} is {}; it is {}", what, is_allowed ? "allowed" : "denied", name_of(code)),
          code == (is_allowed ? ErrorCode::kOk : ErrorCode::kDenied));
    if (is_allowed || written.empty()) return;
    const auto exists = std::make_shared<bool>(false);
    visit_.call([&](Host&, auto done) {
      visit_.root->exists(written, {}, [exists, done](Result<client::ExistsReply> reply) {
        *exists = reply && reply->exists;
        done(reply);
      });
    });
    s_.must(what + " has written nothing", !*exists);
  }

  void try_one_key(Client& client) {
    const std::string key = draw_key();
    check_access("a read of " + key, has(Right::kRead, key), "",
                 [&](Host&, auto done) { client.get(key, {}, done); });
    check_access("a write of " + key, has(Right::kWrite, key), key,
                 [&](Host&, auto done) { client.set(key, "v", {}, done); });
  }

  void try_several_keys(Client& client) {
    const std::string key = draw_key(), other = draw_key(), prefix = draw_prefix();
    const bool writes = has(Right::kWrite, key);
    const std::string bucket = prefix.substr(0, prefix.size() - 1);
    const auto scans_and_writes = [=](client::Transaction& txn, Callback<void(Result<>)> end) {
      txn.put(key, "v");
      txn.put(other, "v");
      txn.scan(bucket, {}, [end = std::move(end)](auto found) mutable {
        found ? end({}) : end(fail(found.error()));
      });
    };
    switch (s_.random().below(6)) {
      case 0:
        return check_access("a scan of " + prefix, has(Right::kRead, prefix), "",
                            [&](Host&, auto done) { client.scan(bucket, "", 1, {}, done); });
      case 1:
        return check_access(
            fmt::format("a transaction from {} to {} and {}", prefix, key, other),
            writes && has(Right::kWrite, other) && has(Right::kRead, prefix), key,
            [&](Host& host, auto done) { client::run(host, client, {}, scans_and_writes, done); });
      case 2:
        return check_access(fmt::format("a script from {} to {}", other, key),
                            writes && has(Right::kRead, other), key, [&](Host& host, auto done) {
                              client::run_script(host, client,
                                                 {.text = "get @from\nset @to 1",
                                                  .parameters = {{"@from", other}, {"@to", key}}},
                                                 done);
                            });
      case 3: return try_in_a_transaction(client, key);
      case 4: return try_a_kind_of_nodes(client, key);
      default: return try_lease(client, key);
    }
  }

  void try_in_a_transaction(Client& client, const std::string& key) {
    const auto locks = [=](client::Transaction& txn, Callback<void(Result<>)> end) {
      txn.lock(key, client::LockMode::kExclusive, std::move(end));
    };
    const auto reads = [=](client::Transaction& txn, Callback<void(Result<>)> end) {
      txn.get(key, [end = std::move(end)](auto found) mutable {
        found ? end({}) : end(fail(found.error()));
      });
    };
    check_access("a transaction that locks " + key, has(Right::kWrite, key), "",
                 [&](Host& host, auto done) { client::run(host, client, {}, locks, done); });
    check_access("a transaction in the partition of " + key, has(Right::kRead, key), "",
                 [&](Host& host, auto done) {
                   client::run(host, client, {.one_partition = true}, reads, done);
                 });
  }

  void try_a_kind_of_nodes(Client& client, const std::string& key) {
    constexpr partition::CommandKind kUnknownKind{127};
    for (const auto kind : {node::kFrontendRequest, node::kUsersRecordRequest, partition::kListPart,
                            partition::kLeaseDrop, partition::kPrepare, kUnknownKind})
      check_access(
          fmt::format("a request of kind {}", int(kind)), false, "",
          [&](Host&, auto done) { client.ask({.kind = uint8_t(kind), .key = key}, done); });
  }

  void try_lease(Client& client, const std::string& key) {
    const uint64_t lease = s_.random().next() | 1;
    Client& root = *visit_.root;
    visit_.call([&](Host&, auto done) {
      client::grant_lease(root, lease, Duration::seconds(3600), {}, done);
    });
    if (visit_.call([&](Host&, auto done) {
          client::put_under_lease(root, key, "v", lease, {}, done);
        }) != ErrorCode::kOk)
      return;
    check_access("the end of the lease of " + key, has(Right::kWrite, key), "",
                 [&](Host&, auto done) { client::revoke_lease(client, lease, {}, done); });
  }

  Stage& s_;
  Visit visit_;
  std::vector<Client*> clients_;
  std::map<std::string, Right> model_;
  uint64_t keys_ = 0, allowed_ = 0, refused_ = 0;
};

// A node begins a scrub without its peers, so the answer shows which rights it goes by.
void right_is_revoked_behind_a_node(Stage& s) {
  Visit visit(s);
  visit.change({Wanted::kGrantRight, "staff", "", "", Right::kAdmin});
  const size_t node = s.random().below(s.nodes());
  const auto scrub = [&] {
    Client* client = visit.connect_user(Door::kNative, node);
    return visit.call([&](Host&, auto done) { client->scrub(s.address(node), "another", done); });
  };
  s.must("an admin may scrub", scrub() == ErrorCode::kOk);
  s.isolate(node);
  visit.change({Wanted::kRevokeRight, "staff", ""});
  if (s.random().chance(1, 2)) {
    s.run(node::Directory::kTrust * 5 / 4);
  } else {
    s.restart(node);
    s.until("it runs again", [&] { return s.hosts(node); });
  }
  s.must("the node that is cut off lets no user in", scrub() == ErrorCode::kUnavailable);
  s.heal();
  s.settle(kMeta);
  ErrorCode code = ErrorCode::kUnavailable;
  for (int tries = 0; tries < 30 && code == ErrorCode::kUnavailable; ++tries) {
    s.run(Duration::seconds(1));
    code = scrub();
  }
  s.must("it has learned of the change", code == ErrorCode::kDenied);
}

// The node is down while the cluster gets its users, and comes back without root's password.
void node_has_missed_the_users(Stage& s) {
  s.stop_clients();  // they sign in as root
  constexpr size_t kNode = 2;
  Visit visit(s, kNode);
  s.authority().without_password_file = "n3";
  s.isolate(kNode);
  s.start(kNode);
  s.until("it runs again", [&] { return s.hosts(kNode); });
  const auto scrub = [&] {
    Client* client = visit.connect(Door::kNative, kNode, {});
    return visit.call([&](Host&, auto done) { client->scrub(s.address(kNode), "another", done); });
  };
  s.must("a node that cannot check credentials admits no anonymous client",
         scrub() == ErrorCode::kUnavailable);
  s.heal();
  for (const Door frontend : {Door::kHttp, Door::kGrpc, Door::kNative}) {
    Client* client = visit.connect(frontend, kNode, {});
    s.must("a stranger writes nothing", visit.call([&](Host&, auto done) {
      client->set("stranger", "v", {}, done);
    }) != ErrorCode::kOk);
  }
  ErrorCode code = scrub();
  for (int tries = 0; tries < 30 && code == ErrorCode::kUnavailable; ++tries) {
    s.run(Duration::seconds(1));
    code = scrub();
  }
  s.must("it has learned of the users", code == ErrorCode::kUnauthenticated);
  s.authority().without_password_file.clear();
  s.restart(kNode);
}

// The user waits for a lock, an element, a message and the end of a script's sleep.
void right_is_lost_during_waits(Stage& s) {
  using Replies = RedisConnection::Replies;
  s.settle();
  Visit visit(s);
  const auto any_node = [&s] { return s.random().below(s.nodes()); };
  const auto as_user = s.authority().context({kUser});
  RedisConnection popper(s, any_node(), as_user), subscriber(s, any_node(), as_user);
  RedisConnection root(s, any_node(), s.authority().context({"root"}));
  const Replies loaded = popper.call({"SCRIPT LOAD return"});
  s.must("a user without rights stores no script", !loaded.empty() && loaded[0].starts_with('-'));
  for (const char* prefix : {"own/", "other/"})
    visit.change({Wanted::kGrantRight, "staff", prefix, "", Right::kWrite});
  const Duration hour = Duration::seconds(3600);
  s.prove("root holds the lock", visit.call([&](Host&, auto done) {
    client::acquire_lock(*visit.root, "own/lock", {.owner = "root", .ttl = hour}, done);
  }) == ErrorCode::kOk);
  s.prove("the user subscribes",
          subscriber.call({"SUBSCRIBE own/news"}) == Replies{"subscribe own/news 1"});

  const auto refusals = std::make_shared<int>(0);
  const auto count = [refusals](const auto& result) { *refusals += result ? 0 : 1; };
  Client& user = *visit.connect_user(Door::kNative, any_node());
  s.as_client([&](Host& host) {
    client::acquire_lock(user, "own/lock", {.owner = kUser, .ttl = hour, .wait = hour}, count);
    client::run_script(host, user,
                       {.text = "begin (timeout=20000)\nsleep 5000\nset `own/late` 1\ncommit\nend"},
                       count);
    popper.send({"BLPOP own/jobs 0"}, [refusals](const Replies& replies) {
      *refusals += !replies.empty() && replies[0].starts_with("-NO") ? 1 : 0;
    });
  });
  s.run(Duration::seconds(1));
  s.prove("all wait", *refusals == 0 && subscriber.is_connected());
  s.random().chance(1, 2) ? visit.change({Wanted::kDeleteUser, kUser})
                          : visit.change({Wanted::kRevokeRight, "staff", "own/"});
  s.must(
      "all waits end with a refusal", [&] { return *refusals == 3 && !subscriber.is_connected(); },
      Duration::seconds(10));
  s.must("the user has taken and written nothing",
         root.call({"RPUSH own/jobs a", "EXISTS own/late", "LLEN own/jobs"}) ==
             Replies{"1", "0", "1"});
}

// Sends a handshake to a node and keeps its reply.
struct Handshake final : codec::FrameConnection::Owner {
  void on_frame(codec::FrameConnection&, codec::FrameKind kind, ByteView payload) override {
    if (kind != codec::FrameKind::kHello) return;
    if (const auto hello = node::decode_hello(payload)) answer = hello->refused_code;
  }
  void on_disconnect(codec::FrameConnection&, Error) override { is_closed = true; }
  std::unique_ptr<codec::FrameConnection> connection;
  std::optional<ErrorCode> answer;
  bool is_closed = false;
};

std::shared_ptr<Handshake> handshake_with_first_node(Stage& s, const Certified& subject,
                                                     const node::Hello& hello) {
  const auto handshake = std::make_shared<Handshake>();
  s.as_client([&](Host& host) {
    auto send_hello = [&host, handshake, hello, context = s.authority().context(subject)](
                          Result<std::unique_ptr<Stream>> stream) {
      if (!stream) return;
      handshake->connection = std::make_unique<codec::FrameConnection>(
          *host.scheduler, tls::as_client(host, std::move(*stream), *context, std::nullopt),
          *handshake, codec::FrameConnection::Options());
      (void)handshake->connection->send(codec::FrameKind::kHello,
                                        as_bytes(node::encode_hello(hello)));
    };
    host.network->connect(s.address(0), Duration::seconds(5), std::move(send_hello));
  });
  s.until("the node answers", [&] { return handshake->answer.has_value(); });
  return handshake;
}

void must_be_refused(Stage& s, const Certified& subject, const node::Hello& hello) {
  const uint64_t lines = s.authority().audited["forged-node"];
  const auto handshake = handshake_with_first_node(s, subject, hello);
  s.must(
      fmt::format("the certificate of '{}' does not pass for node n2", subject.name),
      handshake->answer == ErrorCode::kDenied && s.authority().audited["forged-node"] == lines + 1);
  s.as_client([&](Host&) { handshake->connection.reset(); });
}

void client_claims_to_forward(Stage& s) {
  const auto handshake = handshake_with_first_node(s, {}, {});
  if (!s.going()) return;
  s.as_client([&](Host&) {
    flatbuffers::FlatBufferBuilder builder;
    const node::Request request{.command = {.kind = node::kStatusRequest}, .forwarded = true};
    (void)handshake->connection->send(codec::FrameKind::kRequest,
                                      node::encode(request, 1, {}, {}, builder));
  });
  s.must(
      "the client loses its connection", [&] { return handshake->is_closed; },
      Duration::seconds(5));
}

void node_joins_under_another_name(Stage& s) {
  Visit visit(s);
  Client* node = visit.connect(Door::kNative, 0, {}, {"n8", true});
  const ErrorCode code =
      visit.call([&](Host&, auto done) { node->members("join 9 n9 n9:2073 learner", {}, done); });
  s.must("the certificate of n8 does not let n9 in", code == ErrorCode::kUnauthenticated);
}

void names_are_forged(Stage& s) {
  s.settle();
  for (const wire::Role role : {wire::Role::Node, wire::Role::Forwarder}) {
    node::Hello hello{.role = role, .node = s.member(1), .boots = {{1, 1}}, .name = "n2"};
    for (const Certified& subject :
         {Certified(), Certified{"n2"}, Certified{"root"}, Certified{"n3", true}})
      must_be_refused(s, subject, hello);
    hello.name = "n3";  // with the id of n2
    must_be_refused(s, {"n3", true}, hello);
  }
  client_claims_to_forward(s);
  node_joins_under_another_name(s);
  s.replace(2, /*lost=*/false);
  s.writes_go_on("a node with its own certificate has joined");
}

constexpr Scenario kScenarios[] = {
    {"auth-native", "rights change while a user sends scans, transactions, scripts and ends leases",
     "secure=on,groups=3,rate=20,sessions-spare=0,operation-records-max=65536", "",
     [](Stage& s) { Trial(s, {Door::kNative}).run(true); }},
    {"auth-http", "rights change while a user is connected by REST and gRPC",
     "secure=on,protocol=http,rate=20,sessions-spare=0,operation-records-max=65536,http-idle-ms="
     "180000",
     "", [](Stage& s) { Trial(s, {Door::kHttp, Door::kGrpc}).run(false); }},
    {"auth-redis", "rights change while a user is connected as a Redis client",
     "secure=on,protocol=redis,rate=20,sessions-spare=0,operation-records-max=65536", "",
     [](Stage& s) { Trial(s, {Door::kRedis}).run(false); }},
    {"auth-cut-off", "a right is revoked while a node is cut off",
     "secure=on,rate=20,sessions-spare=0,operation-records-max=65536", "",
     right_is_revoked_behind_a_node},
    {"auth-impostor", "clients and nodes connect under the name of another node",
     "secure=on,rate=20,sessions-spare=0,operation-records-max=65536", "", names_are_forged},
    {"auth-late-start", "a node without root's password starts, and has missed the first users",
     "secure=on,protocol=http,rate=20,sessions-spare=0,operation-records-max=65536", "",
     node_has_missed_the_users},
    {"auth-waiters", "a user is deleted or loses a right while its requests wait",
     "secure=on,protocol=redis,rate=20,sessions-spare=0,operation-records-max=65536,disk.kind=fast",
     "", right_is_lost_during_waits},
};

}  // namespace
}  // namespace guarded

std::span<const Scenario> access_scenarios() {
  return guarded::kScenarios;
}

}  // namespace kahuna::sim
