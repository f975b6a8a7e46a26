// Walks through the past and the present side by side.
#include <map>
#include <utility>

#include "kahuna/client/batches.h"
#include "kahuna/client/leases.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/undo/collection.h"
#include "kahuna/undo/undo.h"
#include "runtime/probe.h"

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
    return flush();
  }

 private:
  Time time() const { return s_.fibers().clock().now(); }

  Result<> compare(const StoredKey& past, const StoredKey& present) {
    if (past.record.is_alive) {
      if (!is_same(past, present) || MUTANT(undo_writes_equal_keys))
        return restore(past, present.record);
      ++job_.counts.equal;
    } else if (present.record.is_alive) {
      const std::string key = partition::key_of(present.record.position);
      if (job_.decide(Action::kDelete, key))
        return gather({.key = key, .deletes = present.record.revision}, {});
    }
    return {};
  }

  Result<> restore(const StoredKey& past, const Record& present) {
    const Record& record = past.record;
    const std::string key = partition::key_of(record.position);
    ASSIGN_OR_RETURN(const bool has_lease, is_lease_alive(record.lease));
    if (!has_lease || (record.deadline && *record.deadline <= time())) {
      job_.leave_expired(key);
      return {};
    }
    if (!job_.decide(present.is_alive ? Action::kReplace : Action::kCreate, key)) return {};
    if (partition::tree_of(record.value)) {
      ASSIGN_OR_RETURN(const bool is_done,
                       write_tree(s_, job_.client, past, present, job_.present.moment()));
      job_.count_writes(1, is_done ? 1 : 0);
      return {};
    }
    client::BatchedWrite write{.key = key,
                               .value = record.value,
                               .if_absent = !present.is_alive,
                               .from_redis = record.type == partition::kFlushableType};
    if (present.is_alive && !MUTANT(undo_overwrites_a_later_write))
      write.if_revision = present.revision;
    return record.lease != 0 ? put_leased(write, record.lease)
                             : gather(std::move(write), record.deadline);
  }

  Result<bool> is_lease_alive(uint64_t lease) {
    if (!leases_.contains(lease)) {
      const auto start = [&](auto done) {
        client::show_lease(job_.client, lease, {}, std::move(done));
      };
      ASSIGN_OR_RETURN(const auto shown,
                       await<Result<std::optional<client::LeaseInfo>>>(s_, start));
      leases_[lease] = shown.has_value();
    }
    return leases_[lease];
  }

  Result<> put_leased(const client::BatchedWrite& write, uint64_t lease) {
    const auto reply = await<Result<client::WriteReply>>(s_, [&](auto done) {
      client::put_under_lease(job_.client, write.key, write.value, lease,
                              {.if_absent = write.if_absent, .if_revision = write.if_revision},
                              std::move(done));
    });
    if (!reply) {
      leases_.erase(lease);
      if (is_lease_alive(lease).value_or(true)) return fail(reply.error());
    }
    job_.count_writes(1, reply && reply->done ? 1 : 0);
    return {};
  }

  Result<> gather(client::BatchedWrite write, std::optional<Time> deadline) {
    // Neighbouring positions share a partition, so more would only delay its other clients.
    constexpr size_t kKeysMax = 2048, kBytesMax = size_t{1} << 20;
    bytes_ += write.key.size() + write.value.size();
    writes_.push_back(std::move(write));
    deadlines_.push_back(deadline);
    return writes_.size() < kKeysMax && bytes_ < kBytesMax ? Result<>() : flush();
  }

  Result<> flush() {
    const size_t count = writes_.size();
    for (size_t i = 0; i < count; ++i)
      writes_[i].ttl_ms = ttl_ms_of({.deadline = deadlines_[i]}, time());
    deadlines_.clear();
    bytes_ = 0;
    const auto start = [&](auto done) {
      writer_->write(std::exchange(writes_, {}), std::move(done));
    };
    ASSIGN_OR_RETURN(const uint64_t written, await<Result<uint64_t>>(s_, start));
    job_.count_writes(count, written);
    return {};
  }

  Suspend s_;
  Job& job_;
  const std::shared_ptr<client::BatchWriter> writer_ =
      std::make_shared<client::BatchWriter>(job_.client);
  std::map<uint64_t, bool> leases_{{0, true}};  // whether each is alive
  std::vector<client::BatchedWrite> writes_;
  std::vector<std::optional<Time>> deadlines_;  // of writes_
  size_t bytes_ = 0;
};

}  // namespace

Result<> undo_keys(Suspend s, Job& job) {
  return KeysUndo(s, job).run();
}

}  // namespace kahuna::undo
