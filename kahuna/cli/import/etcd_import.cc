#include "kahuna/cli/import/etcd_import.h"

#include "kahuna/cli/data/entries.h"
#include "kahuna/cli/data/etcd_snapshot.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/import/etcd_accounts.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

// No lease may end while keys are loaded, since its deletions would take a revision.
constexpr int64_t kLoadingLeaseSeconds = 86'400;
constexpr size_t kLoadedKeysMax = 1024, kLoadedBytes = size_t{512} << 10;

// Also adds the leases that only keys name, so that these keys expire.
Result<> check_keys(EtcdSnapshot& snapshot) {
  if (snapshot.revision > keyspace::kFirstRevisionMax)
    return fail(ErrorCode::kInvalid, "the snapshot's revision is above 2^46");
  for (const auto& [key, change] : snapshot.keys) {
    const keyspace::Pair pair = pair_of(change);
    if (key.size() > keyspace::kKeyBytesMax ||
        key.size() + pair.value.size() > keyspace::kRequestBytesMax)
      return fail(
          ErrorCode::kInvalid,
          "the key " + console::listed(key.substr(0, 100)) +
              " has more than 8 KiB, or more than 1.5 MiB with its value; delete it in etcd first");
    if (pair.lease != 0) snapshot.leases.emplace(pair.lease, keyspace::kLeaseSecondsMin);
  }
  return {};
}

class SnapshotLoader {
 public:
  SnapshotLoader(World& world, const ConnectOptions& connect, const std::string& name,
                 const EtcdSnapshot& snapshot)
      : client_(world, connect), name_(name), snapshot_(snapshot) {}

  Result<> prepare() {
    RETURN_IF_ERROR(
        client_.create(name_, snapshot_.revision, KeyspaceClient::kUsualHistorySeconds));
    ASSIGN_OR_RETURN(const auto reply,
                     client_.ask(name_, {.what = keyspace::Request::What::kStatus}));
    if (reply.status.bytes == 0) return {};
    return fail(
        ErrorCode::kInvalid,
        fmt::format("the keyspace '{0}' has keys or history; name a new one with --keyspace, "
                    "or run 'kahuna keyspace delete {0}' first",
                    name_));
  }

  // Returns the keyspace's revision.
  Result<int64_t> load() {
    RETURN_IF_ERROR(send({}));
    RETURN_IF_ERROR(load_leases(/*are_final=*/false));
    keyspace::Request batch;
    size_t bytes = 0;
    for (const auto& [key, change] : snapshot_.keys) {
      if (batch.loaded.size() == kLoadedKeysMax || bytes + change.pair.size() > kLoadedBytes) {
        RETURN_IF_ERROR(send(std::exchange(batch, {})));
        bytes = 0;
      }
      batch.loaded.push_back({pair_of(change), change.order});
      bytes += change.pair.size();
    }
    RETURN_IF_ERROR(send(std::move(batch)));
    const int64_t revision = revision_;
    RETURN_IF_ERROR(load_leases(/*are_final=*/true));
    return revision;
  }

 private:
  Result<> send(keyspace::Request request) {
    request.what = keyspace::Request::What::kLoad;
    request.revision = snapshot_.revision;
    ASSIGN_OR_RETURN(const auto reply, client_.ask(name_, request, keyspace::Refusal::kInUse));
    revision_ = reply.status.revision;
    if (reply.refusal == keyspace::Refusal::kNone) return {};
    return fail(ErrorCode::kInvalid, "a client has written to the keyspace meanwhile");
  }

  // The shortest leases begin last.
  Result<> load_leases(bool are_final) {
    std::map<int64_t, std::vector<int64_t>, std::greater<>> by_seconds;
    for (const auto& [id, seconds] : snapshot_.leases)
      by_seconds[are_final ? seconds : kLoadingLeaseSeconds].push_back(id);
    for (const auto& [seconds, ids] : by_seconds)
      for (std::span rest = ids; !rest.empty();) {
        const std::span some = rest.first(std::min(rest.size(), keyspace::kRenewalsMax));
        RETURN_IF_ERROR(send({.leases = {some.begin(), some.end()}, .seconds = seconds}));
        rest = rest.subspan(some.size());
      }
    return {};
  }

  KeyspaceClient client_;
  const std::string& name_;
  const EtcdSnapshot& snapshot_;
  int64_t revision_ = 0;
};

}  // namespace

int import_etcd_snapshot(World& world, const ConnectOptions& connect, std::string_view file,
                         const std::string& keyspace, EtcdImportOptions options) {
  const auto refused = [&connect](const Error& error) {
    return failed({error.code, error.reason, "nothing was imported: " + error.text}, connect);
  };
  Result<EtcdSnapshot> snapshot = read_etcd_snapshot(file);
  if (!snapshot) return refused(snapshot.error());
  if (const Result<> checked = check_keys(*snapshot); !checked) return refused(checked.error());
  // etcd acknowledges a write before it commits it to this file, which records no clean shutdown.
  if (!snapshot->has_checksum && !options.skips_hash_check)
    return refused(
        {ErrorCode::kInvalid,
         fmt::format(
             "the file is etcd's member/snap/db, not a saved snapshot, and ends at revision "
             "{}. If that etcd was killed, is still running or was behind its cluster, its "
             "last writes are missing. To get all of them, start etcd, run 'etcdctl "
             "snapshot save FILE', and import that file. To take this one as it is, add "
             "--skip-hash-check",
             snapshot->revision)});
  if (options.is_dry) {
    for (const auto& [key, change] : snapshot->keys) {
      keyspace::Pair pair = pair_of(change);
      const uint64_t ttl_ms = pair.lease == 0 ? 0 : snapshot->leases[pair.lease] * 1000;
      console::write(json_line({.key = std::move(pair.key),
                                .value = std::move(pair.value),
                                .ttl_ms = ttl_ms,
                                .lease = pair.lease}));
    }
    return kSuccess;
  }
  if (keyspace.empty())
    return refused(
        {ErrorCode::kInvalid,
         "the file is a snapshot of etcd; name its target with --keyspace, such as 'default'"});
  if (options.drops_users) snapshot->accounts = {};
  AccountsImport users(world, connect, keyspace, snapshot->accounts);
  Result<> prepared = users.check();
  if (prepared) prepared = SnapshotLoader(world, connect, keyspace, *snapshot).prepare();
  if (!prepared) return refused(prepared.error());
  const Result<int64_t> revision = [&]() -> Result<int64_t> {
    ASSIGN_OR_RETURN(const ConnectOptions allowed, users.begin());
    ASSIGN_OR_RETURN(const int64_t loaded,
                     SnapshotLoader(world, allowed, keyspace, *snapshot).load());
    RETURN_IF_ERROR(users.finish());
    return loaded;
  }();
  if (!revision)
    return failed(
        {revision.error().code, revision.error().reason,
         fmt::format(
             "the import is incomplete: {}; run 'kahuna keyspace delete {}', and import again",
             revision.error().text, keyspace)},
        connect);
  const accounts::Accounts& accounts = snapshot->accounts;
  if (connect.json)
    print_json(Object()
                   .number("written", snapshot->keys.size())
                   .number("skipped", 0)
                   .number("leases", snapshot->leases.size())
                   .number("users", accounts.users.size())
                   .truth("auth_enabled", accounts.is_enabled)
                   .number("revision", *revision));
  else
    console::print("{} keys and {} leases written; '{}' is at revision {}\n", snapshot->keys.size(),
                   snapshot->leases.size(), keyspace, *revision);
  if (!connect.json && !accounts.users.empty())
    console::print("{} users and {} roles written; authentication is {}\n", accounts.users.size(),
                   accounts.roles.size(), accounts.is_enabled ? "on" : "off");
  return kSuccess;
}

}  // namespace kahuna::cli
