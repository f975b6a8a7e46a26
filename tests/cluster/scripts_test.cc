// Scripts on real servers, asked by client::run_script.
#include "kahuna/client/scripts.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <chrono>
#include <functional>
#include <thread>

#include "kahuna/client/locks.h"
#include "kahuna/client/sequences.h"
#include "kahuna/client/transactions.h"
#include "net/loop.h"
#include "runtime/fiber.h"
#include "tests/cluster/shared_cluster.h"
#include "tests/script/recorded.h"

namespace kahuna::testing {
namespace {

using namespace literals;
using client::ScriptOutcome;
using Parameters = std::vector<std::pair<std::string, std::string>>;

class SharedScripts : public SharedCluster {
 protected:
  SharedScripts()
      : loop_(*net::Loop::create({.io = net::IoBackend::kEpoll})),
        client_(client::Client::create(loop_->host(), {.endpoints = cluster_->addresses()})) {}

  template <class T, class Start>
  T wait(Start start) {
    std::optional<T> answer;
    start([&](T value) { answer.emplace(std::move(value)); });
    while (!answer) loop_->turn(10_ms);
    return *std::move(answer);
  }
  Result<ScriptOutcome> run(client::Script script) {
    return wait<Result<ScriptOutcome>>([&](auto done) {
      client::run_script(loop_->host(), *client_, std::move(script), std::move(done));
    });
  }
  // What it says: its values, a line each, or why it failed.
  std::string outcome_text(const std::string& text, Parameters parameters = {}) {
    const auto outcome = run({.text = text, .parameters = std::move(parameters)});
    if (!outcome) return "(" + outcome.error().text + ")";
    if (!outcome->ok()) return outcome->reason;
    std::string all;
    for (const auto& item : outcome->items)
      all += (all.empty() ? "" : "\n") + item.value.value_or("-");
    return all;
  }

  std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<client::Client> client_;
};

script::Outcome as_script_outcome(const Result<ScriptOutcome>& from) {
  if (!from) return {.kind = script::Kind::kAborted, .reason = from.error().text};
  script::Outcome outcome{.kind = script::Kind(from->kind), .reason = from->reason};
  for (const ScriptOutcome::Item& item : from->items)
    outcome.items.push_back(
        {item.key, item.value, item.revision, item.expires_ms, item.modified_ms});
  return outcome;
}

TEST_F(SharedScripts, AnswerAsTheFirstKahunaDoes) {
  using std::chrono::milliseconds;
  std::string name, moment;
  size_t scripts = 0;
  for (script::testing::Recorded& each : script::testing::read_recorded(
           std::string(KAHUNA_SOURCE_DIR) + "/tests/script/recorded.jsonl")) {
    if (!each.moment.empty()) {
      // What was written before is in the past, and what comes is not.
      std::this_thread::sleep_for(milliseconds(150));
      name = each.moment;
      const auto now = std::chrono::system_clock::now().time_since_epoch();
      moment =
          std::to_string(std::chrono::duration_cast<milliseconds>(now).count() + each.offset_ms);
      std::this_thread::sleep_for(milliseconds(150));
      continue;
    }
    std::this_thread::sleep_for(milliseconds(each.wait_ms));
    script::testing::replace_all(each.script, name, moment);
    client::Script script{.text = each.script};
    if (!each.is_script) {
      script.text = each.writes ? "set @k @v" : "get @k";
      script.parameters = {{"@k", each.key}, {"@v", each.value}};
    }
    for (const auto& [parameter, value] : each.parameters)
      script.parameters.emplace_back(parameter, value);
    const script::Outcome outcome = as_script_outcome(run(std::move(script)));
    if (!each.is_script) {
      EXPECT_EQ(static_cast<int64_t>(outcome.kind), each.answer.at("type").as_int64()) << each.key;
      continue;
    }
    // A frontend reports a request without a text as invalid input.
    if (each.script.empty() && each.answer.at("type").as_int64() == 100) continue;
    ++scripts;
    EXPECT_EQ(script::testing::differs(each.answer, outcome), "")
        << "line " << each.line << ": " << each.script;
  }
  EXPECT_GT(scripts, 270u);
}

TEST_F(SharedScripts, RunOnceThoughManyWantTheSameKey) {
  constexpr int kEach = 25, kAtOnce = 8;
  int left = kAtOnce, failed = 0;
  std::function<void(int)> go = [&](int times) {
    if (times == 0) return void(--left);
    client::Script script{
        .text = "let n = get 'many/n'  set 'many/n' to_int(to_string(n)) + 1  add 'many/sum' 2"};
    client::run_script(loop_->host(), *client_, std::move(script),
                       [&, times](Result<ScriptOutcome> outcome) {
                         failed += !outcome || !outcome->ok() ? 1 : 0;
                         go(times - 1);
                       });
  };
  for (int i = 0; i < kAtOnce; ++i) go(kEach);
  while (left > 0) loop_->turn(10_ms);
  EXPECT_EQ(failed, 0);
  EXPECT_EQ(outcome_text("return [get_of]"), "Undefined variable: get_of at line 1");
  EXPECT_EQ(outcome_text("get 'many/n'"), std::to_string(kEach * kAtOnce));
  EXPECT_EQ(outcome_text("get 'many/sum'"), std::to_string(2 * kEach * kAtOnce));
}

TEST_F(SharedScripts, MoveMoneyBetweenPartitions) {
  for (const char* account : {"alice", "bob", "carol", "dave"})
    outcome_text("set @k 100", {{"@k", account}});
  constexpr std::string_view kMove = R"(
    let from = get @from
    let to = get @to
    if to_int(from) < to_int(@sum) then throw 'not enough' end
    set @from to_int(from) - to_int(@sum)
    set @to to_int(to) + to_int(@sum))";
  EXPECT_EQ(outcome_text(std::string(kMove), {{"@from", "alice"}, {"@to", "bob"}, {"@sum", "70"}}),
            "-");
  EXPECT_EQ(
      outcome_text(std::string(kMove), {{"@from", "alice"}, {"@to", "carol"}, {"@sum", "31"}}),
      "not enough at line 4");
  EXPECT_EQ(outcome_text("let a = get alice let b = get bob let c = get carol return [a, b, c]"),
            "30\n170\n100");
}

TEST_F(SharedScripts, TakeNumbersOfSequences) {
  EXPECT_EQ(outcome_text("next orders"), "There is no sequence 'orders' at line 1");
  const auto created = wait<Result<bool>>([&](auto done) {
    client::create_sequence(*client_, "orders", {.start = 7}, std::move(done));
  });
  ASSERT_TRUE(created && *created);
  EXPECT_EQ(outcome_text("let a = next orders let b = next orders set @k a return [a, b]",
                         {{"@k", "order"}}),
            "7\n8");
  EXPECT_EQ(outcome_text("next orders"), "9");
}

TEST_F(SharedScripts, CommitOrAbortTheNumbersOfAGaplessSequence) {
  const auto created = wait<Result<bool>>([&](auto done) {
    client::create_sequence(*client_, "bills", {.max = 4, .gapless = true}, std::move(done));
  });
  ASSERT_TRUE(created && *created);
  EXPECT_EQ(outcome_text("let n = next bills throw to_string(n)"), "1 at line 1");
  EXPECT_EQ(outcome_text("let a = next bills let b = next bills eset bill b return [a, b]"),
            "1\n2");
  EXPECT_TRUE(outcome_text("begin next bills rollback end").starts_with("Transaction aborted"));
  EXPECT_EQ(outcome_text("next bills"), "3");
  EXPECT_NE(outcome_text("let a = next bills let b = next bills return b"), "5");
  EXPECT_EQ(outcome_text("let n = next ('bi' + 'lls') return n"), "4");
}

TEST_F(SharedScripts, ComputeEphemeralKeysAndReadTheFirstKeysOfABucket) {
  for (const char* count : {"1", "2"})
    EXPECT_EQ(outcome_text("eadd ('rate/' + @u) 1 ex 60000", {{"@u", "ada"}}), count);
  EXPECT_EQ(outcome_text("let n = eget ('rate/' + 'ada') return [n, expires(n) > 0]"), "2\ntrue");
  EXPECT_EQ(outcome_text("for i in 1..5 do set ('jobs/' + to_string(i)) i end return 5"), "5");
  EXPECT_EQ(outcome_text("get by bucket jobs limit 2"), "1\n2");
  EXPECT_EQ(outcome_text("delete 'jobs/1' get by bucket jobs limit 2"), "2\n3");
  EXPECT_EQ(outcome_text("eget by bucket rate limit 1"), "2");
  EXPECT_EQ(outcome_text("get 'jobs/2' ex 60000"), "2");
  EXPECT_EQ(outcome_text("let v = get 'jobs/2' return expires(v) > 0"), "true");
}

TEST_F(SharedScripts, WriteOnlyWithTheTokenOfTheLock) {
  const auto lock = [&](std::string holder) {
    return wait<Result<client::Grant>>([&](auto done) {
      client::acquire_lock(*client_, "job",
                           {.owner = std::move(holder), .ttl = Duration::seconds(60)},
                           std::move(done));
    });
  };
  const auto granted = lock("first");
  ASSERT_TRUE(granted && granted->granted);
  const std::string token = std::to_string(granted->token.value());
  const std::string text = "require lock job token @token set state 'running' return 'written'";
  EXPECT_EQ(outcome_text(text, {{"@token", token}}), "written");
  EXPECT_EQ(outcome_text(text, {{"@token", "99"}}),
            "The lock 'job' is not held with the token 99 at line 1");
}

TEST_F(SharedScripts, OfEphemeralKeysAlone) {
  // A fixed window: three of each second.
  constexpr std::string_view kLimit = R"(
    let used = eget @key
    if used = null then eset @key 1 ex 60000 return 'yes' end
    if to_int(used) >= 3 then return 'no' end
    eset @key to_int(used) + 1 xx ex 60000
    return 'yes')";
  std::string all;
  for (int i = 0; i < 5; ++i)
    all += outcome_text(std::string(kLimit), {{"@key", "limit/u1"}}) + " ";
  EXPECT_EQ(all, "yes yes yes no no ");
  // In several partitions, and beside a persistent key.
  EXPECT_EQ(outcome_text("eset e1 1 eset e2 2 eset e3 3 eset e4 4 let a = eget e1 return a"), "1");
  EXPECT_EQ(outcome_text("set p1 1 eset e5 5"), "-");
  EXPECT_EQ(outcome_text("let a = eget e4 let b = eget e5 let c = get p1 return [a, b, c]"),
            "4\n5\n1");
  EXPECT_EQ(outcome_text("begin (decisionDurability=durable) eset e6 1 commit end").substr(0, 19),
            "Transaction aborted");
}

TEST_F(SharedScripts, AreKnownByTheirHashOnAllNodes) {
  const std::string text = "return 'as ' + @x";
  const auto prepared = wait<Result<std::string>>(
      [&](auto done) { client::prepare_script(*client_, text, std::nullopt, std::move(done)); });
  ASSERT_TRUE(prepared) << prepared.error().text;
  for (const Address& node : cluster_->addresses()) {
    const auto one = client::Client::create(loop_->host(), {.endpoints = {node}, .entity = 7});
    const auto outcome = wait<Result<ScriptOutcome>>([&](auto done) {
      client::run_script(loop_->host(), *one, {.hash = *prepared, .parameters = {{"@x", "before"}}},
                         std::move(done));
    });
    ASSERT_TRUE(outcome) << outcome.error().text;
    EXPECT_EQ(outcome->items.at(0).value, "as before");
  }
  const auto unknown = run({.hash = std::string(32, 'x')});
  EXPECT_EQ(unknown.error().code, ErrorCode::kNotFound) << unknown.error().text;
  const auto wrong = wait<Result<std::string>>([&](auto done) {
    client::prepare_script(*client_, "retrun 1", std::nullopt, std::move(done));
  });
  EXPECT_EQ(wrong.error().text,
            "Syntax error at line 1, column 1: expected a statement, found 'retrun'");
}

TEST_F(SharedScripts, RunByHashAtALeaderThatLacksTheText) {
  for (int i = 0; i < 12; ++i) {
    const std::string number = std::to_string(i);
    const auto hash = wait<Result<std::string>>([&](auto done) {
      client::prepare_script(*client_, "set @key " + number, std::nullopt, std::move(done));
    });
    ASSERT_TRUE(hash) << hash.error().text;
    const auto outcome = run({.hash = *hash, .parameters = {{"@key", "hashed" + number}}});
    ASSERT_TRUE(outcome) << outcome.error().text;
    EXPECT_EQ(outcome_text("get hashed" + number), number);
  }
}

// The scripts outlast the test, so it has a cluster of its own.
using Scripts = SharedScripts;

TEST_F(Scripts, LongComputationsDelayNoOtherRequest) {
  // The limit of steps ends it before a timeout does, also on a slow machine.
  const std::string endless =
      "begin (timeout=300000) let i = 0 while true do let i = i + 1 end commit end";
  bool ended = false;
  for (int i = 0; i < 20; ++i)
    client::run_script(loop_->host(), *client_, {.text = endless, .timeout = 300_s},
                       [&](Result<ScriptOutcome> outcome) {
                         ended = true;
                         EXPECT_TRUE(outcome && !outcome->ok());
                       });
  // Meanwhile plain requests are served: many of them, before the first of these scripts ends.
  int gets = 0;
  for (; !ended && gets < 100; ++gets)
    (void)wait<Result<std::optional<client::Value>>>(
        [&](auto done) { client_->get("alice", std::nullopt, std::move(done)); });
  EXPECT_EQ(gets, 100);
}

// --- the same as transactions in C++ ---

// Some of them lie in one bucket, and some do not.
std::string name_of(std::string_view bucket, int key) {
  return std::string(bucket) + (key % 2 == 0 ? "/" : "-") + std::to_string(key);
}

TEST_F(SharedScripts, MatchTheSameTransactionInCpp) {
  constexpr int kKeys = 5;
  EXPECT_TRUE(rc::check("random scripts", [&] {
    const auto ops = *rc::gen::container<std::vector<std::tuple<int, int, int>>>(rc::gen::tuple(
        rc::gen::inRange(0, 5), rc::gen::inRange(0, kKeys), rc::gen::inRange(0, kKeys)));
    std::string text = "let nothing = 0\n";
    for (const auto& [what, key, value] : ops) {
      const std::string name = "'" + name_of("script", key) + "'",
                        other = "'" + name_of("script", value) + "'";
      if (what == 0) text += "set " + name + " " + std::to_string(value) + "\n";
      if (what == 1) text += "add " + name + " " + std::to_string(value) + "\n";
      if (what == 2) text += "delete " + name + "\n";
      if (what == 3) text += "let x = get " + other + " if x <> null then set " + name + " x end\n";
      if (what == 4) text += "set " + name + " " + std::to_string(value) + " nx\n";
    }
    const auto outcome = run({.text = text});
    RC_ASSERT(outcome && outcome->ok());
    Fibers fibers(*loop_->host().clock, *loop_->host().scheduler);
    bool ended = false;
    fibers.spawn("transaction", [&](Suspend s) {
      const auto committed = client::run(
          s, loop_->host(), *client_, {}, [&](Suspend, client::Transaction& txn) -> Result<> {
            for (const auto& [what, key, value] : ops) {
              const std::string name = name_of("cpp", key);
              ASSIGN_OR_RETURN(const auto found, txn.get(s, name));
              if (what == 0 || (what == 4 && !found)) txn.put(name, std::to_string(value));
              if (what == 1)
                txn.put(name, std::to_string((found ? std::stoi(found->value) : 0) + value));
              if (what == 2) txn.remove(name);
              if (what != 3) continue;
              ASSIGN_OR_RETURN(const auto other, txn.get(s, name_of("cpp", value)));
              if (other) txn.put(name, other->value);
            }
            return {};
          });
      EXPECT_TRUE(committed);
      ended = true;
    });
    while (!ended) loop_->turn(10_ms);
    for (int key = 0; key < kKeys; ++key) {
      const auto read = [&](std::string_view bucket) {
        const auto found = wait<Result<std::optional<client::Value>>>(
            [&](auto done) { client_->get(name_of(bucket, key), std::nullopt, std::move(done)); });
        return found && *found ? (*found)->value : std::string("(none)");
      };
      RC_ASSERT(read("script") == read("cpp"));
    }
  }));
}

}  // namespace
}  // namespace kahuna::testing
