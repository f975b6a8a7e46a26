// Key requests beyond those of client.h: expiry, earlier versions, ranges of a bucket, listings.
// Each function starts one request, and `done` runs once.
//
// Versions are times: 48 bits of milliseconds since 1970 by the cluster's clock, then 16 of a counter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"

namespace kahuna::client {

constexpr uint64_t millis_of(Timestamp version) {
  return version.value() >> 16;
}
constexpr Timestamp timestamp_of(uint64_t millis) {
  return Timestamp(millis << 16);
}

struct PutOptions {
  SetOptions conditions;
  std::optional<Duration> ttl;  // the key expires so long after it is written; none: never
  bool keep_ttl = false;        // or it keeps its time to live and its lease
};
void put(Client& client, std::string_view key, std::string_view value, PutOptions options,
         Callback<void(Result<WriteReply>)> done);

// The key expires so long after this; none: never. Not done when there is no such key.
void extend(Client& client, std::string_view key, std::optional<Duration> ttl,
            std::optional<Duration> timeout, Callback<void(Result<WriteReply>)> done);

// Deletes it if the conditions hold.
void remove_if(Client& client, std::string_view key, SetOptions conditions,
               Callback<void(Result<WriteReply>)> done);

struct ReadOptions {
  Timestamp at = kLatest;            // the snapshot to read
  std::optional<Revision> revision;  // or the revision to read
  std::optional<Duration> timeout;
};
struct Found {
  Value value;
  std::optional<Duration> ttl;  // remaining; none: it does not expire
  uint64_t lease = 0;
  // The write that created the key.
  Timestamp created;
  Revision created_revision;
  uint8_t type = 0;  // of its record; the last write of a Redis client leaves its own
};
void read(Client& client, std::string_view key, ReadOptions options,
          Callback<void(Result<std::optional<Found>>)> done);

struct Version {
  bool alive = false;  // false: deleted, or expired
  Value value;
  bool is_value_omitted = false;  // the key was a collection or a paged string of Redis
};
// Versions of a key that are still kept, the newest first, from `from` down.
void history(Client& client, std::string_view key, std::optional<Revision> from, uint32_t limit,
             std::optional<Duration> timeout, Callback<void(Result<std::vector<Version>>)> done);

// A page of a bucket's keys, as Client::scan().
struct RangeOptions {
  enum class Only : uint8_t { kAll, kKeys, kCount };
  std::string from, to;  // keys of the bucket, [from, to); empty: no bound
  bool descending = false;
  Only only = Only::kAll;  // kCount: the page has no items
  Timestamp at = kLatest;
  std::string cursor;
  uint32_t limit = 0;  // 0: 100
  std::optional<Duration> timeout;
};
struct Range {
  Page page;
  uint64_t count = 0;  // of keys in this page
};
void range(Client& client, std::string_view bucket, RangeOptions options,
           Callback<void(Result<Range>)> done);

// Lists the keys that begin with `prefix`, over all partitions, in order and from one snapshot.
struct ListOptions {
  bool folders = false;    // keys with a further '/' are shown as one folder
  std::string from;        // where to resume: Listing::next
  Timestamp at = kLatest;  // and Listing::at
  uint32_t limit = 0;      // 0: 100
  std::optional<Duration> timeout;
};
struct Listed {
  std::string key;  // a folder ends in '/'
  bool folder = false;
  Revision revision;
  Timestamp version;
};
struct Listing {
  std::vector<Listed> items;
  std::string next;  // empty: complete
  Timestamp at;
};
void list(Client& client, std::string_view prefix, ListOptions options,
          Callback<void(Result<Listing>)> done);

// The cluster's time: its snapshot has all writes before this call, and none that begins after it.
// It reads in every partition.
void now(Client& client, std::optional<Duration> timeout, Callback<void(Result<Timestamp>)> done);
// As now(), and its snapshot never has a write without one that ended before it began. Take it for a hold
// or a copy. All writes take a round trip longer meanwhile.
void strict_now(Client& client, std::optional<Duration> timeout,
                Callback<void(Result<Timestamp>)> done);
// The version of a time of day: its snapshot has no write that began after that time. It may lack those of
// the 150 ms before. `millis` counts from 1970, or back from the present if it is negative.
void version_at(Client& client, int64_t millis, std::optional<Duration> timeout,
                Callback<void(Result<Timestamp>)> done);
// As now(), but needs only the leader of meta. A later write of another client may enter its snapshot.
void timestamp(Client& client, std::optional<Duration> timeout,
               Callback<void(Result<Timestamp>)> done);

// Keeps versions since `at` readable for so long, under a name; zero releases the hold. `renew`:
// only if it is still held.
void hold(Client& client, std::string_view name, Timestamp at, Duration ttl, bool renew,
          std::optional<Duration> timeout, Callback<void(Result<WriteReply>)> done);

}  // namespace kahuna::client
