#include "kahuna/partition/indexes/head_cache.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <map>

namespace kahuna::partition {
namespace {

Head head_at(uint64_t version) {
  return {.alive = true, .version = Timestamp(version)};
}

TEST(HeadCache, EvictsTheLeastRecentlyUsed) {
  HeadCache cache({.entries = 2});
  cache.add("a", head_at(1));
  cache.add("b", head_at(2));
  EXPECT_NE(cache.find("a"), nullptr);
  cache.add("c", head_at(3));
  EXPECT_EQ(cache.find("b"), nullptr);
  EXPECT_NE(cache.find("a"), nullptr);
  EXPECT_NE(cache.find("c"), nullptr);
}

TEST(HeadCache, NeverEvictsWhatIsPinned) {
  HeadCache cache({.entries = 2});
  for (char c = 'a'; c < 'g'; ++c) cache.write(std::string(1, c), head_at(uint64_t(c)));
  EXPECT_EQ(cache.entries(), 6u);
  for (char c = 'a'; c < 'g'; ++c) EXPECT_NE(cache.find(std::string(1, c)), nullptr);
  cache.collect(1, [](std::string_view, const Head&) {});
  EXPECT_EQ(cache.entries(), 6u);
  cache.write("c", head_at('c'));
  cache.saved();
  EXPECT_EQ(cache.entries(), 2u);
  EXPECT_NE(cache.find("c"), nullptr);
}

TEST(HeadCache, EvictsPastWhatIsPinned) {
  HeadCache cache({.entries = 2});
  cache.write("pinned", head_at(1));
  for (char c = 'a'; c < 'g'; ++c) cache.add(std::string(1, c), head_at(uint64_t(c)));
  EXPECT_EQ(cache.entries(), 2u);
  EXPECT_NE(cache.find("pinned"), nullptr);
  EXPECT_NE(cache.find("f"), nullptr);
}

TEST(HeadCache, CountsBytes) {
  HeadCache cache({.bytes = 4000});
  Head large = head_at(1);
  large.holder = Payload(std::string_view(std::string(3000, 'x')));
  large.value = large.holder.text();
  cache.add("a", large);
  cache.add("b", large);
  EXPECT_EQ(cache.entries(), 1u);
  EXPECT_EQ(cache.find("a"), nullptr);
  EXPECT_NE(cache.find("b"), nullptr);
}

TEST(HeadCache, KeepsEveryFieldOfASavedHead) {
  ASSERT_TRUE(rc::check([] {
    HeadCache cache({.entries = 2});
    const auto any = [] { return *rc::gen::arbitrary<uint64_t>(); };
    for (int i = 0; i < 10; ++i) {
      Head head{.alive = any() % 2 == 0,
                .revision = Revision(int64_t(any() / 2) - 1),
                .version = Timestamp(any()),
                .fields = {LogTime(any()), any(), uint8_t(any())},
                .created = {Timestamp(any()), Revision(int64_t(any() / 2) - 1)},
                .holder = Payload(std::string_view(std::string(any() % 3 * 700, char('a' + i))))};
      head.value = head.holder.text();
      const Head held = i % 2 == 1 ? *cache.find("a") : Head();
      const std::string held_value(held.value);
      cache.write("a", Head(head));
      cache.collect(1, [](std::string_view, const Head&) {});
      cache.saved();
      const Head& found = *cache.find("a");
      const bool is_equal = found.alive == head.alive && found.revision == head.revision &&
                            found.version == head.version && found.fields == head.fields &&
                            found.created == head.created && found.value == head.value;
      RC_ASSERT(is_equal);
      RC_ASSERT(std::string(held.value) == held_value);
    }
  }));
}

TEST(HeadCache, ReleasesTheEntryOfASmallSavedValue) {
  const auto pool = std::make_shared<HeadPool>(HeadPool::Limits());
  HeadCache cache(pool);
  const Payload entry{std::string_view(std::string(100'000, 'x'))};
  cache.write(std::string(28, 'p'), {.holder = entry, .value = entry.text().substr(0, 128)});
  cache.collect(1, [](std::string_view, const Head&) {});
  cache.saved();
  EXPECT_LE(pool->bytes(), 250u);
}

// Whatever is evicted, what is found is the latest.
TEST(HeadCache, FindsOnlyTheLatest) {
  ASSERT_TRUE(rc::check([] {
    HeadCache cache({.entries = *rc::gen::inRange<size_t>(1, 20)}, *rc::gen::arbitrary<uint64_t>());
    std::map<std::string, uint64_t> latest, unsaved, saving;
    for (uint64_t step = 1; step < 300; ++step) {
      std::string position = std::to_string(*rc::gen::inRange(0, 40));
      switch (*rc::gen::inRange(0, 4)) {
        case 0:
          cache.write(position, head_at(step));
          latest[position] = unsaved[position] = step;
          break;
        case 1:
          if (*rc::gen::inRange(0, 3) == 0 && saving.empty()) {
            cache.collect(1, [&](std::string_view p, const Head& head) {
              // Older versions of what is unsaved follow it.
              saving.try_emplace(std::string(p), head.version.value());
            });
            RC_ASSERT(saving == unsaved);
            unsaved.clear();
          } else if (*rc::gen::inRange(0, 3) == 0 && !saving.empty()) {
            cache.saved();
            saving.clear();
          }
          break;
        default: {
          const Head* found = cache.find(position);
          if (found) {
            RC_ASSERT(found->version == Timestamp(latest[position]));
          } else {
            RC_ASSERT(!unsaved.contains(position) && !saving.contains(position));
            cache.add(position, head_at(latest[position]));
          }
        }
      }
      size_t visited = 0;
      cache.for_each_pinned(kLatest, [&](std::string_view p, const Head& head) {
        ++visited;
        RC_ASSERT(head.version == Timestamp(latest.at(std::string(p))));
        RC_ASSERT(unsaved.contains(std::string(p)) || saving.contains(std::string(p)));
      });
      for (const auto& [p, stamp] : saving) visited -= unsaved.contains(p) ? 0 : 1;
      RC_ASSERT(visited == unsaved.size());
    }
  }));
}

}  // namespace
}  // namespace kahuna::partition
