// Ephemeral keys in two-phase commit: intents in a store, and scripts over both kinds of keys.
#include "kahuna/node/api/ephemeral_intents.h"

#include <gtest/gtest.h>

#include "schemas/scripts_generated.h"
#include "schemas/tables.h"
#include "tests/node/ephemeral_parts.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

class EphemeralIntent : public testing::Test {
 protected:
  static constexpr OperationId kRun{.client = 9, .sequence = 1};
  static constexpr Timestamp kCommit{kTimelineBegins.value() + 1024};

  void open(const partition::Descriptor& range, const std::vector<std::string>& parts = {}) {
    store_.reset();
    store_ = std::make_unique<node::Ephemeral>(
        host_.host(), memory_, range, kCurrentSemanticLevel, /*losses=*/0, /*downtime_ms=*/0,
        reader_of(parts),
        [this] { return LogTime(static_cast<uint64_t>(host_.now().nanos() / 1'000'000) + 1); },
        [](const std::string&) {});
    while (!store_->load()) continue;
  }
  void hand_over(const partition::Descriptor& range) { open(range, parts_of(*store_)); }
  partition::Outcome apply(partition::Command command) {
    const auto answer = store_->serve({.ephemeral = true, .command = std::move(command)});
    CHECK(answer.has_value());
    return answer->reply->outcome;
  }
  partition::Outcome put(const std::string& key, const std::string& value) {
    return apply(
        {.kind = CommandKind::kSet, .operation = TxnNode::next_id(), .key = key, .value = value});
  }
  partition::Outcome prepare(const std::string& value) {
    const partition::TxnWrite write{.key = "k", .value = value, .at = kCommit.prev()};
    return apply(partition::prepare_command(kRun, {.anchor = "anchor", .writes = {write}}));
  }
  void resolve(Timestamp commit) { apply(partition::resolve_command({{kRun, commit, {"k"}}})); }
  std::string get() {
    const auto answer =
        store_->serve({.query = {.kind = CommandKind::kGet, .key = "k"}, .ephemeral = true});
    CHECK(answer.has_value());
    if (answer->blocked_read)
      return node::is_ephemeral_intent(answer->blocked_read->intent) ? "(blocked)" : "(unnamed)";
    return answer->record ? answer->record->value : "(none)";
  }

  ManualHost host_;
  node::EphemeralMemory memory_{100'000};
  std::unique_ptr<node::Ephemeral> store_;
};

TEST_F(EphemeralIntent, BlocksUntilItsDecisionAndIsNeverEvicted) {
  open(partition::whole_space());
  put("k", "old");
  prepare("new");
  for (int i = 0; i < 500; ++i) put("other" + std::to_string(i), std::string(1000, 'v'));
  EXPECT_GT(memory_.dropped(), 0U);
  EXPECT_EQ(get(), "(blocked)");
  EXPECT_EQ(put("k", "plain"), partition::Outcome::kBlocked);
  resolve({});
  EXPECT_EQ(get(), "old");
}

TEST_F(EphemeralIntent, CountsAgainstTheMemoryAndPreventsAMerge) {
  open(partition::whole_space());
  prepare(std::string(50'000, 'v'));
  EXPECT_GT(memory_.bytes(), 50'000U);
  EXPECT_FALSE(store_->empty());
  EXPECT_TRUE(store_->old_intents(5_s, 10).empty());
  host_.advance(6_s);
  EXPECT_EQ(store_->old_intents(5_s, 10).size(), 1U);
  store_.reset();
  EXPECT_EQ(memory_.bytes(), 0U);
}

TEST_F(EphemeralIntent, FollowsItsKeyThroughASplitAndDoesNotReturnWithAMerge) {
  partition::Descriptor left = partition::whole_space(), right = left;
  left.end = right.start = partition::boundary_before("k");
  open(partition::whole_space());
  prepare("new");
  const std::vector<std::string> parts = parts_of(*store_);
  open(left, parts);
  hand_over(partition::whole_space());
  EXPECT_EQ(get(), "(none)");
  open(right, parts);
  EXPECT_EQ(get(), "(blocked)");
  resolve(kCommit);
  EXPECT_EQ(get(), "new");
  EXPECT_EQ(prepare("late"), partition::Outcome::kNotSet);
}

class ScriptOverBothKinds : public testing::Test {
 protected:
  // @p is persistent. @e and @f are ephemeral, and lie in other partitions.
  TxnNode::Told start(const std::string& text) {
    Request request;
    request.command = {.kind = node::kScriptRequest, .operation = TxnNode::next_id()};
    request.command.body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<scripts::Parameter>> parameters;
      for (const auto& [name, key] : {std::pair("@p", p_), {"@e", e_}, {"@f", f_}}) {
        const auto its_name = bytes_in(builder, name), its_key = bytes_in(builder, key);
        parameters.push_back(scripts::CreateParameter(builder, its_name, its_key));
      }
      const auto its_text = bytes_in(builder, text);
      return scripts::CreateRun(builder, its_text, 0, builder.CreateVector(parameters),
                                /*only_compiles=*/false, /*no_wait=*/false, /*may_extend=*/false,
                                /*extra_ms=*/0, /*reports_loss=*/true);
    });
    request.timeout = 5_s;
    return node_.ask(std::move(request));
  }
  Response run(const std::string& text) {
    const TxnNode::Told reply = start(text);
    node_.advance(6_s);
    CHECK(reply->has_value());
    return **reply;
  }

  TxnNode node_{{}, nullptr, size_t{2} << 20};
  const std::string p_ = node_.key_in(1), e_ = node_.key_in(2), f_ = node_.key_in(3);
};

TEST_F(ScriptOverBothKinds, CountsEachOfManyAdditions) {
  for (int i = 0; i < 10; ++i) {
    start("add @p 1 eadd @e 1");
    start("eadd @f 1 eadd @e 1");
  }
  node_.advance(6_s);
  EXPECT_EQ(node_.value(p_), "10");
  EXPECT_EQ(node_.ephemeral_value(e_), "20");
  EXPECT_EQ(node_.ephemeral_value(f_), "10");
  EXPECT_TRUE(node_.is_tidy());
}

TEST_F(ScriptOverBothKinds, RunsAgainIfAnEphemeralKeyChangesBeforeTheCommit) {
  node_.write_now(e_, "first", /*ephemeral=*/true);
  bool has_changed = false;
  node_.on_command = [&](const partition::Command&) {
    if (!std::exchange(has_changed, true)) node_.write_now(e_, "second", /*ephemeral=*/true);
    return true;
  };
  EXPECT_TRUE(run("let e = eget @e set @p e").ok());
  EXPECT_EQ(node_.value(p_), "second");
}

TEST_F(ScriptOverBothKinds, WritesNothingIfItsEphemeralKeysAreTooLarge) {
  std::string text = "let v = 'v' for i in 1..19 do let v = concat(v, v) end set @p 1 eset @e 1 ";
  for (int i = 0; i < 5; ++i) text += "eset 'page" + std::to_string(i) + "' v ";
  EXPECT_EQ(run(text).error.code, ErrorCode::kTooLarge);
  EXPECT_EQ(node_.value(p_), "(none)");
  EXPECT_EQ(node_.ephemeral_value(e_), "(none)");
}

}  // namespace
}  // namespace kahuna::node_test
