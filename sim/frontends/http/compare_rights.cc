// The models of a user's rights, and of an account of the keyspace `default`. No request changes
// that keyspace, since the workload `etcd` must explain each of its revisions.
#include <algorithm>

#include "kahuna/access/secrets.h"
#include "kahuna/client/users.h"
#include "kahuna/keyspace/prefixes.h"
#include "kahuna/text/encoding.h"
#include "runtime/probe.h"
#include "sim/frontends/http/comparison.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

using access::Right;
using enum access::AdminCommand::What;

// {0} and {1} stand for two names, and {2} for a lease with a key below the first.
struct GuardedRequest {
  std::string_view path, body;
  Right first = Right::kRead, second = Right::kNone;
};
constexpr auto kGuardedRequests = std::to_array<GuardedRequest>({
    {"/v1/keys/{0}k", ""},
    {"/v1/keys?prefix={0}", ""},
    {"/v1/kv/try-set", R"("key":"{0}k","value":"","durability":1)", Right::kWrite},
    {"/v1/kv/try-extend", R"("key":"{0}k","expiresMs":9000,"durability":1)", Right::kWrite},
    {"/v1/kv/try-get-many", R"("items":[{{"key":"{0}k"}},{{"key":"{1}k"}}])", Right::kRead,
     Right::kRead},
    {"/v1/kv/try-delete-many", R"("items":[{{"key":"{0}k"}},{{"key":"{1}k"}}])", Right::kWrite,
     Right::kWrite},
    {"/v1/kv/get-by-bucket", R"("prefixKey":"{0}","durability":1)"},
    {"/v1/locks/try-lock", R"("resource":"{0}k","owner":"YQ==","expiresMs":100)", Right::kWrite},
    {"/v1/sequences/delete", R"("name":"{0}k","durability":1)", Right::kAdmin},
    {"/kahuna.v1.Keys/List", R"("prefix":"{0}")"},
    {"/kahuna.v1.Keys/Poll", R"("key":"{0}","prefix":true)"},
    {"/kahuna.v1.Keys/Put", R"("key":"{0}k")", Right::kWrite},
    {"/kahuna.v1.Leases/Get", R"("lease":"{2}")"},
    {"/kahuna.v1.Leases/Renew", R"("lease":"{2}")", Right::kWrite},
    {"/kahuna.v1.Locks/Acquire", R"("name":"{0}k","ttlMs":100,"waitMs":300)", Right::kWrite},
    {"/kahuna.v1.Sequences/Delete", R"("name":"{0}k")", Right::kAdmin},
    {"/kahuna.v1.Scripts/Run", R"("script":"get '{0}k'\nset '{1}k' 1")", Right::kRead,
     Right::kWrite},
    {"/kahuna.v1.Transactions/Read", R"("keys":["{0}k"],"range":{{"bucket":"{1}k"}})", Right::kRead,
     Right::kRead},
    {"/kahuna.v1.Transactions/Run", R"("then":[{{"get":"{0}k"}},{{"delete":"{1}k"}}])",
     Right::kRead, Right::kWrite},
    {"/v3/kv/range", R"("key":"{0}")"},
    {"/v3/kv/deleterange", R"("key":"{0}")", Right::kWrite},
    {"/v3/kv/txn",
     R"("success":[{{"request_range":{{"key":"{0}"}}}}],"failure":[{{"request_put":{{"key":"{1}"}}}}])",
     Right::kRead, Right::kWrite},
});
constexpr std::array kGrantedPrefixes{"/", "/a/", "/b/", "-c/"};

Exchange json_request(std::string path, const std::string& members) {
  if (members.empty()) return {.method = "GET", .path = std::move(path)};
  return {.path = std::move(path),
          .headers = {{"content-type", "application/json"}},
          .output = "{" + members + "}"};
}

// Root gives a user rights, and later takes some away.
class UserRights {
 public:
  explicit UserRights(Comparison& test) : test_(test), name_(test.name) {
    constexpr uint64_t kRootEntities = uint64_t{1} << 49;  // apart from those of other clients
    Issuer& issuer = test.arrival.caller.issuer();
    client::Options options = issuer.client_options();
    options.entity = kRootEntities + test.arrival.fresh_value();
    options.timeout = Duration::seconds(10);
    root_ = client::Client::create(issuer.host(), std::move(options));
  }

  void run() {
    // A node trusts its copy of the users for 10 seconds, and its clock may be a fifth too slow.
    constexpr Duration kStaleMax = Duration::seconds(13);
    create();
    const Time restricted = test_.state().now() + Duration::seconds(3);
    for (int step = 0; step < 30 && test_.state().now() < restricted; ++step) probe();
    earlier_ = grants_;
    restrict();
    const Time until = test_.state().now() + kStaleMax;
    while (test_.going() && test_.state().now() < until) {
      test_.arrival.s.sleep_until(test_.arrival.caller.now() + Duration::seconds(1));
      probe();
    }
    earlier_.reset();
    is_settled_ = true;
    if (test_.going()) SOMETIMES(sim_http_rights_are_settled);
    for (int step = 0; step < 20; ++step) probe();
  }

 private:
  // The credentials come last, so a node that knows them knows all grants.
  void create() {
    lease_ = test_.v1("Leases/Grant", {{"ttl_ms", 90'000}})["lease"].text;
    test_.v1("Keys/Put", {{"key", name_ + "/a/leased"}, {"lease", lease_}});
    change({kAddRole, name_});
    for (const std::string& scope : {std::string(), keyspace::grant_scope("default")})
      for (int left = 2; left > 0; --left) {
        const std::string prefix = scope + draw_name();
        grants_[prefix] = static_cast<Right>(test_.arrival.draw(1, 3));
        change({kGrantRight, name_, prefix, "", grants_[prefix]});
      }
    change({kAddUser, name_});
    change({kGrantRole, name_, name_});
    change({kAddToken, name_, "first", access::digest_of_token(token_)});
    change({kSetPassword, name_, "", access::hash_password("old", Authority::kPasswordCost)});
    const auto users = await<Result<access::Users>>(
        test_.arrival.s, [&](auto done) { client::list_users(*root_, std::move(done)); });
    test_.expect(!users || (users->roles.contains(name_) && users->roles.at(name_) == grants_),
                 "the list of roles has all grants");
    test_.reconnect(test_.state().authority->context());
  }

  void restrict() {
    const int64_t dice = test_.arrival.draw(0, 5);
    if (dice < 2) {
      const auto grant = dice == 0 ? grants_.begin() : std::prev(grants_.end());
      return change({kRevokeRight, name_, grants_.extract(grant).key()});
    }
    grants_.clear();
    if (dice < 4) return change({dice == 2 ? kRevokeRole : kDeleteRole, name_, name_});
    has_credentials_ = false;
    if (dice == 4) return change({kDeleteUser, name_});
    change({kDeleteToken, name_, "first"});
    change({kSetPassword, name_, "", access::hash_password("new", Authority::kPasswordCost)});
  }

  void change(const access::AdminCommand& command) {
    if (!test_.going()) return;
    const auto changed = await<Result<>>(test_.arrival.s, [&](auto done) {
      client::change_users(*root_, command, std::move(done));
    });
    if (changed) return;
    test_.expect(changed.error().code != ErrorCode::kInvalid,
                 describe(command) + " is accepted: " + changed.error().text);
    test_.abandon();
  }

  void probe() {
    const GuardedRequest& guarded =
        kGuardedRequests.at(test_.arrival.random.below(kGuardedRequests.size()));
    const bool is_etcd = guarded.path.starts_with("/v3/");
    if (is_etcd && !test_.state().workload.etcd) return;
    const std::string first = guarded.body.contains("{2}") ? name_ + "/a/" : draw_name();
    const std::string second = draw_name();
    const auto fill = [&](std::string_view text) {
      return fmt::format(fmt::runtime(text), is_etcd ? text::to_base64(first) : first,
                         is_etcd ? text::to_base64(second) : second, lease_);
    };
    if (test_.chance(4)) test_.move();
    Exchange request = json_request(fill(guarded.path), fill(guarded.body));
    request.headers.emplace_back("authorization", draw_authorization(is_etcd));
    const Exchange response = test_.fetch(request, is_etcd ? kEtcdPort : kHttpPort);
    const int status = response.status;
    // The older API refuses with the status 200 and the type MustRetry.
    if (status == 0 || status == 503 || response.body.contains(R"("type":101)") ||
        (guarded.path.starts_with("/v1/sequences") && response.body.contains(R"("type":5)")))
      return test_.move();
    if (test_.state().world->clocks_have_leapt()) test_.abandon();
    if (status == 401) return test_.expect(!is_settled_ || !has_credentials_, "the user is known");
    if (status != 200 && status != 404 && status != 403) return;
    const std::string scope = is_etcd ? keyspace::grant_scope("default") : "";
    const auto explains = [&](const access::Grants& grants) {
      return (status != 403) == (has(grants, guarded.first, scope + first) &&
                                 has(grants, guarded.second, scope + second));
    };
    test_.expect(explains(grants_) || (earlier_ && explains(*earlier_)),
                 fmt::format("the grants explain {} for {} and {}", status, first, second));
    if (status == 403) SOMETIMES(sim_http_user_is_denied);
  }

  std::string draw_authorization(bool is_etcd) {
    if (test_.chance(2)) return "Bearer " + token_;
    if (!is_etcd) return "Basic " + text::to_base64(name_ + ":old");
    if (sealed_.empty()) {
      const std::string members = fmt::format(R"("name":"{}","password":"old")", name_);
      const std::string body =
          test_.fetch(json_request("/v3/auth/authenticate", members), kEtcdPort).body;
      sealed_ = member(parse_json(body.substr(0, body.find('\n'))).value_or(Json()), "token").text;
    }
    return sealed_.empty() ? token_ : sealed_;
  }

  static bool has(const access::Grants& grants, Right right, const std::string& name) {
    return right == Right::kNone || std::ranges::any_of(grants, [&](const auto& grant) {
             return name.starts_with(grant.first) && grant.second >= right;
           });
  }
  std::string draw_name() { return name_ + kGrantedPrefixes.at(test_.arrival.draw(0, 3)); }

  Comparison& test_;
  const std::string name_, token_ = access::make_token();
  std::unique_ptr<client::Client> root_;
  std::string lease_, sealed_;  // sealed: the token of etcd's Authenticate
  access::Grants grants_;
  std::optional<access::Grants> earlier_;  // while some node may still have them
  bool has_credentials_ = true, is_settled_ = false;
};

// A random range of four keys: its members in JSON, and one bit for each key.
std::pair<std::string, unsigned> draw_range(Comparison& test) {
  const int64_t from = test.arrival.draw(0, 3), to = test.arrival.draw(from + 1, 4);
  const auto key = [&](int64_t i) { return text::to_base64(test.name + std::to_string(i)); };
  return {fmt::format(R"("key":"{}","range_end":"{}")", key(from), key(to)),
          (1U << to) - (1U << from)};
}

}  // namespace

void compare_rights(Comparison& test) {
  test.timeout = Duration::seconds(80);
  UserRights(test).run();
  if (test.going()) SOMETIMES(sim_http_rights_match);
}

// The accounts have certificates, because a node hashes a new password at its full cost.
void compare_accounts(Comparison& test) {
  const auto manage = [&](const char* path, const std::string& members) {
    const Exchange response =
        test.fetch(json_request(fmt::format("/v3/auth/{}", path), members), kEtcdPort);
    test.expect(!response.body.contains("name not found"), "no change of the accounts is lost");
    if (response.status != 200 && !response.body.contains("already exists")) test.abandon();
  };
  const std::string name = fmt::format(R"("name":"{}")", test.name);
  manage("role/add", name);
  std::map<std::string, std::pair<unsigned, int64_t>> permissions;  // keys and type, by range
  for (int left = 4; left > 0; --left) {
    const auto [range, keys] = draw_range(test);
    const int64_t type = test.arrival.draw(0, 2);
    if (permissions.try_emplace(range, keys, type).second)
      manage("role/grant", fmt::format(R"({},"perm":{{"permType":{},{}}})", name, type, range));
    else if (permissions.erase(range) > 0)
      manage("role/revoke", fmt::format(R"("role":"{}",{})", test.name, range));
  }
  for (const std::string& user : {std::string("root"), test.name}) {
    manage("user/add", fmt::format(R"("name":"{}","options":{{"no_password":true}})", user));
    manage("user/grant", fmt::format(R"("user":"{0}","role":"{0}")", user));
  }
  manage("enable", " ");
  test.reconnect(test.state().authority->context({.name = test.name}));
  // No time bounds the delay of a node's copy. A connection that was served once has the last one.
  std::optional<uint64_t> served_on;
  for (int step = 0; step < 12; ++step) {
    const auto [range, keys] = draw_range(test);
    const bool writes = test.chance(2);
    unsigned missing = keys;
    for (const auto& [its, permission] : permissions)
      if (permission.second != (writes ? 0 : 1)) missing &= ~permission.first;
    const int status =
        test.fetch(json_request(writes ? "/v3/kv/deleterange" : "/v3/kv/range", range), kEtcdPort)
            .status;
    test.expect(missing == 0 ? status != 403 || served_on != test.connects() : status != 200,
                "an account may use exactly the ranges that its permissions cover");
    if (status == 200) served_on = test.connects();
  }
  if (test.going() && served_on) SOMETIMES(sim_http_accounts_match);
}

}  // namespace kahuna::sim::http
