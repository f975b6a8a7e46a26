#include "kahuna/cli/server/memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "kahuna/cli/server/cores.h"
#include "kahuna/migrations/journal_room.h"

namespace kahuna::cli {
namespace {

constexpr uint64_t kGibibyte = uint64_t{1} << 30;

class MachineMemory : public ::testing::Test {
 protected:
  MachineMemory() { write("/proc/meminfo", "MemTotal:       16777216 kB\nMemFree: 1 kB"); }
  void TearDown() override { std::filesystem::remove_all(root_); }
  void write(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << "\n";
  }
  const std::string root_ = ::testing::TempDir() + "kahuna-memory-" + std::to_string(::getpid());
};

TEST_F(MachineMemory, IsTheLowestLimitAboveTheProcess) {
  EXPECT_EQ(machine_memory_bytes(root_), 16 * kGibibyte);
  write("/proc/self/cgroup", "0::/pods/one");
  write("/sys/fs/cgroup/pods/one/memory.max", "max");
  EXPECT_EQ(machine_memory_bytes(root_), 16 * kGibibyte);
  write("/sys/fs/cgroup/pods/memory.max", std::to_string(2 * kGibibyte));
  EXPECT_EQ(machine_memory_bytes(root_), 2 * kGibibyte);
  write("/sys/fs/cgroup/pods/one/memory.high", "max");
  EXPECT_EQ(machine_memory_bytes(root_), 2 * kGibibyte);
  write("/sys/fs/cgroup/pods/memory.high", std::to_string(kGibibyte));
  EXPECT_EQ(machine_memory_bytes(root_), kGibibyte);
}

TEST_F(MachineMemory, FindsAContainersLimitInVersionOne) {
  write("/proc/self/cgroup", "5:cpu:/docker/abc\n4:memory:/docker/abc");
  write("/sys/fs/cgroup/memory/memory.limit_in_bytes", std::to_string(kGibibyte));
  EXPECT_EQ(machine_memory_bytes(root_), kGibibyte);
}

using MachineCores = MachineMemory;

TEST_F(MachineCores, FollowAQuotaThatIsRoundedUp) {
  const size_t all = machine_cores(root_);
  write("/proc/self/cgroup", "0::/pods/one");
  write("/sys/fs/cgroup/pods/one/cpu.max", "max 100000");
  EXPECT_EQ(machine_cores(root_), all);
  write("/sys/fs/cgroup/pods/cpu.max", "150000 100000");
  EXPECT_EQ(machine_cores(root_), std::min<size_t>(all, 2));
  write("/sys/fs/cgroup/pods/one/cpu.max", "10000 100000");
  EXPECT_EQ(machine_cores(root_), 1U);
}

TEST_F(MachineCores, FollowAContainersQuotaInVersionOne) {
  const size_t all = machine_cores(root_);
  write("/proc/self/cgroup", "5:cpu,cpuacct:/docker/abc\n4:cpuset:/docker/abc");
  write("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");
  write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1");
  EXPECT_EQ(machine_cores(root_), all);
  write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "100000");
  EXPECT_EQ(machine_cores(root_), 1U);
}

TEST_F(MachineCores, ComeWithTheLimitOfThreadsAndTheVolumeOfANewDirectory) {
  write("/proc/self/cgroup", "0::/pods/one");
  write("/sys/fs/cgroup/pods/one/pids.max", "max");
  write("/sys/fs/cgroup/pods/pids.max", "300");
  const NodeLimits limits = node_limits(root_ + "/new/data", 512, 3, root_);
  EXPECT_EQ(limits.threads, 100U);
  EXPECT_EQ(limits.volume_mib, std::filesystem::space(root_).capacity / 3 >> 20);
}

TEST(DefaultLoops, TakeHalfOfTheCores) {
  EXPECT_EQ(default_loops({.cores = 1}), 1U);
  EXPECT_EQ(default_loops({.cores = 3}), 1U);
  EXPECT_EQ(default_loops({.cores = 16}), 8U);
  EXPECT_EQ(default_loops({.cores = 256}), 64U);
}

TEST(DefaultLoops, FitTheOtherLimitsOfAMachineWithManyCores) {
  EXPECT_EQ(default_loops({.cores = 256, .memory_mib = 256}), 1U);
  EXPECT_EQ(default_loops({.cores = 256, .memory_mib = 3 << 10}), 3U);
  EXPECT_EQ(default_loops({.cores = 256, .volume_mib = 8 << 10}), 8U);
  EXPECT_EQ(default_loops({.cores = 256, .files = 1024}), 4U);
  EXPECT_EQ(default_loops({.cores = 256, .threads = 1024}), 16U);
}

using FormerJournals = MachineMemory;

TEST_F(FormerJournals, DecideTheLoopsOnlyIfTheirCopyMayNotFit) {
  EXPECT_EQ(migrations::journals_without_room(root_ + "/absent", 0), std::nullopt);
  write("/data/journal-0.7/00000001", "x");
  EXPECT_EQ(migrations::journals_without_room(root_ + "/data", 0), std::nullopt);
  write("/data/journal-1.7/00000001", "x");
  write("/data/journal-2.7/00000001", "x");
  write("/data/journal-0.9/00000001", "of a copy that has failed");
  EXPECT_EQ(migrations::journals_in(root_ + "/data"), 3U);
  EXPECT_EQ(migrations::journals_without_room(root_ + "/data", 50 << 20), 3U);
  EXPECT_EQ(migrations::journals_without_room(root_ + "/data", kGibibyte), std::nullopt);
}

TEST(EngineJobs, TakeTheCoresThatTheLoopsLeave) {
  EXPECT_EQ(engine_jobs({.cores = 16}, 8), 8);
  EXPECT_EQ(engine_jobs({.cores = 2}, 1), 2);
  EXPECT_EQ(engine_jobs({.cores = 2}, 16), 2);
  EXPECT_EQ(engine_jobs({.cores = 128}, 64), 16);
}

TEST(EngineJobs, FitTheOtherLimitsOfAMachineWithManyCores) {
  EXPECT_EQ(engine_jobs({.cores = 64, .memory_mib = kMemoryMibMin}, 1), 2);
  EXPECT_EQ(engine_jobs({.cores = 64, .memory_mib = 2 << 10}, 2), 4);
  EXPECT_EQ(engine_jobs({.cores = 64, .files = 256}, 1), 4);
  EXPECT_EQ(engine_jobs({.cores = 64, .threads = 64}, 1), 4);
}

TEST(MemoryShares, LeaveEachLoopRoomForTheEventsOfTheLargestWrite) {
  EXPECT_GE(share_memory(kMemoryMibMin << 20, 16).events, size_t{4} << 20);
}

TEST(MemoryShares, AreOfTheNodeAndNotOfEachLoop) {
  EXPECT_EQ(default_memory_mib(6 * kGibibyte, 3), 1024U);
  EXPECT_EQ(default_memory_mib(kGibibyte / 4), 192U) << "a small container keeps a quarter";
  EXPECT_EQ(default_memory_mib(kGibibyte * 3 / 8), 256U);
  for (const size_t bytes : {kMemoryMibMin << 20, kGibibyte, 100 * kGibibyte})
    for (const size_t loops : {size_t{1}, std::min<size_t>(64, bytes >> 26)}) {
      const MemoryShares s = share_memory(bytes, loops);
      const size_t of_loop = s.keys + s.ephemeral + s.events + s.unflushed_log + s.kept_log;
      EXPECT_LT(s.requests + s.block_cache + (2 * s.write_buffer) + (loops * of_loop),
                bytes / 6 * 5);
    }
}

}  // namespace
}  // namespace kahuna::cli
