#include "kahuna/gateway/compat/pack.h"

#include <gtest/gtest.h>

namespace kahuna::gateway::compat {
namespace {

Set example() {
  return {.key = "a/b",
          .value = std::string("\0x", 2),
          .compare_value = "",
          .compare_revision = -1,
          .flags = kIfValue | kIfRevision,
          .expires_ms = 1'000,
          .ephemeral = true,
          .within = {.session = {7, 1'700'000'000'000, 3},
                     .coordinator_key = "c",
                     .operation_high = UINT64_MAX}};
}

TEST(Pack, RoundTrips) {
  Packer out;
  const std::vector<Entry> entries{{.key = "x", .type = Type::kDoesNotExist, .revision = -1},
                                   {.value = "y"}};
  out(example(), entries);
  Set set;
  std::vector<Entry> back;
  Unpacker in(out.bytes);
  in(set, back);
  ASSERT_TRUE(in.is_valid);
  EXPECT_EQ(set.value, example().value);
  EXPECT_EQ(set.compare_value, "");
  EXPECT_EQ(set.compare_revision, -1);
  EXPECT_EQ(set.within.session, example().within.session);
  EXPECT_EQ(set.within.operation_high, UINT64_MAX);
  ASSERT_EQ(back.size(), 2u);
  EXPECT_EQ(back[0].type, Type::kDoesNotExist);
  EXPECT_EQ(back[0].value, std::nullopt);
  EXPECT_EQ(back[1].value, "y");
}

TEST(Pack, NoticesThatBytesAreMissing) {
  Packer out;
  out(example());
  for (size_t size = 0; size < out.bytes.size(); ++size) {
    Set set;
    Unpacker in(std::string_view(out.bytes).substr(0, size));
    in(set);
    EXPECT_FALSE(in.is_valid) << size;
  }
}

TEST(Pack, BelievesNoLength) {
  const std::string bytes(64, '\xff');
  std::vector<Entry> entries;
  Unpacker in(bytes);
  in(entries);
  EXPECT_FALSE(in.is_valid);
  EXPECT_TRUE(entries.empty());
}

}  // namespace
}  // namespace kahuna::gateway::compat
