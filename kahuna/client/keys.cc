#include "kahuna/client/keys.h"

#include <algorithm>
#include <charconv>

#include "kahuna/client/request.h"
#include "kahuna/txn/timeline.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"

namespace kahuna::client {
namespace {

// kahuna/partition/state/kinds.cc and schemas/wire.fbs
constexpr uint8_t kDelete = uint8_t(wire::RequestKind::Delete),
                  kGet = uint8_t(wire::RequestKind::Get),
                  kTimestamp = uint8_t(wire::RequestKind::Timestamp),
                  kHold = uint8_t(wire::RequestKind::Hold),
                  kList = uint8_t(wire::RequestKind::List), kPut = uint8_t(wire::RequestKind::Put),
                  kExtend = uint8_t(wire::RequestKind::Extend),
                  kRead = uint8_t(wire::RequestKind::Read),
                  kHistory = uint8_t(wire::RequestKind::History),
                  kRange = uint8_t(wire::RequestKind::Range);

// At least one: zero means none.
uint64_t millis_of(std::optional<Duration> ttl) {
  return ttl ? static_cast<uint64_t>(std::max<int64_t>(ttl->nanos() / 1'000'000, 1)) : 0;
}

constexpr const char* kTtlNotPositive =
    "the ttl must be above zero; pass none for a key that stays";

Callback<void(Result<Reply>)> as_write(Callback<void(Result<WriteReply>)> done) {
  return [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    done(WriteReply{.done = reply->done,
                    .revision = reply->revision,
                    .stamp = reply->stamp,
                    .replayed = reply->replayed,
                    .version = reply->version});
  };
}

Result<std::optional<Found>> found(Result<Reply> reply) {
  if (!reply) return fail(std::move(reply.error()));
  if (!reply->done) return std::nullopt;
  Found found{.value = {.value = std::move(reply->value),
                        .revision = reply->revision,
                        .stamp = reply->stamp,
                        .version = reply->version},
              .created = reply->version,
              .created_revision = reply->revision};
  if (reply->body.empty()) return found;
  const auto details = Body<keys::Details>::read(reply->body);
  if (!details) return strange();
  const keys::Details& about = **details;
  if (about.ttl_ms() > 0) found.ttl = Duration::millis(static_cast<int64_t>(about.ttl_ms()));
  found.lease = about.lease();
  found.type = about.type();
  found.created = Timestamp(about.created_version());
  found.created_revision = Revision(about.created_revision());
  return found;
}

Callback<void(Result<Reply>)> as_timestamp(Callback<void(Result<Timestamp>)> done) {
  return [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->version) return done(strange());
    done(reply->version);
  };
}

}  // namespace

void put(Client& client, std::string_view key, std::string_view value, PutOptions options,
         Callback<void(Result<WriteReply>)> done) {
  if (!options.ttl && !options.keep_ttl)
    return client.set(key, value, std::move(options.conditions), std::move(done));
  if (options.ttl && (*options.ttl <= Duration() || options.keep_ttl))
    return client.ask(
        invalid_call(options.keep_ttl ? "ttl and keep_ttl exclude each other" : kTtlNotPositive),
        as_write(std::move(done)));
  Request request{.kind = kPut,
                  .writes = true,
                  .key = std::string(key),
                  .value = std::string(value),
                  .timeout = options.conditions.timeout};
  request.conditions = std::move(options.conditions);
  request.body = make_body([&](auto& builder) {
    return keys::CreatePut(builder, millis_of(options.ttl), options.keep_ttl);
  });
  client.ask(std::move(request), as_write(std::move(done)));
}

void extend(Client& client, std::string_view key, std::optional<Duration> ttl,
            std::optional<Duration> timeout, Callback<void(Result<WriteReply>)> done) {
  if (ttl && *ttl <= Duration())
    return client.ask(invalid_call(kTtlNotPositive), as_write(std::move(done)));
  Request request{.kind = kExtend, .writes = true, .key = std::string(key), .timeout = timeout};
  request.body =
      make_body([&](auto& builder) { return keys::CreateExtend(builder, millis_of(ttl)); });
  client.ask(std::move(request), as_write(std::move(done)));
}

void remove_if(Client& client, std::string_view key, SetOptions conditions,
               Callback<void(Result<WriteReply>)> done) {
  Request request{
      .kind = kDelete, .writes = true, .key = std::string(key), .timeout = conditions.timeout};
  request.conditions = std::move(conditions);
  client.ask(std::move(request), as_write(std::move(done)));
}

void read(Client& client, std::string_view key, ReadOptions options,
          Callback<void(Result<std::optional<Found>>)> done) {
  const bool newest = options.at == kLatest && !options.revision;
  Request request{.kind = newest ? kGet : kRead,
                  .key = std::string(key),
                  .timeout = options.timeout,
                  .at = options.at};
  if (options.revision && options.revision->value() < 0)
    request = invalid_call("the revision to read must be 0 or more");
  else if (!newest)
    request.body = make_body([&](auto& builder) {
      return keys::CreateRead(builder, options.revision.value_or(Revision()).value());
    });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    done(found(std::move(reply)));
  });
}

void history(Client& client, std::string_view key, std::optional<Revision> from, uint32_t limit,
             std::optional<Duration> timeout, Callback<void(Result<std::vector<Version>>)> done) {
  Request request{.kind = kHistory, .key = std::string(key), .timeout = timeout, .limit = limit};
  request.body = make_body([&](auto& builder) {
    return keys::CreateHistory(builder, from.value_or(Revision()).value());
  });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    const auto body = Body<keys::Versions>::read(reply->body);
    if (!body) return done(strange());
    std::vector<Version> versions;
    if ((*body)->versions())
      for (const keys::Version* version : *(*body)->versions())
        versions.push_back({.alive = version->alive(),
                            .value = {.value = text_of(version->value()),
                                      .revision = Revision(version->revision()),
                                      .version = Timestamp(version->version())},
                            .is_value_omitted = version->value_omitted()});
    done(std::move(versions));
  });
}

void range(Client& client, std::string_view bucket, RangeOptions options,
           Callback<void(Result<Range>)> done) {
  const std::string known = std::max({options.cursor, options.from, options.to});
  bucket = bucket_meant(bucket, known);
  if (known.empty() && bucket.ends_with('/'))
    done = [&client, options, shorter = std::string(bucket.substr(0, bucket.size() - 1)),
            done = std::move(done)](Result<Range> found) mutable {
      if (!found || found->count > 0 || !found->page.cursor.empty()) return done(std::move(found));
      range(client, shorter, std::move(options), std::move(done));
    };
  Request request{.kind = kRange,
                  .key = std::string(bucket),
                  .timeout = options.timeout,
                  .of_a_bucket = true,
                  .cursor = std::move(options.cursor),
                  .limit = options.limit,
                  .at = options.at};
  request.body = make_body([&](auto& builder) {
    const auto bytes = [&](const std::string& text) {
      return text.empty()
                 ? flatbuffers::Offset<flatbuffers::Vector<uint8_t>>()
                 : builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    const auto from = bytes(options.from), to = bytes(options.to);
    return keys::CreateRange(builder, from, to, options.descending,
                             static_cast<uint8_t>(options.only));
  });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    const auto body = Body<keys::Counted>::read(reply->body);
    if (!body) return done(strange());
    done(Range{.page = std::move(reply->page), .count = (*body)->count()});
  });
}

void list(Client& client, std::string_view prefix, ListOptions options,
          Callback<void(Result<Listing>)> done) {
  Request request{
      .kind = kList, .timeout = options.timeout, .limit = options.limit, .at = options.at};
  request.body = make_body([&](auto& builder) {
    const auto bytes = [&](std::string_view text) {
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    const auto its = bytes(prefix), from = bytes(options.from);
    return keys::CreateList(builder, its, from, options.folders);
  });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    const auto body = Body<keys::Listing>::read(reply->body);
    if (!body) return done(strange());
    Listing listing{.next = text_of((*body)->next()), .at = reply->version};
    if ((*body)->items())
      for (const keys::Listed* item : *(*body)->items())
        listing.items.push_back({.key = text_of(item->key()),
                                 .folder = item->folder(),
                                 .revision = Revision(item->revision()),
                                 .version = Timestamp(item->version())});
    done(std::move(listing));
  });
}

void now(Client& client, std::optional<Duration> timeout, Callback<void(Result<Timestamp>)> done) {
  client.ask({.kind = kTimestamp, .timeout = timeout, .limit = txn::kClosedTimestamp},
             as_timestamp(std::move(done)));
}

void strict_now(Client& client, std::optional<Duration> timeout,
                Callback<void(Result<Timestamp>)> done) {
  client.ask({.kind = kTimestamp,
              .body = std::string(txn::kStrictTimestamp),
              .timeout = timeout,
              .limit = txn::kClosedTimestamp},
             as_timestamp(std::move(done)));
}

void version_at(Client& client, int64_t millis, std::optional<Duration> timeout,
                Callback<void(Result<Timestamp>)> done) {
  client.ask({.kind = kTimestamp,
              .value = std::to_string(millis),
              .body = std::string(txn::kTimeOfDay),
              .timeout = timeout},
             [millis, done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               const auto now = static_cast<int64_t>(txn::millis_of(reply->version));
               // A node of 0.5.0 sends no value.
               uint64_t version = txn::version_before(millis < 0 ? now + millis : millis).value();
               const std::string& text = reply->value;
               std::from_chars(text.data(), text.data() + text.size(), version);
               done(Timestamp(version));
             });
}

void timestamp(Client& client, std::optional<Duration> timeout,
               Callback<void(Result<Timestamp>)> done) {
  client.ask({.kind = kTimestamp, .timeout = timeout}, as_timestamp(std::move(done)));
}

void hold(Client& client, std::string_view name, Timestamp at, Duration ttl, bool renew,
          std::optional<Duration> timeout, Callback<void(Result<WriteReply>)> done) {
  Request request{.kind = kHold, .writes = true, .key = std::string(name), .timeout = timeout};
  const uint64_t ttl_ms = ttl > Duration() ? millis_of(ttl) : 0;
  request.body = make_body([&](auto& builder) {
    return keys::CreateHold(builder, at.value(), ttl_ms, renew, /*needs_all=*/!renew);
  });
  client.ask(std::move(request), as_write(std::move(done)));
}

}  // namespace kahuna::client
