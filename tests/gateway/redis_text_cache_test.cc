#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "kahuna/gateway/redis/execution/text_cache.h"

namespace kahuna::gateway::redis {
namespace {

TEST(RedisTextCache, ItsLimitBoundsTheAllocatedBytes) {
  constexpr int kTexts = 30;
  TextCache<int> cache(kTexts, 10'000);
  for (int key = 0; key < kTexts; ++key) {
    std::string text(1000, 'x');
    text.reserve(2000);
    cache.add(key, std::move(text));
  }
  size_t allocated = 0;
  for (int key = 0; key < kTexts; ++key)
    if (const auto text = cache.find(key)) allocated += text->capacity();
  EXPECT_EQ(cache.size(), 10U);
  EXPECT_LE(allocated, 10'000U);
}

}  // namespace
}  // namespace kahuna::gateway::redis
