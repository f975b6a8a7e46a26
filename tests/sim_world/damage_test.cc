// The places of a journal that a run may still damage.
#include <gtest/gtest.h>

#include <vector>

#include "kahuna/journal/format.h"
#include "sim/cluster/injectors/cluster_damage.h"

namespace kahuna::sim {
namespace {

// What lies at a wrong place may be the only trace of what is missing at the right one.
TEST(Damage, SparesThePageThatAWriteWentAstrayTo) {
  constexpr uint64_t kBytes = 64 * 1024, kMeant = 5 * kPageBytes, kHit = 3 * kPageBytes;
  const std::string path = "journal/00000001";
  const journal::SegmentId id{7, 1, 1};
  std::vector<std::byte> bytes(kBytes);
  journal::encode_segment_header({.id = id, .bytes = kBytes, .unit = kSectorBytes},
                                 MutableByteView(bytes).first(kSectorBytes));
  journal::stamp_sector(id, kMeant, {.batch = 3},
                        MutableByteView(bytes).subspan(kHit + kSectorBytes, kSectorBytes));
  SimDisk disk(1, 0, {});
  ASSERT_TRUE(disk.make_dir("journal"));
  auto file = disk.create(path);
  ASSERT_TRUE(file);
  ASSERT_TRUE(disk.write(**file, 0, bytes));
  EXPECT_TRUE(has_a_write_astray(disk, path, kHit));
  EXPECT_TRUE(has_a_write_astray(disk, path, kHit + 2 * kSectorBytes));
  EXPECT_FALSE(has_a_write_astray(disk, path, kHit - kSectorBytes));
  EXPECT_FALSE(has_a_write_astray(disk, path, kMeant));
}

}  // namespace
}  // namespace kahuna::sim
