#include "kahuna/client/transactions.h"

#include <algorithm>
#include <utility>

#include "kahuna/client/conflict_retries.h"
#include "kahuna/client/request.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kCommit = uint8_t(wire::RequestKind::Commit);

uint64_t ttl_millis(std::optional<Duration> ttl) {
  return ttl ? static_cast<uint64_t>(std::max<int64_t>(ttl->nanos() / 1'000'000, 1)) : 0;
}

}  // namespace

// --- attempts ---

namespace {

struct Run : std::enable_shared_from_this<Run> {
  Host& host;
  Client& client;
  TransactionOptions options;
  TransactionBody body;
  Callback<void(Result<Committed>)> done;
  ConflictRetries retries;
  std::optional<Transaction> attempt;

  Run(Host& h, Client& c, TransactionOptions o, TransactionBody b,
      Callback<void(Result<Committed>)> d)
      : host(h),
        client(c),
        options(std::move(o)),
        body(std::move(b)),
        done(std::move(d)),
        retries(h, c, options.timeout) {}

  void begin(Timestamp age, txn::Restart restart) {
    options.timeout = std::max(retries.left(), Duration::millis(1));
    attempt.emplace(client, options, age, std::move(restart));
    body(*attempt, [self = shared_from_this()](Result<> ended) {
      if (!ended) self->attempt->give_up();
      if (!ended && self->attempt->is_overtaken()) return self->again();
      if (!ended) return self->finish(fail(std::move(ended.error())));
      self->attempt->commit([self](Result<std::optional<Committed>> committed) {
        if (!committed) return self->finish(fail(std::move(committed.error())));
        if (*committed) return self->finish(**committed);
        self->again();
      });
    });
  }
  void again() {
    const auto next = retries.next();
    if (!next) return finish(fail(retries.over()));
    host.clock->call_at(*next, [self = shared_from_this(), alive = client.alive()] {
      if (!alive.expired()) self->begin(self->attempt->age(), self->attempt->restart());
    });
  }
  void finish(Result<Committed> result) {
    auto last = std::move(done);
    last(std::move(result));
  }
};

}  // namespace

void run(Host& host, Client& client, TransactionOptions options, TransactionBody body,
         Callback<void(Result<Committed>)> done) {
  std::make_shared<Run>(host, client, std::move(options), std::move(body), std::move(done))
      ->begin({}, {});
}

Result<Committed> run(Suspend s, Host& host, Client& client, TransactionOptions options,
                      const std::function<Result<>(Suspend s, Transaction&)>& body) {
  ConflictRetries retries(host, client, options.timeout);
  txn::Restart restart;
  for (Timestamp age;;) {
    options.timeout = std::max(retries.left(), Duration::millis(1));
    Transaction attempt(client, options, age, std::move(restart));
    Result<> ended = body(s, attempt);
    if (!ended) attempt.give_up();
    if (!ended && !attempt.is_overtaken()) return fail(std::move(ended.error()));
    if (ended) {
      ASSIGN_OR_RETURN(std::optional<Committed> committed, attempt.commit(s));
      if (committed) return *committed;
    }
    const auto again = retries.next();
    if (!again) return fail(retries.over());
    age = attempt.age();
    restart = attempt.restart();
    s.sleep_until(*again);
  }
}

// --- known beforehand ---

namespace {

std::string body_of(const Plan& plan) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Condition>> conditions;
    for (const Condition& each : plan.conditions) {
      const auto key = bytes_in(builder, each.key), value = bytes_in(builder, each.value);
      conditions.push_back(txn::CreateCondition(builder, key, static_cast<uint8_t>(each.of),
                                                static_cast<uint8_t>(each.relation), each.number,
                                                value));
    }
    const auto steps = [&](const std::vector<Step>& list) {
      std::vector<flatbuffers::Offset<txn::Step>> all;
      for (const Step& each : list) {
        const auto key = bytes_in(builder, each.key), value = bytes_in(builder, each.value);
        all.push_back(txn::CreateStep(builder, static_cast<uint8_t>(each.what), key, value,
                                      ttl_millis(each.ttl)));
      }
      return builder.CreateVector(all);
    };
    const auto all = builder.CreateVector(conditions);
    const auto then = steps(plan.then), otherwise = steps(plan.otherwise);
    return txn::CreateTransaction(builder, 0, 0, 0, all, then, otherwise);
  });
}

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
  const auto body = Body<txn::Results>::read(reply.body);
  if (!body) return strange();
  PlanReply answer{.held = (*body)->held(), .version = reply.version, .replayed = reply.replayed};
  if ((*body)->results())
    for (const txn::Found* each : *(*body)->results())
      answer.results.push_back({.done = each->done(),
                                .value = {.value = std::string(view_of(each->value())),
                                          .revision = Revision(each->revision()),
                                          .version = Timestamp(each->version())},
                                .created = Timestamp(each->created()),
                                .created_revision = Revision(each->created_revision())});
  return answer;
}

struct Planned : std::enable_shared_from_this<Planned> {
  Host& host;
  Client& client;
  const std::string anchor, body;
  Callback<void(Result<PlanReply>)> done;
  ConflictRetries retries;

  Planned(Host& h, Client& c, const Plan& plan, Duration timeout,
          Callback<void(Result<PlanReply>)> d)
      : host(h),
        client(c),
        anchor(anchor_of(plan)),
        body(body_of(plan)),
        done(std::move(d)),
        retries(h, c, timeout) {}

  void begin() {
    Request request{.kind = kCommit,
                    .writes = true,
                    .key = anchor,
                    .body = body,
                    .timeout = std::max(retries.left(), Duration::millis(1))};
    client.ask(std::move(request), [self = shared_from_this()](Result<Reply> reply) {
      if (!reply) return self->done(fail(std::move(reply.error())));
      if (reply->done) return self->done(plan_reply(*reply));
      const auto again = self->retries.next();
      if (!again) return self->done(fail(self->retries.over()));
      self->host.clock->call_at(*again, [self, alive = self->client.alive()] {
        if (!alive.expired()) self->begin();
      });
    });
  }
};

}  // namespace

void carry_out(Host& host, Client& client, Plan plan, std::optional<Duration> timeout,
               Callback<void(Result<PlanReply>)> done) {
  std::make_shared<Planned>(host, client, plan, timeout.value_or(TransactionOptions().timeout),
                            std::move(done))
      ->begin();
}

}  // namespace kahuna::client
