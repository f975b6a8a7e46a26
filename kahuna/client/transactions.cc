#include "kahuna/client/transactions.h"

#include <algorithm>
#include <utility>

#include "kahuna/client/conflict_retries.h"
#include "kahuna/client/internal/plan_requests.h"
#include "kahuna/client/request.h"
#include "kahuna/txn/lost_result.h"
#include "runtime/timer.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kCommit = uint8_t(wire::RequestKind::Commit);

}  // namespace

// --- attempts ---

namespace {

// The attempts of one transaction. Its owner runs the body after each begin().
class Attempts : public std::enable_shared_from_this<Attempts> {
 public:
  using Ready = Callback<void(Result<>)>;
  using Outcome = Result<std::optional<Committed>>;

  Attempts(Host& host, Client& client, TransactionOptions options)
      : host_(host),
        client_(client),
        options_(std::move(options)),
        retries_(host, client, options_.timeout) {
    options_.restarts = options_.queues = true;
  }

  Transaction& current() { return *attempt_; }

  // Makes the next attempt. After a conflict it waits for the locks of its keys.
  void begin(Ready ready) {
    if (!attempt_) {
      replace();
      begin_body(kLockRenewal);
      return ready({});
    }
    retries_.extend(attempt_->extra_time());
    if (retries_.left() <= Duration()) return time_out(std::move(ready));
    // Locks do not help against a condition that never holds.
    constexpr int kImmediateRetriesMax = 8;
    // A pause would give up the reservation.
    const txn::Restart& restart = attempt_->restart();
    if (++retries_made_ <= kImmediateRetriesMax && (restart.is_reserved || !restart.claims.empty()))
      return claim(std::move(ready));
    pause(std::move(ready), /*claims=*/true);
  }

  // `ended` is the result of the body. nullopt: a conflict.
  void end(Result<> ended, Callback<void(Outcome)> done) {
    renewal_.cancel();
    longest_body_ = std::max(longest_body_, host_.clock->now() - body_began_);
    if (attempt_->is_overtaken()) {
      attempt_->unlock();
      return done(std::nullopt);
    }
    auto finish = [self = shared_from_this(), done = std::move(done)](Outcome outcome) mutable {
      if (!outcome) self->attempt_->give_up();
      done(std::move(outcome));
    };
    if (ended) return attempt_->commit(std::move(finish));
    // A transient error says nothing about the keys.
    if (may_retry(ended.error().code) != Retry::kNever)
      return finish(fail(std::move(ended.error())));
    attempt_->check_reads(
        [error = std::move(ended.error()), finish = std::move(finish)](Result<bool> holds) mutable {
          if (holds && !*holds) return finish(std::nullopt);
          finish(fail(std::move(holds ? error : holds.error())));
        });
  }

 private:
  // A claim lasts 250 ms or more, and an explicit lock 15 seconds.
  static constexpr Duration kClaimRenewal = Duration::millis(100);
  static constexpr Duration kLockRenewal = Duration::seconds(3);

  void begin_body(Duration renewal) {
    body_began_ = host_.clock->now();
    renew_every(renewal);
  }

  // The body may be waiting for its own claims, in a request outside of the transaction.
  bool may_block_itself() const {
    return client_.has_open_operations() &&
           host_.clock->now() - body_began_ > Duration::seconds(1) + longest_body_ * 2;
  }

  void renew_every(Duration period) {
    renewal_.start_after(period, [this, period, alive = client_.alive()] {
      if (alive.expired() || retries_.left() <= Duration()) return;
      // Explicit locks stay, at their own pace.
      if (period == kClaimRenewal && may_block_itself()) return renew_every(kLockRenewal);
      period == kClaimRenewal ? attempt_->renew_claims() : attempt_->renew_explicit_locks();
      renew_every(period);
    });
  }

  void replace() {
    options_.timeout = std::max(retries_.left(), Duration::millis(1));
    if (attempt_) earlier_.push_back(std::move(attempt_));
    if (earlier_.empty()) {
      attempt_ = std::make_unique<Transaction>(client_, options_);
      return;
    }
    txn::Restart restart = earlier_.back()->restart();
    // The first claims are enough for a quick body.
    if (restart.has_no_writes && retries_made_ > 1 &&
        (!options_.bucket.empty() || options_.one_partition))
      protect_reads(restart);
    attempt_ = std::make_unique<Transaction>(client_, options_, earlier_.back()->age(),
                                             std::move(restart));
    std::erase_if(earlier_, [](const auto& each) { return !each->has_open_requests(); });
  }

  // Without a snapshot every write ends the attempt, and the short claims of a reader may expire
  // before its last read. So it takes a snapshot. Ephemeral keys have none, and get long claims.
  void protect_reads(txn::Restart& restart) {
    if (client_.is_ephemeral()) {
      restart.has_no_writes = false;
      return;
    }
    options_.bucket.clear();
    options_.one_partition = false;
    if (options_.read_only) restart.claims.clear();
  }

  void claim(Ready ready) {
    replace();
    attempt_->claim([self = shared_from_this(), ready = std::move(ready)](
                        const Result<Transaction::ContendedKeys>& claimed) mutable {
      if (claimed) self->begin_body(kClaimRenewal);
      if (claimed) return ready({});
      if (self->attempt_->is_overtaken()) return self->begin(std::move(ready));
      // Such as on a cluster that has no automatic locks yet.
      self->pause(std::move(ready), /*claims=*/false);
    });
  }

  void pause(Ready ready, bool claims) {
    const std::optional<Time> next = retries_.next();
    if (!next) return time_out(std::move(ready));
    attempt_->give_up();
    host_.clock->call_at(*next, [self = shared_from_this(), alive = client_.alive(), claims,
                                 ready = std::move(ready)]() mutable {
      if (alive.expired()) return;
      if (claims) return self->claim(std::move(ready));
      self->begin_body(kLockRenewal);
      ready({});
    });
  }

  void time_out(Ready ready) {
    attempt_->give_up();
    ready(fail(ConflictRetries::over(attempt_->restart().conflict)));
  }

  Host& host_;
  Client& client_;
  TransactionOptions options_;
  ConflictRetries retries_;
  std::unique_ptr<Transaction> attempt_;
  // The callbacks of their reads may still refer to them.
  std::vector<std::unique_ptr<Transaction>> earlier_;
  int retries_made_ = 0;
  Time body_began_;
  Duration longest_body_;
  Timer renewal_{*host_.clock};  // runs while the body does
};

struct Run : std::enable_shared_from_this<Run> {
  std::shared_ptr<Attempts> attempts;
  TransactionBody body;
  Callback<void(Result<Committed>)> done;

  void begin() {
    attempts->begin([self = shared_from_this()](Result<> ready) {
      if (!ready) return self->finish(fail(std::move(ready.error())));
      self->body(self->attempts->current(),
                 [self](Result<> ended) { self->end(std::move(ended)); });
    });
  }
  void end(Result<> ended) {
    attempts->end(std::move(ended), [self = shared_from_this()](Attempts::Outcome outcome) {
      if (!outcome) return self->finish(fail(std::move(outcome.error())));
      *outcome ? self->finish(**outcome) : self->begin();
    });
  }
  void finish(Result<Committed> result) { std::exchange(done, {})(std::move(result)); }
};

}  // namespace

void run(Host& host, Client& client, TransactionOptions options, TransactionBody body,
         Callback<void(Result<Committed>)> done) {
  const auto its = std::make_shared<Run>();
  its->attempts = std::make_shared<Attempts>(host, client, std::move(options));
  its->body = std::move(body);
  its->done = std::move(done);
  its->begin();
}

Result<Committed> run(Suspend s, Host& host, Client& client, TransactionOptions options,
                      const std::function<Result<>(Suspend s, Transaction&)>& body) {
  const auto attempts = std::make_shared<Attempts>(host, client, std::move(options));
  for (;;) {
    RETURN_IF_ERROR(await<Result<>>(s, [&](auto done) { attempts->begin(std::move(done)); }));
    Result<> ended = body(s, attempts->current());
    ASSIGN_OR_RETURN(std::optional<Committed> committed,
                     await<Attempts::Outcome>(
                         s, [&](auto done) { attempts->end(std::move(ended), std::move(done)); }));
    if (committed) return *committed;
  }
}

// --- known beforehand ---

namespace {

// The first key that it may write, or else any.
std::string anchor_of(const Plan& plan) {
  for (const auto* steps : {&plan.then, &plan.otherwise})
    for (const Step& step : *steps)
      if (step.what != Step::What::kGet) return step.key;
  if (!plan.conditions.empty()) return plan.conditions[0].key;
  for (const auto* steps : {&plan.then, &plan.otherwise})
    if (!steps->empty()) return steps->front().key;
  return {};
}

Result<PlanReply> plan_reply(const Reply& reply) {
  constexpr uint64_t kReadTtlMsMax = uint64_t{1} << 42;  // beyond 100 years
  // The largest plan has more results than Body::read() accepts.
  flatbuffers::Verifier verifier(reinterpret_cast<const uint8_t*>(reply.body.data()),
                                 reply.body.size());
  if (reply.body.empty() || !verifier.VerifyBuffer<txn::Results>(nullptr)) return strange();
  const auto body = Body<txn::Results>::read_again(reply.body);
  PlanReply answer{.held = body->held(), .version = reply.version, .replayed = reply.replayed};
  if (body->results())
    for (const txn::Found* each : *body->results())
      answer.results.push_back(
          {.done = each->done(),
           .value = {.value = std::string(view_of(each->value())),
                     .revision = Revision(each->revision()),
                     .version = Timestamp(each->version())},
           .created = Timestamp(each->created()),
           .created_revision = Revision(each->created_revision()),
           .ttl = Duration::millis(static_cast<int64_t>(std::min(each->ttl_ms(), kReadTtlMsMax))),
           .lease = each->lease()});
  return answer;
}

struct Planned : std::enable_shared_from_this<Planned> {
  Host& host;
  Client& client;
  const std::shared_ptr<const Plan> plan;
  const txn::CommitSize size;
  Callback<void(Result<PlanReply>)> done;
  ConflictRetries retries;

  Planned(Host& h, Client& c, std::shared_ptr<const Plan> its_plan, txn::CommitSize its_size,
          Duration timeout, Callback<void(Result<PlanReply>)> d)
      : host(h),
        client(c),
        plan(std::move(its_plan)),
        size(its_size),
        done(std::move(d)),
        retries(h, c, timeout) {}

  static bool has_only(const std::vector<Step>& steps, Step::What what) {
    return std::ranges::all_of(steps, [what](const Step& step) { return step.what == what; });
  }

  // The cluster stores no results of puts, and none of a plan that only reads.
  void finish(Result<PlanReply> reply) {
    if (!reply || !reply->results.empty()) return done(std::move(reply));
    const std::vector<Step>& steps = reply->held ? plan->then : plan->otherwise;
    if (has_only(steps, Step::What::kPut))
      reply->results.assign(steps.size(), {.done = true});
    else if (has_only(plan->then, Step::What::kGet) && has_only(plan->otherwise, Step::What::kGet))
      return retries.left() > Duration() ? begin() : done(fail(ConflictRetries::over()));
    else if (!plan->accepts_lost_results)
      reply = fail(txn::lost_result());
    done(std::move(reply));
  }

  void begin() {
    Request request{.kind = kCommit,
                    .writes = true,
                    .key = anchor_of(*plan),
                    .timeout = std::max(retries.left(), Duration::millis(1))};
    send_plan(client, std::move(request), plan, size,
              [self = shared_from_this()](Result<Reply> reply) {
                if (!reply) return self->done(fail(std::move(reply.error())));
                if (reply->done) return self->finish(plan_reply(*reply));
                if (self->size.is_large())
                  self->retries.extend(txn::time_for(self->size.items, self->size.bytes));
                const auto again = self->retries.next();
                if (!again) return self->done(fail(ConflictRetries::over()));
                self->host.clock->call_at(*again, [self, alive = self->client.alive()] {
                  if (!alive.expired()) self->begin();
                });
              });
  }
};

}  // namespace

void carry_out(Host& host, Client& client, Plan plan, std::optional<Duration> timeout,
               Callback<void(Result<PlanReply>)> done) {
  carry_out_shared(host, client, std::make_shared<const Plan>(std::move(plan)), timeout,
                   std::move(done));
}

void carry_out_shared(Host& host, Client& client, std::shared_ptr<const Plan> plan,
                      std::optional<Duration> timeout, Callback<void(Result<PlanReply>)> done) {
  const Result<txn::CommitSize> size = size_of(*plan);
  if (!size)
    return host.scheduler->post(
        [alive = client.alive(), error = size.error(), done = std::move(done)]() mutable {
          if (!alive.expired()) done(fail(std::move(error)));
        });
  std::make_shared<Planned>(host, client, std::move(plan), *size,
                            timeout.value_or(TransactionOptions().timeout), std::move(done))
      ->begin();
}

}  // namespace kahuna::client
