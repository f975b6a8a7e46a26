// The automatic locks of an Attempt (kahuna/node/transactions/README.md).
#include "kahuna/txn/attempt_state.h"

namespace kahuna::txn {

void Attempt::State::send_read(Request request, Callback<void(Result<Reply>)> done) {
  // A read with an age aborts younger transactions. Only explicit locks and reservations need
  // that against deadlock.
  if (!takes_automatic_locks() || restart.is_reserved) request.age = age;
  if (!options.queues) return sender.ask(std::move(request), std::move(done));
  std::optional<std::set<Range>> earlier = add_queue(request);
  ++reads_open;
  auto on_reply = [self = shared_from_this(), key = request.key, earlier = std::move(earlier),
                   number = ++reads_sent, done = std::move(done)](Result<Reply> reply) mutable {
    --self->reads_open;
    if (!reply || !earlier || reply->queued == Queued::kNo) return done(std::move(reply));
    const auto was_validated = [&](const auto& read) {
      return read.second.at == kLatest || earlier->contains(read.first);
    };
    const bool may_move = number == self->reads_sent && self->locks_taken == 0 &&
                          std::ranges::all_of(self->reads, was_validated);
    Result<> queued = self->on_queued(key, *reply, may_move);
    queued ? done(std::move(reply)) : done(fail(std::move(queued.error())));
  };
  sender.ask(std::move(request), std::move(on_reply));
}

std::optional<std::set<Attempt::State::Range>> Attempt::State::add_queue(Request& request) const {
  if (!takes_automatic_locks() || request.limit > 0 || reads_open > 0 || restart.is_reserved ||
      reads.size() > kQueuedReadsMax || !restart.certain.empty())
    return std::nullopt;
  const Range range{partition::position_of(request.key), {}};
  if (const auto claim = claims.find(range);
      reads.contains(range) || (claim != claims.end() && claim->second.held))
    return std::nullopt;
  std::set<Range> earlier;
  for (const auto& [each, read] : reads)
    if (read.at != kLatest) earlier.insert(each);
  // A read that has waited for the timestamp is sent before the first one is recorded.
  if (reads.empty() && reads_sent > 0 && !is_single_partition())
    earlier.insert({partition::position_of(first_read), {}});
  const auto held =
      std::ranges::count_if(claims, [](const auto& each) { return each.second.held; });
  request.value = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Read>> list;
    for (const Range& each : earlier) {
      const auto from = bytes_in(builder, each.first), to = bytes_in(builder, each.second);
      list.push_back(CreateRead(builder, from, to));
    }
    return CreateQueue(builder, age.value(), builder.CreateVector(list),
                       static_cast<uint32_t>(held), has_claimed);
  });
  return earlier;
}

Result<> Attempt::State::on_queued(const std::string& key, const Reply& reply, bool may_move) {
  if (!age) age = reply.age;
  claims[{partition::position_of(key), {}}] = {.exclusive = true, .held = true};
  const bool moves = at && !is_single_partition() && reply.at != at;
  if (reply.queued != Queued::kLocked || (moves && !may_move)) {
    has_conflict = true;
    next.conflict = reply.queued == Queued::kLocked ? key : reply.value;
    return conflict_error();
  }
  if (!moves) return {};
  at = reply.at;
  for (auto& [range, read] : reads)
    if (read.at != kLatest) read.at = at;
  return {};
}

Request Attempt::State::claims_request(bool releases) const {
  // The key only chooses the node that sends the claims to their partitions.
  Request request{.kind = static_cast<uint8_t>(wire::RequestKind::TxnClaim),
                  .timeout = releases ? kCommitTimeoutMin : options.timeout};
  request.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<Claim>> list;
    for (const auto& [range, claim] : claims) {
      if (releases && !claim.held) continue;
      if (request.key.empty() && range.second.empty()) request.key = partition::key_of(range.first);
      const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
      list.push_back(CreateClaim(builder, from, to, claim.exclusive, claim.held));
    }
    return CreateClaims(builder, age.value(), builder.CreateVector(list), !is_single_partition(),
                        releases);
  });
  if (request.key.empty()) request.key = options.bucket + "/";
  return request;
}

void Attempt::State::release_claims() {
  if (options.restarts && (restart.is_reserved || next.is_reserved)) {
    restart.is_reserved = next.is_reserved = false;
    std::string body = make_body([&](auto& builder) {
      return CreateClaims(builder, age.value(), 0, false, /*releases=*/true);
    });
    sender.ask({.kind = static_cast<uint8_t>(wire::RequestKind::TxnClaim),
                .key = "/",
                .body = std::move(body),
                .timeout = kCommitTimeoutMin},
               [](const Result<Reply>&) {});
  }
  if (std::ranges::none_of(claims, [](const auto& each) { return each.second.held; })) return;
  sender.ask(claims_request(/*releases=*/true), [](const Result<Reply>&) {});
  for (auto& [range, claim] : claims) claim.held = false;
}

ClaimSet Attempt::State::next_claims() const {
  constexpr size_t kBytesMax = size_t{1} << 20;
  ClaimSet all;
  size_t size = 0;
  const auto add = [&](const Range& range, ClaimState claim) {
    // A collection's root stands for its pages.
    const std::string key = partition::key_of(range.first);
    if (key.starts_with(partition::kLockPrefix) || !partition::owner_of_page(key).empty()) return;
    if (!all.contains(range)) {
      size += range.first.size() + range.second.size();
      if (size > kBytesMax || all.size() + kQueuedReadsMax + 1 >= kClaimsMax) return;
    }
    all[range].exclusive |= claim.exclusive;
    all[range].held |= claim.held;
  };
  for (const auto& [range, claim] : claims) add(range, claim);
  for (const auto& write : writes)
    add({partition::position_of(write.first), {}}, {.exclusive = true});
  if (validates_reads() || has_conflict)
    for (const auto& read : reads) add(read.first, {});
  return all;
}

void Attempt::renew_claims() {
  if (state_->has_claimed)
    state_->sender.ask(state_->claims_request(/*releases=*/false), [](const Result<Reply>&) {});
}

void Attempt::claim(Callback<void(Result<ContendedKeys>)> done) {
  if (state_->claims.empty() || MUTANT(retry_claims_nothing)) return done(ContendedKeys());
  auto on_reply = [state = state_, done = std::move(done)](Result<Reply> reply) mutable {
    for (auto& [range, claim] : state->claims) claim.held = reply && reply->done;
    if (!reply) return done(fail(std::move(reply.error())));
    if (!state->age) state->age = reply->age;
    if (!reply->done) {
      state->has_conflict = true;
      state->next.conflict = std::move(reply->value);
      return done(conflict_error());
    }
    state->has_claimed = true;
    if (!state->is_single_partition()) state->at = reply->version;
    ContendedKeys keys;
    if (const auto met = Body<Claims>::read(reply->body))
      for (const Claim* each : all((*met)->claims()))
        if (!each->to()) keys.push_back(partition::key_of(view_of(each->from())));
    done(std::move(keys));
  };
  state_->sender.ask(state_->claims_request(/*releases=*/false), std::move(on_reply));
}

}  // namespace kahuna::txn
