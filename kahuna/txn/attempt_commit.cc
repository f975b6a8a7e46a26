// The end of an Attempt.
#include "kahuna/txn/attempt_state.h"

namespace kahuna::txn {

Result<> Attempt::State::check_writes() const {
  if (options.read_only && !writes.empty()) return read_only_error("write");
  for (const auto& [key, write] : writes.last()) RETURN_IF_ERROR(check_bucket(key));
  const auto is_key = [](const auto& write) {
    return partition::owner_of_page(write.first).empty();
  };
  if (writes.last().size() > options.keys_max &&
      std::cmp_greater(std::ranges::count_if(writes.last(), is_key), options.keys_max))
    return too_much("writes", options.keys_max, "keys");
  if (writes.bytes() > options.bytes_max) return too_much("writes", options.bytes_max, "bytes");
  if (const EphemeralSize size = ephemeral_size();
      std::max(size.reads, size.writes) > kEntryKeysMax || size.bytes > kEntryBytesMax)
    return fail(too_many_ephemeral_keys());
  return {};
}

// One key alone is linearizable, whenever its version was applied.
bool Attempt::State::needs_confirmation() const {
  const auto& all = reads.all();
  return reads.is_uncertain() && options.isolation == Isolation::kSerializable &&
         (all.size() > 1 || (!all.empty() && !all.begin()->first.second.empty()));
}

void Attempt::State::commit(CommitAs how, Done done) {
  if (auto sound = check_writes(); !sound) return done(fail(std::move(sound.error())));
  how.takes_place &= writes.empty() && is_single_partition() && !reads.all().empty();
  // A range is compared by its sum, for which its partition needs an entry.
  const auto has_sum = [](const auto& read) { return read.second.sum.has_value(); };
  how.records_outcome |= how.takes_place && std::ranges::any_of(reads.all(), has_sum);
  const CommitSize size = commit_size();
  if (size.ephemeral_bytes > 0) {
    how.in_pieces |= size.bytes + size.ephemeral_bytes > kEntryBytesMax;
    for (const Included& each : included) reads.note_key(each.state->reads.first_key());
    return send_commit(std::move(how), size, std::move(done));
  }
  // One request confirms only so many reads, and ends no reservation.
  const bool confirms_in_pieces =
      size.is_large() && (is_single_partition() || needs_confirmation() || earlier_.is_reserved);
  const bool only_reads = writes.empty() && !how.records_outcome && !reads.has_conditions() &&
                          !how.takes_place && !confirms_in_pieces;
  const bool has_one_time = !snapshot.has_several_times() || reads.all().empty();
  if (only_reads && (is_single_partition() || has_one_time))
    return end_reading(how.anchor, std::move(done));
  send_commit(std::move(how), size, std::move(done));
}

void Attempt::State::check_reads(Callback<void(Result<bool>)> done) {
  const bool is_mixed =
      is_single_partition() ? options.checks_at_commit : snapshot.has_several_times();
  if (!is_mixed && (is_single_partition() || !needs_confirmation())) return done(true);
  writes = {};
  if (!is_single_partition()) reads.drop_conditions();
  commit({}, [is_mixed, done = std::move(done)](Result<std::optional<Committed>> checked) mutable {
    if (checked) return done(checked->has_value());
    if (!is_mixed) return done(true);  // it has read one snapshot
    if (did_it_happen(checked.error().code) == Happened::kUnknown)
      checked = fail(ErrorCode::kUnavailable, "the reads of the transaction could not be checked");
    done(fail(std::move(checked.error())));
  });
}

void Attempt::State::end_reading(const std::string& anchor, Done done) {
  // Its reads were not confirmed while it might still write.
  if (is_single_partition() && !reads.all().empty())
    return read_single_partition(
        reads.all().contains({partition::position_of(anchor), {}}) ? anchor : reads.first_key(),
        /*checks_only=*/true,
        [self = shared_from_this(), done = std::move(done)](Result<Reply> reply) mutable {
          if (reply) self->release_claims();
          if (reply) return done(Committed{.version = reply->version});
          if (self->has_conflict_) return done(std::nullopt);
          done(fail(std::move(reply.error())));
        });
  if (!snapshot.has_several_times() && needs_confirmation()) return confirm(std::move(done));
  release();
  done(Committed{.version = snapshot.at()});
}

void Attempt::State::confirm(Done done) {
  Restart failed{.failures = earlier_.failures + 1,
                 .certain = reads.ranges(),
                 .listed_at = next_.listed_at,
                 .due_rounds = next_.due_rounds};
  const Timestamp at = reads.all().begin()->second.at;
  Request request{
      .kind = kConfirm, .key = reads.first_key(), .timeout = options.timeout, .age = age_};
  request.body = confirm_body(at, failed.certain, options.runs_once ? 0 : failed.failures);
  sender.ask(std::move(request), [self = shared_from_this(), at, failed = std::move(failed),
                                  done = std::move(done)](Result<Reply> reply) mutable {
    self->release();
    if (!reply) return done(fail(std::move(reply.error())));
    if (reply->done) return done(Committed{.version = at});
    self->next_ = std::move(failed);
    self->next_.at = reply->version;
    done(std::nullopt);
  });
}

void Attempt::State::send_commit(CommitAs how, CommitSize size, Done done) {
  Request request{.kind = kCommit, .writes = true, .key = how.anchor, .timeout = options.timeout};
  if (request.key.empty()) request.key = writes.empty() ? reads.first_key() : writes.first_key();
  if (options.restarts) request.timeout = std::max(options.timeout, kCommitTimeoutMin);
  auto on_reply = [self = shared_from_this(), done = std::move(done)](Result<Reply> reply) mutable {
    done(self->on_commit(std::move(reply)));
  };
  if (!is_single_partition()) reads.seal(snapshot.at());
  // Lost pieces abort a commit, but only a conflict may end a small one that writes nothing.
  const bool may_abort = !writes.empty() || options.restarts;
  if (size.is_large() || how.in_pieces || (may_abort && FAULT_POINT(small_commit_goes_in_pieces)))
    return send_pieces(sender, std::move(request), pieces(std::move(how), size),
                       std::move(on_reply));
  request.body = body(how, nullptr);
  sender.ask(std::move(request), std::move(on_reply));
}

Result<std::optional<Committed>> Attempt::State::on_commit(Result<Reply> reply) {
  if (reply && reply->done) {
    locks.on_committed(writes);
    claims.on_committed(writes);
  }
  reply && !reply->done ? locks.release(age_) : release();
  if (!reply) return fail(std::move(reply.error()));
  if (reply->done)
    return Committed{
        .version = reply->version, .replayed = reply->replayed, .note = std::move(reply->body)};
  if (!age_) age_ = reply->age;
  const bool is_large = commit_size().is_large();
  if (writes.empty() && !reads.has_conditions() && is_large) next_.failures = earlier_.failures + 1;
  next_.is_reserved = reply->age && is_large;
  constexpr char kConflictVerdict = 4;  // partition::Verdict
  if (reply->body.starts_with(kConflictVerdict)) next_.conflict = reply->body.substr(1);
  has_met_a_lock_ = reply->body == kLockedBody;
  return std::nullopt;
}

}  // namespace kahuna::txn
