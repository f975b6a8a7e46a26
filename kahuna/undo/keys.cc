// Walks through the past and the present side by side.
#include <map>
#include <utility>

#include "kahuna/client/leases.h"
#include "kahuna/importer/key_writer.h"
#include "kahuna/importer/lease_ends.h"
#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/undo/collection.h"
#include "kahuna/undo/undo.h"
#include "runtime/hash.h"

namespace kahuna::undo {
namespace {

bool is_same(const StoredKey& past, const StoredKey& present) {
  // A restored deadline is late by the delay of its write.
  constexpr Duration kDeadlineTolerance = Duration::seconds(5);
  const Record &one = past.record, &other = present.record;
  if (!other.is_alive || one.lease != other.lease || one.type != other.type ||
      !has_same_value(past, present))
    return false;
  if (!one.deadline || !other.deadline) return one.deadline == other.deadline;
  return one.version == other.version || (*one.deadline < *other.deadline + kDeadlineTolerance &&
                                          *other.deadline < *one.deadline + kDeadlineTolerance);
}

// The key with a hash in place of its value and pages.
StoredKey digest_of(const StoredKey& key) {
  uint64_t hash = hash64(as_bytes(with_tree(key.record.value, 1)), 0);
  for (const auto& [number, page] : key.pages) hash = hash64(as_bytes(page), hash + number);
  StoredKey digest{key.record};
  digest.record.value = std::to_string(hash);
  digest.record.value.shrink_to_fit();
  return digest;
}

class KeysUndo {
 public:
  KeysUndo(Suspend s, Job& job) : s_(s), job_(job) {}

  Result<> run() {
    const Selection all{{std::string(partition::user_positions()), {}}, job_.prefix};
    Cursor past(job_.past, all), present(job_.present, all);
    const StoredKey absent{};
    ASSIGN_OR_RETURN(auto then, next_key(s_, past));
    while (then && !then->record.is_alive) {
      ASSIGN_OR_RETURN(then, next_key(s_, past));
    }
    if (!then) RETURN_IF_ERROR(job_.accept_empty_past());
    if (job_.into) return copy(std::move(then), past, {all.range, job_.into});
    ASSIGN_OR_RETURN(auto now, next_key(s_, present));
    while (then || now) {
      const bool takes_past = then && (!now || then->record.position <= now->record.position);
      const bool takes_present = now && (!then || now->record.position <= then->record.position);
      RETURN_IF_ERROR(compare(takes_past ? *then : absent, takes_present ? *now : absent));
      if (takes_past) {
        ASSIGN_OR_RETURN(then, next_key(s_, past));
      }
      if (takes_present) {
        ASSIGN_OR_RETURN(now, next_key(s_, present));
      }
    }
    return count_written([&] { return writer_.flush(s_); });
  }

 private:
  Time time() const { return s_.fibers().clock().now(); }

  // An import followed the key at that time (partition/format/held_keys.h).
  bool is_held(const Record& record) const {
    return record.deadline && partition::is_held_ttl((*record.deadline - time()).millis());
  }
  // The key as a cut-over leaves it.
  StoredKey released(StoredKey key) const {
    Record& record = key.record;
    const auto own_ms = partition::own_ttl_ms((record.deadline.value_or(Time()) - time()).millis());
    importer::StoredKey written{.value = std::move(record.value)};
    written.expire_after(own_ms, time(), (s_.fibers().clock().wall() - WallTime()).millis());
    record.value = std::move(written.value);
    record.deadline = own_ms && *own_ms <= 0 ? time() : written.deadline;
    return key;
  }

  // The keys of another prefix come in another order, so their digests wait in memory.
  Result<> copy(std::optional<StoredKey> then, Cursor& past, const Selection& targets) {
    std::map<std::string, StoredKey> digests;
    for (Cursor present(job_.present, targets);;) {
      ASSIGN_OR_RETURN(const auto now, next_key(s_, present));
      if (!now) break;
      if (now->record.is_alive) digests[partition::key_of(now->record.position)] = digest_of(*now);
    }
    while (then) {
      if (then->record.is_alive) {
        if (is_held(then->record)) then = released(*std::move(then));
        const auto found = digests.find(job_.target_of(partition::key_of(then->record.position)));
        if (found != digests.end() && is_same(digest_of(*then), found->second))
          ++job_.counts.equal;
        else
          RETURN_IF_ERROR(restore(*then, found == digests.end() ? Record() : found->second.record));
      }
      ASSIGN_OR_RETURN(then, next_key(s_, past));
    }
    return count_written([&] { return writer_.flush(s_); });
  }

  Result<> compare(const StoredKey& past, const StoredKey& present) {
    if (past.record.is_alive) {
      if (is_held(past.record) && !is_same(past, present)) return compare(released(past), present);
      if (!is_same(past, present)) return restore(past, present.record);
      ++job_.counts.equal;
    } else if (present.record.is_alive) {
      const std::string key = partition::key_of(present.record.position);
      if (job_.decide(Action::kDelete, key))
        return write({.name = key, .if_revision = present.record.revision, .deletes = true}, past);
    }
    return {};
  }

  Result<> restore(const StoredKey& past, const Record& present) {
    const Record& record = past.record;
    const std::string key = job_.target_of(partition::key_of(record.position));
    std::optional<Time> lease_end;
    if (record.lease != 0) {
      ASSIGN_OR_RETURN(lease_end, leases_.find(s_, record.lease));
    }
    if ((record.lease != 0 && !lease_end) || (record.deadline && *record.deadline <= time())) {
      job_.leave_expired(key);
      return {};
    }
    if (!job_.decide(present.is_alive ? Action::kReplace : Action::kCreate, key)) return {};
    const bool is_tree = partition::tree_of(record.value).has_value();
    importer::StoredKey restored{.name = key,
                                 .value = with_tree(record.value, is_tree ? job_.client.draw() : 0),
                                 .from_redis = record.type == partition::kFlushableType};
    // Only its creation gives a key the mark of Redis.
    restored.recreates = present.is_alive && present.type != record.type;
    if (restored.recreates) restored.if_revision = present.revision;
    restored.deadline = record.deadline;
    restored.if_absent = !job_.overwrites && !present.is_alive;
    if (!job_.overwrites && present.is_alive) restored.if_revision = present.revision;
    if (!lease_end) return write(std::move(restored), past);
    // The put of a leased key takes no pages.
    if (!is_tree) return put_leased(restored, record.lease);
    restored.deadline = std::min(record.deadline.value_or(*lease_end), *lease_end);
    return write(std::move(restored), past);
  }

  Result<> put_leased(const importer::StoredKey& write, uint64_t lease) {
    const auto reply = await<Result<client::WriteReply>>(s_, [&](auto done) {
      client::put_under_lease(job_.client, write.name, write.value, lease,
                              {.if_absent = write.if_absent, .if_revision = write.if_revision},
                              std::move(done));
    });
    if (!reply) {
      leases_.forget(lease);
      if (const auto end = leases_.find(s_, lease); !end || *end) return fail(reply.error());
    }
    if (reply && reply->done)
      ++job_.counts.written;
    else
      job_.skip(write.name);
    return {};
  }

  Result<> write(importer::StoredKey key, const StoredKey& past) {
    PagesOfKey pages(past);
    return count_written([&] { return writer_.add(s_, std::move(key), pages); });
  }

  Result<> count_written(const std::function<Result<>()>& step) {
    const uint64_t before = writer_.written();
    Result<> done = step();
    job_.counts.written += writer_.written() - before;
    return done;
  }

  Suspend s_;
  Job& job_;
  // Neighbouring positions share a partition, so larger batches would only delay its other clients.
  importer::KeyWriter writer_{job_.client,
                              {.gathered_keys = 2048,
                               .gathered_bytes = size_t{1} << 20,
                               .on_skipped = std::bind_front(&Job::skip, &job_)}};
  importer::LeaseEnds leases_{job_.client};
};

}  // namespace

Result<> undo_keys(Suspend s, Job& job) {
  return KeysUndo(s, job).run();
}

}  // namespace kahuna::undo
