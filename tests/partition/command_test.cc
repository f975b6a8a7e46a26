#include "kahuna/partition/state/command.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

RC_GTEST_PROP(CommandCodec, GivesTheCommandBack, ()) {
  Command command{.kind = *rc::gen::element(CommandKind::kSet, CommandKind::kDelete),
                  .operation = {.client = *rc::gen::nonZero<uint64_t>(),
                                .sequence = *rc::gen::nonZero<uint64_t>(),
                                .birth = Watermark(*rc::gen::inRange<uint64_t>(0, 1ull << 62))},
                  .watermark = Watermark(*rc::gen::inRange<uint64_t>(0, 1ull << 62)),
                  .key = *rc::gen::nonEmpty<std::string>()};
  if (command.kind == CommandKind::kSet) command.value = *rc::gen::arbitrary<std::string>();
  Conditions& conditions = command.conditions;
  conditions.if_exists = *rc::gen::arbitrary<bool>();
  conditions.if_absent = *rc::gen::arbitrary<bool>();
  if (*rc::gen::arbitrary<bool>()) conditions.if_value = *rc::gen::arbitrary<std::string>();
  if (*rc::gen::arbitrary<bool>())
    conditions.if_revision = Revision(*rc::gen::inRange<int64_t>(-1, INT64_MAX));

  const LogTime stamp(*rc::gen::inRange<uint64_t>(0, kLogTimeMax));
  Payload payload = encode(command, stamp);
  auto view = read_command(payload.view());
  RC_ASSERT(view.has_value());
  RC_ASSERT(view->log_time == stamp);
  auto decoded = decode(payload.view());
  RC_ASSERT(decoded.has_value());
  RC_ASSERT(decoded->kind == command.kind);
  RC_ASSERT(decoded->operation == command.operation);
  RC_ASSERT(decoded->watermark == command.watermark);
  RC_ASSERT(decoded->key == command.key);
  RC_ASSERT(decoded->value == command.value);
  RC_ASSERT(decoded->conditions.if_exists == conditions.if_exists);
  RC_ASSERT(decoded->conditions.if_absent == conditions.if_absent);
  RC_ASSERT(decoded->conditions.if_value == conditions.if_value);
  RC_ASSERT(decoded->conditions.if_revision == conditions.if_revision);
}

TEST(CommandCodec, StaysBelowItsBound) {
  for (const size_t value : {size_t{0}, size_t{1}, size_t{40}, kValueBytesMax}) {
    Command command{.kind = CommandKind::kSet,
                    .operation = {.client = UINT64_MAX,
                                  .sequence = UINT64_MAX,
                                  .birth = Watermark(kWatermarkMax - 1)},
                    .watermark = Watermark(kWatermarkMax),
                    .key = std::string(kKeyBytesMax, 'k'),
                    .value = std::string(value, 'v'),
                    .conditions = {.if_exists = true,
                                   .if_absent = true,
                                   .if_value = std::string(value, 'w'),
                                   .if_revision = Revision(INT64_MAX)}};
    EXPECT_LE(encode(command, LogTime(kLogTimeMax - 1)).view().size(), command_bytes_max(value));
  }
}

RC_GTEST_PROP(CommandCodec, AnyFlippedBitIsDecodedOrRefused, ()) {
  Payload good = encode(set_command("bucket/key", "value", 3, {.if_value = "x"}));
  std::string bytes(good.text());
  size_t bit = *rc::gen::inRange<size_t>(0, bytes.size() * 8);
  bytes[bit / 8] = char(bytes[bit / 8] ^ (1 << (bit % 8)));
  auto decoded = decode(Payload(std::string_view(bytes)).view());
  if (decoded) RC_ASSERT(validate(*decoded).has_value());
}

TEST(CommandCodec, RefusesGarbageAndNothing) {
  EXPECT_EQ(decode({}).error().code, ErrorCode::kInvalid);
  EXPECT_EQ(decode(Payload("not a command at all").view()).error().code, ErrorCode::kInvalid);
}

TEST(CommandCodec, RefusesALogTimeThatNoLeaderReaches) {
  const Command command = set_command("k", "v", 1);
  EXPECT_TRUE(read_command(encode(command, LogTime(kLogTimeMax - 1)).view()).has_value());
  EXPECT_EQ(decode(encode(command, LogTime(kLogTimeMax)).view()).error().code, ErrorCode::kInvalid);
}

TEST(CommandCodec, TakesFewBytesForAStamp) {
  const Command command = set_command("bucket/key", "value", 3);
  EXPECT_LE(encode(command, LogTime(123'456'789)).size(), encode(command).size() + 16);
}

ErrorCode refusal(const Command& command) {
  auto valid = validate(command);
  auto decoded = decode(encode(command).view());
  EXPECT_FALSE(valid.has_value());
  EXPECT_FALSE(decoded.has_value());
  return valid.error().code;
}

TEST(CommandValidation, TakesTheLargestValueWithATimeToLive) {
  Command put = set_command("k", std::string(kValueBytesMax, 'v'), 1);
  put.kind = kPut;
  put.body = make_body([](auto& builder) { return keys::CreatePut(builder, 1000); });
  EXPECT_TRUE(validate(put).has_value());
  EXPECT_FALSE(read_command(encode(put).view(), SemanticLevel(3))) << "as older replicas judge it";
  put.value += 'v';
  EXPECT_EQ(refusal(put), ErrorCode::kTooLarge);
}

TEST(CommandValidation, NamesEachLimit) {
  Command good = set_command("k", "v", 1);
  EXPECT_TRUE(validate(good).has_value());
  Command bad = good;
  bad.key = "";
  EXPECT_EQ(refusal(bad), ErrorCode::kInvalid);
  bad.key = std::string(kKeyBytesMax, 'k');
  EXPECT_TRUE(validate(bad).has_value());
  bad.key += 'k';
  EXPECT_EQ(refusal(bad), ErrorCode::kTooLarge);
  // Ours, not a client's: refused at the door, executed when the product proposes it.
  bad.key = "__kahuna:x";
  EXPECT_EQ(validate(bad).error().code, ErrorCode::kInvalid);
  EXPECT_TRUE(decode(encode(bad).view()).has_value());
  bad = good;
  bad.value = std::string(kValueBytesMax, 'v');
  EXPECT_TRUE(validate(bad).has_value());
  bad.value += 'v';
  EXPECT_EQ(refusal(bad), ErrorCode::kTooLarge);
  bad = good;
  bad.operation.client = 0;
  EXPECT_EQ(refusal(bad), ErrorCode::kInvalid);
  bad = good;
  bad.operation.birth = Watermark(UINT64_MAX);
  EXPECT_EQ(refusal(bad), ErrorCode::kInvalid);
  bad = good;
  bad.conditions.if_revision = Revision(-2);
  EXPECT_EQ(refusal(bad), ErrorCode::kInvalid);
  bad = good;
  bad.kind = CommandKind(9);
  EXPECT_EQ(refusal(bad), ErrorCode::kInvalid);
}

}  // namespace
}  // namespace kahuna::partition
