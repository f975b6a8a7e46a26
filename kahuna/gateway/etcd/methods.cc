#include "kahuna/gateway/etcd/methods.h"

#include "kahuna/gateway/etcd/auth.h"
#include "kahuna/gateway/etcd/members.h"
#include "kahuna/gateway/etcd/tokens.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr Right kAnybody = Right::kNone, kReaders = Right::kRead, kWriters = Right::kWrite;

constexpr Method kMethods[] = {
    {"range", "/etcdserverpb.KV/Range", "kv/range", "Range", "RangeReply", kReaders, range},
    {"put", "/etcdserverpb.KV/Put", "kv/put", "Put", "PutReply", kWriters, put},
    {"txn", "/etcdserverpb.KV/Txn", "kv/txn", "Txn", "TxnReply", kReaders, transact},
    {"delete-range", "/etcdserverpb.KV/DeleteRange", "kv/deleterange", "Delete", "DeleteReply",
     kWriters, delete_range},
    {"range-stream", "/etcdserverpb.KV/RangeStream", {}, {}, {}, kReaders, stream_range},
    {"compact", "/etcdserverpb.KV/Compact", "kv/compaction", "Compact", "Done", kWriters, compact},
    {"watch", "/etcdserverpb.Watch/Watch", "watch", "Watch", "WatchReply", kReaders, nullptr,
     Span::kStream, watch},

    {"lease-grant", "/etcdserverpb.Lease/LeaseGrant", "lease/grant", "Grant", "LeaseReply",
     kWriters, grant_lease},
    {"lease-revoke", "/etcdserverpb.Lease/LeaseRevoke", "lease/revoke", "Lease", "Done", kWriters,
     revoke_lease},
    {"lease-keep-alive", "/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive", "Lease",
     "LeaseReply", kWriters, nullptr, Span::kStream, keep_alive},
    {"lease-show", "/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive", "Lease", "LeaseReply",
     kReaders, show_lease},
    {"lease-list", "/etcdserverpb.Lease/LeaseLeases", "lease/leases", "Empty", "Leases", kReaders,
     list_leases},

    {"lock", "/v3lockpb.Lock/Lock", "lock/lock", "Lock", "LockReply", kWriters, lock, Span::kWaits},
    {"unlock", "/v3lockpb.Lock/Unlock", "lock/unlock", "Unlock", "Done", kWriters, unlock},
    {"campaign", "/v3electionpb.Election/Campaign", "election/campaign", "Campaign",
     "CampaignReply", kWriters, campaign, Span::kWaits},
    {"proclaim", "/v3electionpb.Election/Proclaim", "election/proclaim", "AsLeader", "Done",
     kWriters, proclaim},
    {"resign", "/v3electionpb.Election/Resign", "election/resign", "AsLeader", "Done", kWriters,
     resign},
    {"leader", "/v3electionpb.Election/Leader", "election/leader", "Election", "Leader", kReaders,
     show_leader},
    {"observe", "/v3electionpb.Election/Observe", "election/observe", "Election", "Leader",
     kReaders, observe, Span::kStream},

    // Patroni lists the members before it authenticates.
    {"member-list", "/etcdserverpb.Cluster/MemberList", "cluster/member/list", "Empty", "Members",
     kAnybody, list_members},
    {"status", "/etcdserverpb.Maintenance/Status", "maintenance/status", "Empty", "Status",
     kReaders, show_status},
    {"alarm", "/etcdserverpb.Maintenance/Alarm", "maintenance/alarm", "Alarm", "Alarms", kAnybody,
     serve_alarm},
    {"defragment", "/etcdserverpb.Maintenance/Defragment", "maintenance/defragment", "Empty",
     "Done", kWriters, defragment},
    {"move-leader", "/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer-leadership",
     "MoveLeader", "Done", kWriters, move_leader},
    {"snapshot", "/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", "Empty", "Blob",
     kReaders, send_snapshot, Span::kStream},
    {"hash-kv", "/etcdserverpb.Maintenance/HashKV", "maintenance/hashkv", "Compact", "Hash",
     kReaders, hash_keys, Span::kWaits},
    {"hash", "/etcdserverpb.Maintenance/Hash", "maintenance/hash", "Empty", "Hash", kReaders,
     hash_keys, Span::kWaits},

    {"auth-enable", "/etcdserverpb.Auth/AuthEnable", "auth/enable", "Empty", "Done", kReaders,
     manage_accounts},
    {"auth-disable", "/etcdserverpb.Auth/AuthDisable", "auth/disable", "Empty", "Done", kReaders,
     manage_accounts},
    {"user-add", "/etcdserverpb.Auth/UserAdd", "auth/user/add", "NewUser", "Done", kReaders,
     manage_accounts},
    {"user-get", "/etcdserverpb.Auth/UserGet", "auth/user/get", "Name", "Roles", kReaders,
     manage_accounts},
    {"user-list", "/etcdserverpb.Auth/UserList", "auth/user/list", "Empty", "Users", kReaders,
     manage_accounts},
    {"user-delete", "/etcdserverpb.Auth/UserDelete", "auth/user/delete", "Name", "Done", kReaders,
     manage_accounts},
    {"user-password", "/etcdserverpb.Auth/UserChangePassword", "auth/user/changepw", "NewPassword",
     "Done", kReaders, manage_accounts},
    {"user-grant", "/etcdserverpb.Auth/UserGrantRole", "auth/user/grant", "UserAndRole", "Done",
     kReaders, manage_accounts},
    {"user-revoke", "/etcdserverpb.Auth/UserRevokeRole", "auth/user/revoke", "NameAndRole", "Done",
     kReaders, manage_accounts},
    {"role-add", "/etcdserverpb.Auth/RoleAdd", "auth/role/add", "Name", "Done", kReaders,
     manage_accounts},
    {"role-get", "/etcdserverpb.Auth/RoleGet", "auth/role/get", "Role", "Permissions", kReaders,
     manage_accounts},
    {"role-list", "/etcdserverpb.Auth/RoleList", "auth/role/list", "Empty", "Roles", kReaders,
     manage_accounts},
    {"role-delete", "/etcdserverpb.Auth/RoleDelete", "auth/role/delete", "Role", "Done", kReaders,
     manage_accounts},
    {"role-grant", "/etcdserverpb.Auth/RoleGrantPermission", "auth/role/grant", "NewPermission",
     "Done", kReaders, manage_accounts},
    {"role-revoke", "/etcdserverpb.Auth/RoleRevokePermission", "auth/role/revoke", "OldPermission",
     "Done", kReaders, manage_accounts},
    {"authenticate", "/etcdserverpb.Auth/Authenticate", "auth/authenticate", "Password", "Token",
     kAnybody, authenticate},
    {"auth-status", "/etcdserverpb.Auth/AuthStatus", "auth/status", "Empty", "AuthStatus", kAnybody,
     show_auth_status}};

constexpr Method instead(std::string_view grpc_prefix, std::string_view json_prefix,
                         std::string_view advice) {
  return {.name = "refused", .grpc_path = grpc_prefix, .json_path = json_prefix, .advice = advice};
}

constexpr Method kRefusedMethods[] = {
    instead("/etcdserverpb.Maintenance/Downgrade", "maintenance/downgrade",
            "use: kahuna backup, and see docs/guides/upgrades.md"),
    instead("/etcdserverpb.Cluster/Member", "cluster/member/", "use: kahuna members"),
    instead("/", {}, "see docs/reference/etcd.md")};

}  // namespace

std::span<const Method> served_methods() {
  return kMethods;
}

bool has_service(std::string_view name) {
  const std::string prefix = "/" + std::string(name) + "/";
  for (const Method& method : kMethods)
    if (method.grpc_path.starts_with(prefix)) return true;
  return false;
}

bool Method::is_urgent() const {
  return open_stream == keep_alive || run == revoke_lease || run == unlock || run == resign;
}

const Method* find_method(std::string_view path, bool is_grpc) {
  if (!is_grpc) {
    if (!path.starts_with("/v3/") && !path.starts_with("/v3beta/")) return nullptr;
    path.remove_prefix(path.find('/', 1) + 1);
    if (path.starts_with("kv/lease/")) path.remove_prefix(path.find('/') + 1);
  }
  const auto its = is_grpc ? &Method::grpc_path : &Method::json_path;
  for (const Method& method : kMethods)
    if (path == method.*its && !path.empty()) return &method;
  for (const Method& method : kRefusedMethods)
    if (path.starts_with(method.*its) && !(method.*its).empty()) return &method;
  return nullptr;
}

}  // namespace kahuna::gateway::etcd
