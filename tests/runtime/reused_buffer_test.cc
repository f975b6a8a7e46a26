#include "runtime/reused_buffer.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

namespace kahuna {
namespace {

class ReusedBuffer : public testing::Test {
 protected:
  void SetUp() override { frees_large_buffers = true; }
  void TearDown() override { frees_large_buffers = false; }
};

TEST_F(ReusedBuffer, KeepsAllItsMemoryWhileTheProcessHasRoom) {
  frees_large_buffers = false;
  std::string text(4 * kReusedBufferBytesMax, 'x');
  clear_for_reuse(text);
  EXPECT_EQ(text, "");
  EXPECT_GE(text.capacity(), 4 * kReusedBufferBytesMax);
}

TEST_F(ReusedBuffer, KeepsItsMemoryUpToTheLimit) {
  std::vector<uint64_t> buffer(kReusedBufferBytesMax / sizeof(uint64_t));
  const uint64_t* memory = buffer.data();
  clear_for_reuse(buffer);
  EXPECT_TRUE(buffer.empty());
  EXPECT_EQ(buffer.data(), memory);
}

TEST_F(ReusedBuffer, FreesItsMemoryAboveTheLimit) {
  std::vector<uint64_t> numbers((kReusedBufferBytesMax / sizeof(uint64_t)) + 1);
  clear_for_reuse(numbers);
  EXPECT_EQ(numbers.capacity(), 0);

  std::string text(kReusedBufferBytesMax + 1, 'x');
  text.resize(1);
  clear_for_reuse(text);
  EXPECT_EQ(text, "");
  EXPECT_EQ(text.capacity(), std::string().capacity());
}

}  // namespace
}  // namespace kahuna
