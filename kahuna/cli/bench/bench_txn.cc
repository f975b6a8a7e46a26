#include "kahuna/cli/bench/bench_txn.h"

#include <charconv>
#include <utility>

#include "kahuna/client/scripts.h"

namespace kahuna::cli {
namespace {

using client::Condition;
using client::Step;
using client::Transaction;
using Read = Result<std::optional<client::Value>>;

void run_in_one_request(Host& host, client::Client& client, const TxnKeys& keys,
                        const std::string& value, Callback<void(Result<>)> done) {
  client::Plan plan;
  for (const std::string& key : {keys.first, keys.second}) {
    plan.conditions.push_back({.key = key,
                               .of = Condition::Of::kLease,
                               .relation = Condition::Relation::kEqual,
                               .number = 0});
    plan.then.push_back({.what = Step::What::kPut, .key = key, .value = value});
  }
  client::carry_out(host, client, std::move(plan), std::nullopt,
                    [done = std::move(done)](Result<client::PlanReply> reply) mutable {
                      reply ? done({}) : done(fail(std::move(reply.error())));
                    });
}

client::Script script_of(Workload workload, const TxnKeys& keys, const std::string& value) {
  if (workload == Workload::kTransferScript)
    return {.text =
                "let a = get @a let b = get @b "
                "if a = null then let a = 0 end if b = null then let b = 0 end "
                "set @a to_int(a) - 1 set @b to_int(b) + 1",
            .parameters = {{"@a", keys.first}, {"@b", keys.second}}};
  return {.text = workload == Workload::kScriptEphemeral
                      ? "let a = eget @a eset @a @value eset @b @value"
                      : "let a = get @a set @a @value set @b @value",
          .parameters = {{"@a", keys.first}, {"@b", keys.second}, {"@value", value}}};
}

void run_a_script(Host& host, client::Client& client, client::Script script,
                  Callback<void(Result<>)> done) {
  client::run_script(host, client, std::move(script),
                     [done = std::move(done)](Result<client::ScriptOutcome> outcome) mutable {
                       if (!outcome) return done(fail(std::move(outcome.error())));
                       outcome->ok() ? done({}) : done(fail(ErrorCode::kInvalid, outcome->reason));
                     });
}

void run_step_by_step(Host& host, client::Client& client, const TxnKeys& keys,
                      const std::string& value, Callback<void(Result<>)> done) {
  const auto body = [keys, &value](Transaction& txn, Callback<void(Result<>)> end) {
    txn.get(keys.first, [keys, &value, &txn, end = std::move(end)](Read first) mutable {
      if (!first) return end(fail(std::move(first.error())));
      txn.put(keys.first, value);
      txn.put(keys.second, value);
      end({});
    });
  };
  client::run(host, client, {}, body,
              [done = std::move(done)](Result<client::Committed> committed) mutable {
                committed ? done({}) : done(fail(std::move(committed.error())));
              });
}

void add_to_balance(Transaction& txn, const std::string& key, int64_t amount,
                    Callback<void(Result<>)> done) {
  txn.get(key, [&txn, key, amount, done = std::move(done)](Read found) mutable {
    if (!found) return done(fail(std::move(found.error())));
    const std::string_view text = *found ? std::string_view((*found)->value) : "0";
    int64_t balance = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), balance);
    if (error != std::errc() || end != text.end() ||
        __builtin_add_overflow(balance, amount, &balance))
      return done(fail(ErrorCode::kInvalid,
                       "the key '" + key + "' holds no balance; choose another --prefix"));
    txn.put(key, std::to_string(balance));
    done({});
  });
}

void run_transfer(Host& host, client::Client& client, const TxnKeys& keys,
                  Callback<void(Result<>)> done) {
  const auto body = [keys](Transaction& txn, Callback<void(Result<>)> end) {
    add_to_balance(txn, keys.first, -1,
                   [&txn, to = keys.second, end = std::move(end)](Result<> taken) mutable {
                     taken ? add_to_balance(txn, to, 1, std::move(end)) : end(std::move(taken));
                   });
  };
  client::run(host, client, {}, body,
              [done = std::move(done)](Result<client::Committed> committed) mutable {
                committed ? done({}) : done(fail(std::move(committed.error())));
              });
}

}  // namespace

void run_txn(Host& host, client::Client& client, Workload workload, const TxnKeys& keys,
             const std::string& value, Callback<void(Result<>)> done) {
  if (workload == Workload::kTxnOnce)
    return run_in_one_request(host, client, keys, value, std::move(done));
  if (workload == Workload::kScriptTxn)
    return run_step_by_step(host, client, keys, value, std::move(done));
  if (workload == Workload::kTransfer) return run_transfer(host, client, keys, std::move(done));
  if (workload == Workload::kScript || workload == Workload::kScriptEphemeral ||
      workload == Workload::kTransferScript)
    return run_a_script(host, client, script_of(workload, keys, value), std::move(done));
  const auto body = [keys, &value](Transaction& txn, Callback<void(Result<>)> end) {
    auto ended = std::make_shared<Callback<void(Result<>)>>(std::move(end));
    txn.get(keys.first, [keys, &value, &txn, ended](Read first) {
      if (!first) return (*ended)(fail(std::move(first.error())));
      txn.get(keys.second, [keys, &value, &txn, ended](Read second) {
        if (!second) return (*ended)(fail(std::move(second.error())));
        txn.put(keys.first, value);
        txn.put(keys.second, value);
        (*ended)({});
      });
    });
  };
  client::TransactionOptions options;
  if (workload == Workload::kTxn) options.bucket = keys.first.substr(0, keys.first.rfind('/'));
  client::run(host, client, options, body,
              [done = std::move(done)](Result<client::Committed> committed) mutable {
                committed ? done({}) : done(fail(std::move(committed.error())));
              });
}

}  // namespace kahuna::cli
