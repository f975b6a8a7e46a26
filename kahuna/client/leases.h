// Leases: keys that are deleted together when a shared time to live runs out. A lease survives its
// client, any node's death and a change of leaders. It is measured in its partition's log time, so
// a failover can lengthen it but never shorten it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/txn/attachment.h"

namespace kahuna::client {

// A name that no other lease has: 16 hexadecimal digits.
std::string lease_name(uint64_t id);
std::optional<uint64_t> lease_id(std::string_view name);

// kInvalid: a lease of that id exists or has existed.
void grant_lease(Client& client, uint64_t id, Duration ttl, std::optional<Duration> timeout,
                 Callback<void(Result<>)> done);
// Restarts its time to live (none: the granted one) and returns it; none: the lease has ended.
void renew_lease(Client& client, uint64_t id, std::optional<Duration> ttl,
                 std::optional<Duration> timeout,
                 Callback<void(Result<std::optional<Duration>>)> done);
// Deletes its keys now. False: it had ended already.
void revoke_lease(Client& client, uint64_t id, std::optional<Duration> timeout,
                  Callback<void(Result<bool>)> done);

struct LeaseInfo {
  Duration granted, left;
  std::vector<std::string> keys;  // that belong to it; up to 1000
  bool more = false;
};
void show_lease(Client& client, uint64_t id, std::optional<Duration> timeout,
                Callback<void(Result<std::optional<LeaseInfo>>)> done);

// Prepares Transaction::put_under_lease(), in each attempt. kInvalid when the lease has ended.
void attach_to_lease(Client& client, std::string_view key, uint64_t lease,
                     std::optional<Duration> timeout, Callback<void(Result<txn::Attachment>)> done);

// Writes a key that is deleted when the lease ends. kInvalid when it has ended.
void put_under_lease(Client& client, std::string_view key, std::string_view value, uint64_t lease,
                     SetOptions conditions, Callback<void(Result<WriteReply>)> done);

}  // namespace kahuna::client
