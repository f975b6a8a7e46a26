#include "kahuna/node/loops/link_choice.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

class LinkChoiceTest : public testing::Test {
 protected:
  static constexpr size_t kLoops = 4;
  static constexpr size_t kBytesMax = LinkChoice::kNodeBytesMax / kLoops;

  // The choice after a window with 100 appends.
  bool after(size_t shared, size_t bytes = 1000) {
    choice_.uses_main_loop(now_, bytes);
    choice_.note_synced(100, shared);
    now_ = now_ + LinkChoice::kWindow;
    return choice_.uses_main_loop(now_, 0);
  }

  LinkChoice choice_{kLoops};
  Time now_;
};

TEST_F(LinkChoiceTest, ALoopSharesLinksWhileItsAppendsShareBatches) {
  EXPECT_FALSE(after(0));
  EXPECT_FALSE(after(50));
  EXPECT_TRUE(after(90));
  EXPECT_TRUE(after(50));
  EXPECT_FALSE(after(10));
}

TEST_F(LinkChoiceTest, ManyBytesTakeTheLoopsOwnLinks) {
  EXPECT_FALSE(after(100, kBytesMax));
  EXPECT_TRUE(after(100));
  EXPECT_TRUE(after(100, kBytesMax));
  EXPECT_FALSE(after(100, kBytesMax + 1));
}

TEST_F(LinkChoiceTest, TheFirstRequestAfterAPauseTakesTheLoopsOwnLink) {
  EXPECT_TRUE(after(100));
  choice_.note_synced(100, 100);
  EXPECT_FALSE(choice_.uses_main_loop(now_ + Duration::seconds(5), 100));
}

}  // namespace
}  // namespace kahuna::node
