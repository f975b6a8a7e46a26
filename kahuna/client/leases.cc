#include "kahuna/client/leases.h"

#include <algorithm>
#include <charconv>

#include "kahuna/client/request.h"
#include "runtime/bytes.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kPutUnderLease = uint8_t(wire::RequestKind::Put),
                  kGrant = uint8_t(wire::RequestKind::LeaseGrant),
                  kLeaseRenew = uint8_t(wire::RequestKind::LeaseRenew),
                  kRevoke = uint8_t(wire::RequestKind::LeaseRevoke),
                  kAttach = uint8_t(wire::RequestKind::LeaseAttach),
                  kLeaseShow = uint8_t(wire::RequestKind::LeaseShow);

uint64_t lease_millis(Duration ttl) {
  return static_cast<uint64_t>(std::max<int64_t>(ttl.nanos() / 1'000'000, 1));
}

std::unexpected<Error> ended(uint64_t lease) {
  return fail(ErrorCode::kInvalid, Reason::kLeaseEnded,
              "lease " + lease_name(lease) + " has ended");
}

Request request_for(uint8_t kind, uint64_t id, std::optional<Duration> timeout) {
  return {.kind = kind, .writes = kind != kLeaseShow, .key = lease_name(id), .timeout = timeout};
}
std::string grant_body(uint64_t ttl_ms) {
  return make_body([ttl_ms](auto& builder) { return leases::CreateGrant(builder, ttl_ms); });
}

}  // namespace

std::string lease_name(uint64_t id) {
  return hex_digits(id, 16);
}

std::optional<uint64_t> lease_id(std::string_view name) {
  uint64_t id = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), id, 16);
  if (error != std::errc() || end != name.data() + name.size() || id == 0) return std::nullopt;
  return id;
}

void grant_lease(Client& client, uint64_t id, Duration ttl, std::optional<Duration> timeout,
                 Callback<void(Result<>)> done) {
  Request request = request_for(kGrant, id, timeout);
  request.body = grant_body(lease_millis(ttl));
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    reply ? done({}) : done(fail(std::move(reply.error())));
  });
}

void renew_lease(Client& client, uint64_t id, std::optional<Duration> ttl,
                 std::optional<Duration> timeout,
                 Callback<void(Result<std::optional<Duration>>)> done) {
  Request request = request_for(kLeaseRenew, id, timeout);
  request.body = grant_body(ttl ? lease_millis(*ttl) : 0);
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->done) return done(std::nullopt);
    const auto body = Body<leases::Granted>::read(reply->body);
    if (!body) return done(strange());
    done(Duration::millis(static_cast<int64_t>((*body)->ttl_ms())));
  });
}

void revoke_lease(Client& client, uint64_t id, std::optional<Duration> timeout,
                  Callback<void(Result<bool>)> done) {
  Request request = request_for(kRevoke, id, timeout);
  request.body = grant_body(0);
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    done(reply->done);
  });
}

void show_lease(Client& client, uint64_t id, std::optional<Duration> timeout,
                Callback<void(Result<std::optional<LeaseInfo>>)> done) {
  Request request = request_for(kLeaseShow, id, timeout);
  request.body = make_body([](auto& builder) { return leases::CreateShow(builder); });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->done) return done(std::nullopt);
    const auto body = Body<leases::Shown>::read(reply->body);
    if (!body) return done(strange());
    const leases::Shown& shown = **body;
    if (shown.ended()) return done(std::nullopt);
    LeaseInfo info{.granted = Duration::millis(static_cast<int64_t>(shown.ttl_ms())),
                   .left = Duration::millis(static_cast<int64_t>(shown.left_ms())),
                   .more = shown.next() != nullptr};
    if (shown.keys())
      for (const leases::Key* key : *shown.keys())
        if (key->bytes())
          info.keys.emplace_back(reinterpret_cast<const char*>(key->bytes()->data()),
                                 key->bytes()->size());
    done(std::move(info));
  });
}

void attach_to_lease(Client& client, std::string_view key, uint64_t lease,
                     std::optional<Duration> timeout,
                     Callback<void(Result<txn::Attachment>)> done) {
  Request attach = request_for(kAttach, lease, timeout);
  attach.body = make_body(
      [&](auto& builder) { return leases::CreateAttach(builder, present_bytes_in(builder, key)); });
  client.ask(std::move(attach), [lease, done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->done) return done(ended(lease));
    const auto body = Body<leases::Attached>::read(reply->body);
    if (!body) return done(strange());
    done(txn::Attachment{lease, (*body)->place(), (*body)->stamp()});
  });
}

// The key's partition refuses an attachment that is older than its operation records, such as after a merge. The
// put has no effect then, and a new attachment succeeds if the lease is alive.
static void attach_and_put(Client& client, uint64_t lease, Request put, int attempts,
                           Callback<void(Result<WriteReply>)> done) {
  const std::string key = put.key;
  const std::optional<Duration> timeout = put.timeout;
  attach_to_lease(
      client, key, lease, timeout,
      [&client, lease, attempts, put = std::move(put),
       done = std::move(done)](Result<txn::Attachment> attached) mutable {
        if (!attached) return done(fail(std::move(attached.error())));
        put.body = make_body([&](auto& builder) {
          return keys::CreatePut(builder, 0, false, lease, attached->place, attached->stamp);
        });
        client.ask(Request(put), [&client, lease, attempts, put,
                                  done = std::move(done)](Result<Reply> written) mutable {
          const bool is_void = !written && written.error().reason == Reason::kLeaseEnded;
          if (is_void && attempts > 1)
            return attach_and_put(client, lease, std::move(put), attempts - 1, std::move(done));
          // Only a failed attachment shows that the lease has ended.
          if (is_void)
            return done(fail(ErrorCode::kUnavailable,
                             "the key's attachment to its lease was too old at each attempt; "
                             "nothing was written, so send the put again"));
          if (!written) return done(fail(std::move(written.error())));
          done(WriteReply{.done = written->done,
                          .revision = written->revision,
                          .stamp = written->stamp,
                          .replayed = written->replayed,
                          .version = written->version});
        });
      });
}

void put_under_lease(Client& client, std::string_view key, std::string_view value, uint64_t lease,
                     SetOptions conditions, Callback<void(Result<WriteReply>)> done) {
  constexpr int kAttemptsMax = 4;
  Request put{.kind = kPutUnderLease,
              .writes = true,
              .key = std::string(key),
              .value = std::string(value),
              .timeout = conditions.timeout,
              .conditions = std::move(conditions)};
  attach_and_put(client, lease, std::move(put), kAttemptsMax, std::move(done));
}

}  // namespace kahuna::client
