#include "kahuna/cli/import/etcd_accounts.h"

#include <fmt/format.h>

#include "kahuna/access/secrets.h"
#include "kahuna/accounts/hashes.h"
#include "kahuna/cli/data/redis_entries.h"
#include "runtime/level_refusal.h"

namespace kahuna::cli {
namespace {

constexpr const char* kLoadingAccount = ".import";
constexpr const char* kWithoutUsers = "; --without-users imports only the keys";

}  // namespace

AccountsImport::AccountsImport(World& world, ConnectOptions connect, std::string keyspace,
                               accounts::Accounts accounts)
    : world_(world),
      connect_(std::move(connect)),
      keyspace_(std::move(keyspace)),
      entry_(std::string(keyspace::kAccountsEntry) + keyspace_),
      accounts_(std::move(accounts)) {}

Result<> AccountsImport::check() {
  if (is_empty()) return {};
  const auto refused = [](const std::string& cause) {
    return fail(ErrorCode::kInvalid, cause + kWithoutUsers);
  };
  for (const auto& [name, user] : accounts_.users)
    if (const std::string& hash = user.password_hash;
        !hash.empty() && !accounts::is_bcrypt_hash(hash) && !access::is_password_hash(hash))
      return refused(
          fmt::format("the password of user {} has no hash of bcrypt with a cost up to {}; set it "
                      "again in etcd",
                      access::shown(name), accounts::kBcryptCostMax));
  if (encode(accounts_).size() > accounts::kAccountsBytesMax)
    return refused("the snapshot's users and roles have more than 512 KiB");
  ASSIGN_OR_RETURN(const SemanticLevel level,
                   cluster_level(world_, *make_client(world_, connect_)));
  if (level < kBcryptLevel)
    return refused(level_refusal("the snapshot's users need this version on all members").text);
  ASSIGN_OR_RETURN(const auto stored,
                   KeyspaceClient(world_, connect_)
                       .ask(keyspace::kDirectoryName, {.step = {.keys = {entry_}}},
                            keyspace::Refusal::kNoKeyspace));
  for (const keyspace::Pair& pair : stored.step.pairs)
    if (const accounts::Accounts own = accounts::decode_accounts(pair.value);
        !own.users.empty() || !own.roles.empty())
      return refused(fmt::format(
          "the keyspace '{0}' has users or roles of its own; name a new one, or run 'kahuna "
          "keyspace delete {0}' first",
          keyspace_));
  return {};
}

Result<ConnectOptions> AccountsImport::begin() {
  if (!accounts_.is_enabled) return connect_;
  const std::string password = access::make_token();
  accounts::Accounts extended = accounts_;
  extended.users[kLoadingAccount] = {accounts::hash_with_bcrypt(password),
                                     {std::string(accounts::kRootAccount)}};
  // The users of a cluster keep their rights, and its native port knows no accounts.
  Result<> stored = store(extended);
  if (!stored && (stored.error().code == ErrorCode::kUnauthenticated ||
                  stored.error().code == ErrorCode::kDenied)) {
    connect_.security.settings.user = kLoadingAccount;
    connect_.security.credentials = {kLoadingAccount, password};
    stored = store(extended);
  }
  if (!stored) return fail(stored.error());
  run_for(world_, accounts::kAccountsSpread);
  return connect_;
}

Result<> AccountsImport::finish() {
  return is_empty() ? Result<>() : store(accounts_);
}

Result<> AccountsImport::store(const accounts::Accounts& accounts) {
  KeyspaceClient client(world_, connect_);
  RETURN_IF_ERROR(client.create(keyspace::kDirectoryName, 0, keyspace::kDirectoryHistorySeconds));
  RETURN_IF_ERROR(client.ask(keyspace::kDirectoryName,
                             {.step = {keyspace::Step::What::kPut, {entry_}, encode(accounts)}}));
  return {};
}

}  // namespace kahuna::cli
