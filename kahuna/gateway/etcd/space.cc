#include "kahuna/gateway/etcd/space.h"

#include "kahuna/gateway/etcd/context.h"

namespace kahuna::gateway::etcd {
namespace {

// A renewal or a probe may be repeated, so it does not wait long for a leader that may be dead.
constexpr Duration kShortTimeout = Duration::seconds(1);
constexpr Duration kLocalTimeout = Duration::millis(500);
constexpr Duration kSizeAgeMax = Duration::millis(100);
constexpr Duration kLeaderlessAfter = Duration::seconds(3), kCutOffAfter = Duration::seconds(10);

}  // namespace

void Space::submit(Request operation, Done done, Duration timeout) {
  auto noted = [this, done = std::move(done)](Result<Reply> reply) mutable {
    note(reply);
    done(std::move(reply));
  };
  context_.keyspaces.send(name, std::move(operation), std::move(noted), timeout);
}

// A local read fails at once or not at all, so its timeout only ends the router's retries.
void Space::read_page(Request range, bool is_local, Done done) {
  context_.keyspaces.send(name, std::move(range), std::move(done),
                          is_local ? kLocalTimeout : kRequestTimeout, nullptr,
                          {.is_local = is_local, .is_one_page = true});
}

void Space::read_serializable(Request range, Done done, std::shared_ptr<MemoryCharge> charge,
                              size_t pairs_bytes_max) {
  auto read_locally = [this, range, charge, pairs_bytes_max](Done then) {
    auto on_local = [this, range, charge, pairs_bytes_max,
                     then = std::move(then)](Result<Reply> reply) mutable {
      if (is_served(reply)) return then(std::move(reply));
      context_.keyspaces.send(name, range, std::move(then), kRequestTimeout, charge,
                              {.pairs_bytes_max = pairs_bytes_max});
    };
    context_.keyspaces.send(name, range, std::move(on_local), kLocalTimeout, charge,
                            {.is_local = true, .pairs_bytes_max = pairs_bytes_max});
  };
  if (silent_since_ || !context_.service.leader_of(partition()))
    return read_locally(std::move(done));
  auto on_reply = [this, read_locally, done = std::move(done)](Result<Reply> reply) mutable {
    if (reply || may_retry(reply.error().code) == Retry::kNever) return done(std::move(reply));
    note_silence();
    read_locally(std::move(done));
  };
  context_.keyspaces.send(name, std::move(range), std::move(on_reply), kShortTimeout,
                          std::move(charge), {.pairs_bytes_max = pairs_bytes_max});
}

uint64_t Space::quota() const {
  const node::SharedQuotas& quotas = context_.service.view().quotas();
  return quotas.has_any() ? quotas.get()->of_keyspace(name) : 0;
}

bool Space::may_be_full() const {
  const uint64_t bytes_max = quota();
  return bytes_max > 0 &&
         (uint64_t(known_.bytes) >= bytes_max || context_.now() - known_at_ > kSizeAgeMax);
}

void Space::note(const Result<Reply>& reply) {
  if (!reply) return note_silence();
  const keyspace::Status& status = reply->status;
  if (status.id != 0 || reply->refusal == Refusal::kNoKeyspace) silent_since_.reset();
  if (status.id == 0) return;
  const uint64_t term = status.id == known_.id ? known_.term : 0;
  if (status.id != known_.id || status.revision >= known_.revision) known_ = status;
  known_.term = std::max(term, status.term);
  known_at_ = context_.now();
  if (std::exchange(has_set_history_, true) || name != keyspace::kDefaultName) return;
  if (const int64_t seconds = context_.options.history_seconds; seconds != status.history_seconds)
    submit({.what = Request::What::kSetHistory, .seconds = seconds},
           [this](const Result<Reply>& set) { has_set_history_ = set.has_value(); });
}

void Space::suspect() {
  if (!context_.service.leader_of(partition())) note_silence();
}

void Space::note_silence() {
  if (!silent_since_) silent_since_ = context_.now();
  if (!std::exchange(is_probing_, true)) context_.later(kRetryPause, [this] { probe(); });
}

void Space::probe() {
  is_probing_ = silent_since_ && !context_.is_closing;
  if (!is_probing_) return;
  const auto again = [this](const Result<Reply>&) {
    context_.later(kRetryPause, [this] { probe(); });
  };
  submit({.what = Request::What::kStatus}, again, kShortTimeout);
}

bool Space::is_leaderless() const {
  return silent_since_ && context_.now() - *silent_since_ >= kLeaderlessAfter;
}

bool Space::is_cut_off() const {
  return silent_since_ && context_.now() - *silent_since_ >= kCutOffAfter;
}

void Space::read_status(Done done, Duration timeout) {
  read_status_until(context_.now() + timeout, std::move(done));
}

void Space::read_status_until(Time deadline, Done done) {
  auto on_status = [this, deadline, done = std::move(done)](Result<Reply> status) mutable {
    if (!is_refused(status, Refusal::kNoKeyspace) || name != keyspace::kDefaultName)
      return done(std::move(status));
    auto on_created = [this, deadline, done = std::move(done)](Result<Reply> created) mutable {
      if (is_refused(created, Refusal::kKeyspaceExists)) created->refusal = Refusal::kNone;
      if (!is_refused(created, Refusal::kBeingDestroyed) || context_.now() >= deadline)
        return done(std::move(created));
      context_.later(kRetryPause, [this, deadline, done = std::move(done)]() mutable {
        read_status_until(deadline, std::move(done));
      });
    };
    submit({.what = Request::What::kCreate, .seconds = context_.options.history_seconds},
           std::move(on_created));
  };
  submit({.what = Request::What::kStatus}, std::move(on_status), deadline - context_.now());
}

void Space::read_status_batched(Shared done) {
  status_waiters_.push_back(std::move(done));
  if (status_waiters_.size() > 1) return;
  context_.defer([this] {
    read_status([waiters = std::exchange(status_waiters_, {})](const Result<Reply>& reply) mutable {
      for (Shared& each : waiters) each(reply);
    });
  });
}

void Space::renew(std::span<const int64_t> leases, Renewed done) {
  if (renewals_.empty())
    context_.defer([this] {
      for (Renewals& each : std::exchange(renewals_, {}))
        send_renewals(std::move(each), context_.now() + kRequestTimeout);
    });
  if (renewals_.empty() || renewals_.back().leases.size() + leases.size() > keyspace::kRenewalsMax)
    renewals_.emplace_back();
  Renewals& last = renewals_.back();
  last.leases.insert(last.leases.end(), leases.begin(), leases.end());
  last.callers.emplace_back(leases.size(), std::move(done));
}

void Space::send_renewals(Renewals renewals, Time deadline) {
  Request renewal{.what = Request::What::kRenew, .leases = renewals.leases};
  // The timeout grows, so that a slow leader can answer too.
  const Duration timeout = std::max(kShortTimeout, context_.now() + kRequestTimeout - deadline);
  auto done = [this, deadline, renewals = std::move(renewals)](Result<Reply> reply) mutable {
    if (!reply && context_.now() < deadline && !context_.is_closing)
      return context_.later(kRetryPause,
                            [this, deadline, renewals = std::move(renewals)]() mutable {
                              send_renewals(std::move(renewals), deadline);
                            });
    if (!reply) reply.error().code = ErrorCode::kUnknown;  // any attempt may have renewed them
    if (is_refused(reply, Refusal::kNoKeyspace)) {
      reply = Reply();
      for (const int64_t id : renewals.leases) reply->leases.push_back({id});
    }
    size_t first = 0;
    for (auto& [count, renewed] : renewals.callers) {
      renewed(reply, is_served(reply) ? std::span(reply->leases).subspan(first, count)
                                      : std::span<keyspace::Lease>());
      first += count;
    }
  };
  submit(std::move(renewal), std::move(done), timeout);
}

PartitionId Space::partition() const {
  return context_.service.view().partition_of(std::string(keyspace::kNamePrefix) + name);
}

uint64_t Space::cluster_id() const {
  return context_.cluster.value() ^ known_.id;
}

std::string Space::header(int64_t revision) const {
  constexpr size_t kUsualBytes = 480;
  std::string message;
  message.reserve(kUsualBytes);
  add_header(message, {cluster_id(), context_.self.value(), revision, known_.term});
  return message;
}

}  // namespace kahuna::gateway::etcd
