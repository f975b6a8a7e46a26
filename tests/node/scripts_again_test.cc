// Scripts that are sent again: the final outcome of a script stays true, whatever others write meanwhile.
#include <gtest/gtest.h>

#include <array>
#include <utility>

#include "schemas/scripts_generated.h"
#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

constexpr uint8_t kSet = 0, kGot = 3, kAborted = 102;  // kahuna/script/machine.h

struct Case {
  std::string_view name;
  std::string_view text;
  // Another client's write comes to @a.
  bool other_is_ephemeral = false;
  // Where the script counts its runs.
  bool count_is_ephemeral = false;
  std::string_view value = "done";
  // Another client has locked @a, and does not write it.
  bool is_locked = false;
  uint64_t partition_of_a = 1;  // @count lies in partition 1
};

// Each run that is committed adds a letter to @count.
constexpr std::array kCases{
    Case{"persistent keys in one turn", R"(
let a = GET @a
let count = GET @count
SET @count to_string(count) + 'x'
return 'done')"},
    Case{"persistent keys in a fiber", R"(
let a = GET @a
sleep 1
let count = GET @count
SET @count to_string(count) + 'x'
return 'done')"},
    Case{"a script that may write and does not", R"(
let a = GET @a
sleep 1
let b = GET @count
if to_string(a) = 'never' then SET @count 'x' end
return 'done')"},
    Case{"an ephemeral key beside a persistent one that is locked", R"(
begin (locking="pessimistic")
let a = GET @a
let count = eGET @count
eSET @count to_string(count) + 'x'
commit
end)",
         false, true, "", true},
    // Long while @a is 40000, and short after another client's write.
    Case{"ephemeral keys in a fiber, then in one turn", R"(
let a = eGET @a
for i in 1..to_int(a) do let last = i end
let count = eGET @count
eSET @count to_string(count) + 'x'
return 'done')",
         true, true},
};

struct Said {
  bool answered = false, conflict = false, provisional = false;
  int kind = -1;
  std::string value;
  friend bool operator==(const Said&, const Said&) = default;
};

class Client {
 public:
  explicit Client(const Case& its) : case_(its) {
    node_.write_now(a_, "40000", its.other_is_ephemeral);
    node_.now();
  }

  // Another client writes before that read or command of the script; 0: no write.
  Said ask(bool again, int other_at) {
    if (case_.is_locked && std::exchange(other_at, 0) != 0) lock();
    int place = 0;
    const auto step = [&] {
      if (++place == other_at) node_.write_now(a_, "1", case_.other_is_ephemeral);
    };
    node_.on_read = [&](const node::ReadRequest&) { step(); };
    node_.on_command = [&](const partition::Command&) {
      step();
      return true;
    };
    Request request;
    request.command = {.kind = node::kScriptRequest, .operation = id_};
    request.command.body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<scripts::Parameter>> parameters;
      for (const auto& [name, value] : {std::pair("@a", a_), std::pair("@count", count_)}) {
        const auto its_name = bytes_in(builder, name), its_value = bytes_in(builder, value);
        parameters.push_back(scripts::CreateParameter(builder, its_name, its_value));
      }
      const auto text = bytes_in(builder, case_.text);
      return scripts::CreateRun(builder, text, 0, builder.CreateVector(parameters),
                                /*only_compiles=*/false, /*no_wait=*/case_.is_locked,
                                /*may_extend=*/false, /*extra_ms=*/0, /*reports_loss=*/true);
    });
    request.timeout = 5_s;
    request.again = again;
    const TxnNode::Told reply = node_.ask(std::move(request));
    node_.advance(10_s);
    node_.on_read = {};
    node_.on_command = {};
    steps_ = place;
    if (!*reply || !(*reply)->ok()) return {};
    const auto ran = Body<scripts::Ran>::read((*reply)->body);
    if (!ran) return {};
    Said said{.answered = true,
              .conflict = (*ran)->conflict(),
              .provisional = (*reply)->provisional,
              .kind = (*ran)->kind()};
    for (const scripts::Value* value : all((*ran)->values())) said.value += view_of(value->value());
    return said;
  }
  std::string count() {
    return case_.count_is_ephemeral ? node_.ephemeral_value(count_) : node_.value(count_);
  }
  void withhold_replies() { node_.withholds_replies = true; }
  // The node has run the script again after each.
  uint64_t conflicts() { return node_.service().activity().contention.conflicts; }
  int steps() const { return steps_; }

 private:
  // Until the end of the script: nobody sees to it that the lock lasts.
  void lock() {
    Request request;
    request.command = {.kind = partition::kTxnLock, .operation = TxnNode::next_id(), .key = a_};
    request.command.body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, partition::position_of(a_));
      return txn::CreateLock(builder, /*session=*/7, /*age=*/1, from, 0, /*exclusive=*/true,
                             /*firm=*/true, /*lasts_ms=*/1'000);
    });
    request.timeout = 5_s;
    const TxnNode::Told reply = node_.ask(std::move(request));
    node_.settle();
    CHECK(*reply && (*reply)->ok() && (*reply)->answer == Answer::kDone);
  }

  const Case& case_;
  TxnNode node_;
  const std::string a_ = node_.key_in(case_.partition_of_a, "a"), count_ = node_.key_in(1, "count");
  const OperationId id_ = TxnNode::next_id();
  int steps_ = 0;
};

class ScriptsAgain : public testing::TestWithParam<Case> {};

TEST_P(ScriptsAgain, TheFinalOutcomeStaysTrue) {
  const Case& its = GetParam();
  int conflicts = 0, steps = 1;
  for (int first_at = 0; first_at <= steps; ++first_at)
    for (int second_at = 0; second_at <= steps; ++second_at) {
      SCOPED_TRACE(std::string(its.name) + ", others write at " + std::to_string(first_at) +
                   " and " + std::to_string(second_at));
      Client client(its);
      const Said first = client.ask(/*again=*/false, first_at);
      steps = std::max(steps, client.steps());
      ASSERT_TRUE(first.answered);
      const Said second = client.ask(/*again=*/true, second_at);
      steps = std::max(steps, client.steps());
      ASSERT_TRUE(second.answered);
      const Said third = client.ask(/*again=*/true, 0);
      ASSERT_TRUE(third.answered);
      for (const Said& said : {first, second, third}) {
        EXPECT_EQ(said.kind, said.conflict ? kAborted : its.value.empty() ? kSet : kGot);
        EXPECT_EQ(said.value, said.conflict ? "" : its.value);
        conflicts += said.conflict;
      }
      conflicts += static_cast<int>(client.conflicts());
      EXPECT_TRUE(!first.conflict || its.count_is_ephemeral);
      if (!first.provisional) EXPECT_EQ(first.conflict, second.conflict);
      EXPECT_FALSE(second.provisional);
      EXPECT_EQ(second.conflict, third.conflict);
      const std::string count = client.count();
      EXPECT_EQ(count, third.conflict || its.text.contains("never") ? "(none)" : "x");
    }
  EXPECT_GT(conflicts, 0) << "nobody came between";
}

// A second run of these scripts would take another branch than the first.
constexpr Case kSecondRunWritesNothing{.text = R"(
let count = eGET @count
if to_string(count) = 'x' then return 'no' end
eSET @count 'x'
return 'done')",
                                       .count_is_ephemeral = true};
constexpr Case kSecondRunWritesElsewhere{.text = R"(
let count = GET @count
if to_string(count) != 'x' then SET @a 1 end
SET @count to_string(count) + 'x'
return 'done')",
                                         .partition_of_a = 2};

// The network has duplicated the request.
bool repeats_its_first_outcome(const Case& its) {
  Client client(its);
  const Said first = client.ask(/*again=*/false, 0), second = client.ask(/*again=*/false, 0);
  return first.value == "done" && second.value == "done" && client.count() == "x";
}

TEST(ScriptRetry, ReturnsTheOutcomeOfTheFirstRun) {
  EXPECT_TRUE(repeats_its_first_outcome(kSecondRunWritesNothing));
  EXPECT_TRUE(repeats_its_first_outcome(kSecondRunWritesElsewhere));
}

TEST(ScriptTimeout, DoesNotDenyTheWriteOfASingleCommand) {
  constexpr Case kSingle{.text = "SET @count 'x'"};
  Client client(kSingle);
  client.withhold_replies();
  EXPECT_NE(client.ask(/*again=*/false, 0).kind, kAborted);
  EXPECT_EQ(client.count(), "x");
}

INSTANTIATE_TEST_SUITE_P(All, ScriptsAgain, testing::ValuesIn(kCases), [](const auto& info) {
  std::string name(info.param.name);
  for (char& c : name)
    if (!std::isalnum(static_cast<unsigned char>(c))) c = '_';
  return name;
});

}  // namespace
}  // namespace kahuna::node_test
