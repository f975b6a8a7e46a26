// Claims: the locks of a whole attempt, in the order of their partitions.
#include <algorithm>
#include <set>

#include "kahuna/node/transactions/automatic_locks.h"
#include "kahuna/node/transactions/reservations.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "runtime/sync.h"
#include "runtime/timer.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

auto put_claims(flatbuffers::FlatBufferBuilder& builder, const std::vector<LockRange>& ranges) {
  std::vector<flatbuffers::Offset<txn::Claim>> list;
  for (const LockRange& each : ranges) {
    const auto from = bytes_in(builder, each.from), to = bytes_in(builder, each.to);
    list.push_back(txn::CreateClaim(builder, from, to, each.exclusive));
  }
  return builder.CreateVector(list);
}

Response claimed(Timestamp version, const std::vector<LockRange>& met) {
  return {.answer = Answer::kDone, .version = version, .body = make_body([&](auto& builder) {
                                                         return txn::CreateClaims(
                                                             builder, 0, put_claims(builder, met));
                                                       })};
}

Result<Body<txn::Claims>> claims_in(const Request& request) {
  auto body = Body<txn::Claims>::read(request.command.body);
  if (!body || all((*body)->claims()).size() > txn::kClaimsMax)
    return fail(ErrorCode::kInvalid, "the transaction is malformed");
  for (const txn::Claim* each : all((*body)->claims()))
    RETURN_IF_ERROR(validate(CheckedRead{text_of(each->from()), text_of(each->to())}));
  return *std::move(body);
}

// The next attempt's scan with a limit may end at a later key, as when workers take the first job
// of a bucket. So its claim reaches the bucket's end. A range is exclusive if a key of it is.
LockRange range_to_lock(const txn::Claim& claim, const std::set<std::string_view>& exclusive) {
  LockRange range{text_of(claim.from()), text_of(claim.to()), claim.exclusive()};
  if (range.to.empty()) return range;
  // A writer's next attempt may create any name with that prefix.
  if (partition::is_prefix_range(range.from)) {
    range.exclusive |= !exclusive.empty();
    return range;
  }
  if (range.to.ends_with(std::string_view("\0\2", 2))) {
    const std::string last = partition::first_key_at(range.to.substr(0, range.to.size() - 2));
    const std::string bucket(partition::space_of(last));
    if (last.contains('/'))
      range.to = std::max(range.to, partition::position_in(bucket, bucket + "0"));
  }
  const auto inside = exclusive.lower_bound(range.from);
  range.exclusive |= inside != exclusive.end() && *inside < range.to;
  return range;
}

}  // namespace

class AutomaticLocks::Claiming {
 public:
  Claiming(AutomaticLocks& owner, const txn::Claims& claims, bool ephemeral, Time deadline)
      : router_(owner.messages_.cluster()),
        age_(claims.age() != 0 ? Timestamp(claims.age()) : owner.locks_.new_age()),
        client_(claims.client()),
        ephemeral_(ephemeral),
        has_no_writes_(claims.has_no_writes()),
        is_turn_(claims.is_turn()),
        may_renew_(!has_no_writes_ && !is_turn_),
        deadline_(deadline) {
    std::map<std::string_view, Part> parts;  // by the partition's start
    std::set<std::string_view> exclusive;
    for (const txn::Claim* claim : all(claims.claims()))
      if (claim->exclusive()) exclusive.insert(view_of(claim->from()));
    const partition::Map& map = *owner.service_.view().map();
    for (const txn::Claim* claim : all(claims.claims())) {
      const LockRange range = range_to_lock(*claim, exclusive);
      for (auto& [id, pieces] : by_partition(map, {{range.from, range.to}}, ephemeral)) {
        Part& part = parts[map.find(id)->start];
        part.partition = id;
        part.is_held |= claim->held();
        part.ranges.push_back(
            {std::move(pieces.front().from), std::move(pieces.front().to), range.exclusive});
      }
    }
    for (auto& [start, part] : parts) parts_.push_back(std::move(part));
    // The client of a reservation does not know its partitions.
    if (claims.renews() && !claims.claims())
      for (const partition::Descriptor& each : map) parts_.push_back({.partition = each.id});
  }

  Timestamp age() const { return age_; }

  void release_from(size_t first, bool has_ended = false) {
    for (size_t i = first; i < parts_.size(); ++i)
      if (std::exchange(parts_[i].is_held, false))
        router_.send(request(i, has_ended ? How::kEnd : How::kRelease), deadline_,
                     [](Response&&) {});
  }

  // Both lock nothing.
  void renew() { notify_all(How::kRenew); }
  void report_loss() { notify_all(How::kLost); }

  // kDone has the newest version of all ranges. After any other response nothing is held.
  Response take(Suspend s) {
    Timer renewal(s.fibers().clock());
    // A turn's first part lasts kShortLock. Its client needs the rest of that time.
    constexpr Duration kLaterPartsMax = kShortLock * 3 / 4;
    Time until = deadline_;
    // Most partitions of a wide transaction are free, and need not be asked one by one.
    constexpr size_t kInTurnMax = 2, kWideRoundsMax = 3;
    for (size_t next = 0, rounds = 0; next < parts_.size(); ++next) {
      // A leader of 0.5.0 cannot release the parts of a turn.
      if (!is_turn_ && parts_.size() - next > kInTurnMax && rounds++ < kWideRoundsMax)
        next = try_all(s, next);
      if (next == parts_.size()) break;
      release_from(next + 1);
      if (next > 0 && may_renew_ && !renewal.is_pending()) keep_held(renewal);
      if (next == 1 && is_turn_) until = std::min(until, router_.now() + kLaterPartsMax);
      Response response = router_.call(s, request(next, How::kWait), until);
      if (note(next, response)) continue;
      release_from(0);
      return response;
    }
    shorten_earlier_parts();
    return claimed(newest_, met_);
  }

 private:
  enum class How : uint8_t { kWait, kTry, kRenew, kLost, kShorten, kRelease, kEnd };
  struct Part {
    PartitionId partition;
    std::vector<LockRange> ranges = {};
    bool is_held = false;
  };

  Request request(size_t place, How how) const {
    const Part& part = parts_[place];
    std::vector<LockRange> all;
    for (size_t i = 0; how == How::kLost && i < parts_.size(); ++i)
      all.insert(all.end(), parts_[i].ranges.begin(), parts_[i].ranges.end());
    const std::vector<LockRange>& ranges = how == How::kLost ? all : part.ranges;
    Request its = txn_request(
        partition::kTxnAcquire, {}, {}, make_body([&](auto& builder) {
          const bool waits = how == How::kWait;
          return txn::CreateClaims(
              builder, age_.value(), how < How::kRelease ? put_claims(builder, ranges) : 0, false,
              how == How::kEnd, waits && place > 0, waits && place + 1 == parts_.size(),
              how == How::kTry, how == How::kRenew, has_no_writes_, how == How::kLost, is_turn_,
              client_, how == How::kShorten);
        }));
    its.partition = part.partition;
    its.ephemeral = ephemeral_;
    its.regroups = true;
    return its;
  }

  // The earlier parts must outlast the wait for a later one.
  void keep_held(Timer& timer) {
    timer.start_after(kShortLock / 2, [this, &timer] {
      for (size_t i = 0; i < parts_.size(); ++i)
        if (parts_[i].is_held) router_.send(request(i, How::kRenew), deadline_, [](Response&&) {});
      keep_held(timer);
    });
  }

  void shorten_earlier_parts() {
    for (size_t i = 0; is_turn_ && i + 1 < parts_.size(); ++i)
      if (parts_[i].is_held) router_.send(request(i, How::kShorten), deadline_, [](Response&&) {});
  }

  void notify_all(How how) {
    for (size_t i = 0; i < parts_.size(); ++i)
      router_.send(request(i, how), deadline_, [](Response&&) {});
  }

  bool note(size_t place, const Response& response) {
    parts_[place].is_held = response.answer == Answer::kDone;
    newest_ = std::max(newest_, response.version);
    if (const auto met = Body<txn::Claims>::read(response.body))
      for (const txn::Claim* each : all((*met)->claims())) met_.push_back({text_of(each->from())});
    return parts_[place].is_held;
  }

  // Returns the first part that was not free.
  size_t try_all(Suspend s, size_t first) {
    SOMETIMES(claim_asks_many_partitions_at_once);
    std::vector<Request> requests;
    for (size_t i = first; i < parts_.size(); ++i) requests.push_back(request(i, How::kTry));
    size_t refused = parts_.size();
    for (const Response& response : router_.call_all(s, std::move(requests), deadline_)) {
      if (!note(first, response)) refused = std::min(refused, first);
      ++first;
    }
    return refused;
  }

  Router& router_;
  const Timestamp age_;
  const uint64_t client_;
  const bool ephemeral_, has_no_writes_, is_turn_, may_renew_;
  const Time deadline_;
  std::vector<Part> parts_;
  Timestamp newest_;
  std::vector<LockRange> met_;
};

Result<Response> AutomaticLocks::claim(Suspend s, Call& call, Time deadline) {
  const Request& request = call.request;
  ASSIGN_OR_RETURN(const auto claims, claims_in(request));
  if (claims->is_turn()) return fail(ErrorCode::kInvalid, "only a node claims a turn");
  if (claims->releases() && !claims->claims()) {  // a large transaction has ended
    for (const partition::Descriptor& each : *service_.view().map())
      messages_.cluster().send(ReservedKeys().request(each.id, Timestamp(claims->age()), {}),
                               deadline, [](Response&&) {});
    return Response{.answer = Answer::kDone};
  }
  Claiming claiming(*this, *claims, request.ephemeral, deadline);
  if (claims->releases()) claiming.release_from(0, /*has_ended=*/true);
  if (claims->renews()) claiming.renew();
  if (claims->has_lost()) claiming.report_loss();
  if (claims->releases() || claims->renews() || claims->has_lost())
    return Response{.answer = Answer::kDone};
  // The timestamp arrives during the wait, and not while the locks are held.
  const auto issued = std::make_shared<std::pair<Timestamp, Notify>>();
  if (claims->snapshot())
    timestamps_.request(
        [issued](Timestamp at) {
          issued->first = at;
          issued->second.all();
        },
        deadline);
  Response response = claiming.take(s);
  if (!call.responder->is_there()) claiming.release_from(0);
  response.age = claiming.age();
  response.route.reset();
  if (response.answer != Answer::kDone || !claims->snapshot()) return response;
  if (!issued->first && !issued->second.wait(s, deadline))
    return fail(ErrorCode::kTimeout, "the cluster's clock did not answer in time");
  ASSIGN_OR_RETURN(response.version, snapshot_with(s, response.version, issued->first, deadline));
  return response;
}

bool AutomaticLocks::claim_turn(Suspend s, const LockRequest& turn) {
  SOMETIMES(turn_takes_several_keys);
  const std::string body = make_body([&](auto& builder) {
    const auto list = put_claims(builder, turn.ranges);
    txn::ClaimsBuilder claims(builder);
    claims.add_age(turn.terms.age.value());
    claims.add_client(turn.terms.client);
    claims.add_claims(list);
    claims.add_is_turn(true);
    return claims.Finish();
  });
  Claiming claiming(*this, *Body<txn::Claims>::read_again(body), /*ephemeral=*/false, turn.until);
  return claiming.take(s).answer == Answer::kDone;
}

Duration AutomaticLocks::claim_lasts(const txn::Claims& claims,
                                     const std::vector<LockRange>& ranges) const {
  if (claims.has_no_writes()) return locks_.read_lock_lasts(ranges);
  const uint64_t now_ms = txn::millis_of(service_.view().marks().version);
  const uint64_t taken_ms = now_ms - std::min(now_ms, txn::millis_of(Timestamp(claims.age())));
  const Duration lasts =
      Duration::millis(static_cast<int64_t>(std::min<uint64_t>(taken_ms, kClaimMax.millis())));
  return std::min(kShortLock + lasts, kClaimMax);
}

Result<Response> AutomaticLocks::acquire(Suspend s, Call& call, Time deadline) {
  const Request& request = call.request;
  ASSIGN_OR_RETURN(const auto claims, claims_in(request));
  const Timestamp age(claims->age());
  const LockOwner owner = automatic_owner(age);
  if (!claims->claims()) {
    locks_.release(request.partition, owner, /*is_unused=*/claims->releases());
    return Response{.answer = Answer::kDone};
  }
  LockRequest wanted{.terms = {.kind = LockKind::kAutomatic,
                               .owner = owner,
                               .age = age,
                               .is_speculative = claims->has_no_writes()},
                     .until = end_of_wait(request),
                     .replaces = !claims->shortens()};
  std::vector<CheckedRead> reads;
  std::vector<LockRange> met;
  const LockTable* table = locks_.table(request.partition);
  for (const txn::Claim* claim : all(claims->claims())) {
    const CheckedRead& read =
        reads.emplace_back(CheckedRead{text_of(claim->from()), text_of(claim->to()), kLatest});
    wanted.ranges.push_back({lock_position(read.from, request.ephemeral),
                             lock_position(read.to, request.ephemeral), claim->exclusive()});
    if (request.ephemeral) wanted.piece = partition::space_start(read.from);
    if (const auto* its = service_.view().map()->find(request.partition);
        its && partition::is_prefix_range(read.from))
      wanted.piece = its->start;
    if (table && read.to.empty() && table->covers(read.from)) met.push_back({read.from});
  }
  if (claims->renews()) {
    SOMETIMES(slow_transaction_renews_its_locks);
    locks_.renew(request.partition, age, wanted.ranges);
  }
  if (claims->has_lost()) {
    wanted.terms.client = claims->client();
    locks_.on_conditional_write(wanted);
    locks_.on_lost(request.partition, wanted);
  }
  if (claims->renews() || claims->has_lost()) return Response{.answer = Answer::kDone};
  wanted.terms.lasts = claim_lasts(*claims, wanted.ranges);
  if (claims->is_turn() && !wanted.ranges.empty())
    wanted.terms = locks_.turn_terms(wanted.ranges.front().from, age, claims->client());
  const bool is_last = claims->is_last() || claims->shortens();
  wanted.terms.depth = is_last ? kLastClaimDepth : 0;
  wanted.terms.no_wait = claims->no_wait() || claims->shortens();
  // An earlier part of a speculative lock must outlast the wait for the later ones.
  if (Duration& lasts = wanted.terms.lasts; !is_last && lasts < kShortLock)
    lasts = claims->is_turn() ? kShortLock : std::min(lasts * 2, kShortLock);
  TxnLocks::Outcome locked = lock(s, request.partition, std::move(wanted));
  if (locked.end == TxnLocks::End::kNotLeader) return fail(locked.error());
  // The further parts of a turn would delay others in vain.
  if (locked.end > (claims->is_turn() ? TxnLocks::End::kGranted : TxnLocks::End::kSkipped))
    return Response{.answer = Answer::kNotSet, .value = std::move(locked.key)};
  if (claims->shortens()) return Response{.answer = Answer::kDone};
  if (request.ephemeral && !reads.empty()) {
    await_ephemeral_writes(s, partition::first_key_at(reads.front().from), deadline);
    return claimed({}, met);
  }
  const Result<Timestamp> newest = newest_version(s, request.partition, reads, age, deadline);
  if (newest) return claimed(*newest, met);
  locks_.release(request.partition, owner);
  return fail(newest.error());
}

}  // namespace kahuna::node
