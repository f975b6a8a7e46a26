#include "sim/cluster/endings/protected_keyspaces.h"

#include <fmt/core.h>

#include "kahuna/access/secrets.h"
#include "kahuna/accounts/accounts.h"
#include "kahuna/accounts/hashes.h"
#include "kahuna/keyspace/directory.h"
#include "kahuna/keyspace/prefixes.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/partition/state/dump.h"
#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

// Sets of the two protected keyspaces.
constexpr unsigned kNeitherSpace = 0, kFirstSpace = 1, kSecondSpace = 2, kBothSpaces = 3;

struct GuardedClient {
  access::Credentials credentials;
  unsigned is_root_of = kNeitherSpace;
};
struct GuardedProbe {
  std::string name;
  client::Request request;
  unsigned concerns = kNeitherSpace;
  bool is_harmful = false;  // only clients that must be refused send it
};

// The first keyspace has etcd's hashes, and the second those of 0.5.0. Another keyspace may be
// given the accounts of one of them.
keyspace::Step accounts_entry(const std::string& name, bool is_enabled,
                              const char* given_to = nullptr) {
  constexpr int kLowestBcryptCost = 4;
  const auto hash = [&](std::string_view password) {
    return name == "first" ? accounts::hash_with_bcrypt(password, kLowestBcryptCost)
                           : access::hash_password(password, Authority::kPasswordCost);
  };
  accounts::Accounts all{.is_enabled = is_enabled};
  all.roles["readers"] = {{accounts::Permission::Type::kRead, keyspace::keys_under("")}};
  all.users["root"] = {hash(name), {"root"}};
  all.users["backup"] = {hash("shared"), {"root"}};
  all.users["reader"] = {hash("shared"), {"readers"}};
  all.users["certified"] = {"", {"root"}};
  return {keyspace::Step::What::kPut,
          {std::string(keyspace::kAccountsEntry) + (given_to ? given_to : name)},
          encode(all)};
}

std::vector<GuardedProbe> guarded_probes() {
  using enum keyspace::Request::What;
  using enum keyspace::Step::What;
  using keyspace::keys_under;
  using keyspace::Step;
  const auto in_directory = [](Step step) {
    return keyspace_request(keyspace::kDirectoryName, {.step = std::move(step)});
  };
  const Step range{.keys = keys_under("")}, put{kPut, {"k"}, "v"};
  const Step disable{kDelete, {"auth/second"}};
  const partition::DumpRequest dump{.bytes = 1};
  return {
      {"a range", keyspace_request("first", {.step = range}), kFirstSpace},
      {"a put", keyspace_request("second", {.step = put}), kSecondSpace},
      {"events", keyspace_request("first", {.what = kEvents, .revision = 1}), kFirstSpace},
      {"a poll", keyspace_request("second", {.what = kAwaitEvents, .revision = 1}), kSecondSpace},
      {"a list of leases", keyspace_request("first", {.what = kListLeases}), kFirstSpace},
      {"a deletion", keyspace_request("first", {.what = kDestroy}), kFirstSpace, true},
      {"a status", keyspace_request("first", {.what = kStatus})},
      {"a put with disabled accounts", keyspace_request("third", {.step = put})},
      {"a list of owners", in_directory({.keys = keys_under("user/")})},
      {"a new owner", in_directory({kPut, {"user/c"}, "third"})},
      {"a new owner of a protected keyspace", in_directory({kPut, {"user/a"}, "first"}),
       kFirstSpace},
      {"the theft of an owner", in_directory({kPut, {"user/b"}, "third"}), kSecondSpace, true},
      {"the protection of another keyspace", in_directory(accounts_entry("second", true, "third")),
       kSecondSpace, true},
      {"a read of accounts", in_directory({.keys = {"auth/first"}}), kFirstSpace},
      {"a read of all accounts", in_directory({.keys = keys_under("auth/")}), kBothSpaces},
      {"a read of the secret", in_directory({.keys = {"secret"}}), kBothSpaces},
      {"a comparison of accounts",
       in_directory({.what = kTxn, .compares = {{.keys = {"auth/second"}}}}), kSecondSpace},
      {"a nested deletion of accounts",
       in_directory({.what = kTxn, .otherwise = {{.what = kTxn, .then = {disable}}}}), kSecondSpace,
       true},
      {"the directory's events",
       keyspace_request(keyspace::kDirectoryName, {.what = kEvents, .revision = 1}), kBothSpaces},
      {"a backup",
       {.kind = static_cast<uint8_t>(partition::kDump),
        .key = partition::dump_key(dump),
        .body = partition::encode_dump_request(dump)},
       kBothSpaces},
      {"a schedule of backups",
       {.kind = static_cast<uint8_t>(wire::RequestKind::Setting),
        .writes = true,
        .key = std::string(node::kBackupScheduleSetting),
        .body = encode(node::BackupSchedule{.target = "/b", .every_seconds = 30, .kept = 1})},
       kBothSpaces,
       true}};
}

void protect_keyspaces(Suspend s, OperatorMachine& machine) {
  using enum keyspace::Step::What;
  const auto client = machine.connect(/*ephemeral=*/false, {"backup", "shared"});
  const auto call = [&](std::string_view name, const keyspace::Request& request) {
    machine.retried<keyspace::Reply>(s, [&] { return ask_keyspace(s, *client, name, request); });
  };
  for (const std::string_view name : {keyspace::kDirectoryName, {"first"}, {"second"}, {"third"}}) {
    call(name, {.what = keyspace::Request::What::kCreate});
    if (name != keyspace::kDirectoryName) call(name, {.step = {kPut, {"k"}, "v"}});
  }
  call(keyspace::kDirectoryName, {.step = {.what = kTxn,
                                           .then = {{kPut, {"user/b"}, "second"},
                                                    accounts_entry("first", true),
                                                    accounts_entry("second", true),
                                                    accounts_entry("third", false)}}});
}

}  // namespace

Result<> check_protected_keyspaces(Suspend s, OperatorMachine& machine,
                                   const std::function<void(RandomStream&)>& disturb) {
  const std::vector<GuardedClient> users{{},
                                         {{"root", "wrong"}},
                                         {{"reader", "shared"}},
                                         {{"certified", ""}},
                                         {{"", "kahuna_token"}},
                                         {{"root", "first"}, kFirstSpace},
                                         {{"root", "second"}, kSecondSpace},
                                         {{"backup", "shared"}, kBothSpaces}};
  protect_keyspaces(s, machine);
  RandomStream random = machine.host().random("protected-keyspaces");
  const std::vector<GuardedProbe> probes = guarded_probes();
  for (int round = 0; round < 3; ++round) {
    const GuardedClient& user = users[random.below(users.size())];
    const auto client = machine.connect(/*ephemeral=*/false, user.credentials);
    for (const GuardedProbe& probe : probes) {
      const bool may_pass = (probe.concerns & ~user.is_root_of) == 0;
      if (random.chance(1, 2) || (may_pass && probe.is_harmful)) continue;
      if (random.chance(1, 12)) disturb(random);
      const bool has_passed = machine.retried<bool>(s, [&]() -> Result<bool> {
        const Result<client::Reply> reply = ask_cluster(s, *client, probe.request);
        if (reply || reply.error().code == ErrorCode::kUnauthenticated ||
            reply.error().code == ErrorCode::kDenied)
          return reply.has_value();
        return fail(reply.error());
      });
      if (has_passed != may_pass)
        return broken_promise(fmt::format("the native port {} {} for '{}' with '{}'",
                                          has_passed ? "serves" : "refuses", probe.name,
                                          user.credentials.user, user.credentials.secret));
    }
  }
  SOMETIMES(sim_keyspaces_are_protected);
  return {};
}

}  // namespace kahuna::sim
