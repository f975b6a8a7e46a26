// What files do on kernels that differ from this one.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <filesystem>
#include <optional>

#include "net/loop.h"
#include "net/process.h"
#include "runtime/check.h"
#include "runtime/volume.h"

namespace {

// Reads that may not wait say that the file has ended, wherever they are: as Linux 5.9 and 5.10 do
// now and then.
std::atomic<bool> ends_early{false};
// The system lacks pwritev2, as qemu-user does.
std::atomic<bool> lacks_pwritev2{false};
std::atomic<int> data_syncs{0};
// Another program takes all room that becomes free.
std::atomic<bool> is_full{false};
// A durable write at offset 0 waits while this is set.
std::atomic<bool> holds_first_write{false};

}  // namespace

extern "C" ssize_t pwritev2(int fd, const iovec* places, int count, off_t offset, int flags) {
  if (offset == 0) holds_first_write.wait(true);
  if (!lacks_pwritev2.load()) return syscall(SYS_pwritev2, fd, places, count, offset, 0, flags);
  errno = EOPNOTSUPP;
  return -1;
}

extern "C" int fallocate(int fd, int mode, off_t offset, off_t length) {
  if (!is_full.load()) return static_cast<int>(syscall(SYS_fallocate, fd, mode, offset, length));
  errno = ENOSPC;
  return -1;
}

extern "C" int fdatasync(int fd) {
  ++data_syncs;
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

extern "C" ssize_t preadv2(int fd, const iovec* places, int count, off_t offset, int flags) {
  if (ends_early.load() && (flags & RWF_NOWAIT)) return 0;
  return syscall(SYS_preadv2, fd, places, count, offset, 0, flags);
}

namespace kahuna::net {
namespace {

class FilesTest : public testing::TestWithParam<IoBackend> {
 protected:
  FilesTest() {
    std::string pattern = std::filesystem::temp_directory_path() / "kahuna-files-XXXXXX";
    CHECK(mkdtemp(pattern.data()) != nullptr);
    dir_ = pattern;
    auto loop = Loop::create({.io = GetParam(), .data_dir = dir_});
    CHECK(loop.has_value());
    loop_ = std::move(*loop);
  }
  ~FilesTest() override {
    ends_early.store(false);
    lacks_pwritev2.store(false);
    is_full.store(false);
    loop_.reset();
    std::filesystem::remove_all(dir_);
  }
  std::unique_ptr<File> create(const std::string& name, bool direct = false) {
    std::unique_ptr<File> file;
    loop_->host().disk->open(
        name, {.create = true, .write = true, .direct = direct},
        [&](Result<std::unique_ptr<File>> opened) { file = std::move(*opened); });
    while (!file) loop_->turn(Duration::millis(10));
    return file;
  }
  template <class Start>
  Result<size_t> try_run(Start start) {
    std::optional<Result<size_t>> result;
    start([&](Result<size_t> moved) { result = std::move(moved); });
    while (!result) loop_->turn(Duration::millis(10));
    return std::move(*result);
  }
  // The bytes moved by a read or a write.
  template <class Start>
  size_t run(Start start) {
    Result<size_t> moved = try_run(std::move(start));
    CHECK(moved.has_value());
    return *moved;
  }

  std::string dir_;
  std::unique_ptr<Loop> loop_;
};
INSTANTIATE_TEST_SUITE_P(BackEnds, FilesTest, testing::Values(IoBackend::kEpoll, IoBackend::kUring),
                         [](const auto& info) { return std::string(name_of(info.param)); });

TEST_P(FilesTest, OnlyABlockingReadReportsAShortFile) {
  auto file = create("data");
  const std::string text(10'000, 'x');
  ASSERT_EQ(run([&](IoDone done) { file->write_at(0, as_bytes(text), std::move(done)); }),
            text.size());
  ends_early.store(true);
  std::vector<std::byte> bytes(text.size());
  EXPECT_EQ(run([&](IoDone done) { file->read_at(0, bytes, std::move(done)); }), text.size());
  EXPECT_EQ(bytes.back(), std::byte{'x'});
  EXPECT_EQ(run([&](IoDone done) { file->read_at(text.size(), bytes, std::move(done)); }), 0u);
}

TEST_P(FilesTest, ADurableWriteIsSyncedWhereTheSystemLacksTheCallForIt) {
  auto file = create("data");
  const std::string text(10'000, 'x');
  lacks_pwritev2.store(true);
  const int before = data_syncs.load();
  EXPECT_EQ(run([&](IoDone done) { file->write_durably_at(0, as_bytes(text), std::move(done)); }),
            text.size());
  if (GetParam() == IoBackend::kEpoll) EXPECT_EQ(data_syncs.load(), before + 1);
}

TEST_P(FilesTest, ADurableWriteDoesNotWaitForAnother) {
  auto file = create("data");
  const std::string text(4096, 'x');
  int written = 0;
  holds_first_write = true;
  for (const uint64_t offset : {0, 4096})
    file->write_durably_at(offset, as_bytes(text), [&](const Result<size_t>&) { ++written; });
  for (int turn = 0; turn < 3000 && written == 0; ++turn) loop_->turn(Duration::millis(10));
  EXPECT_GT(written, 0);
  holds_first_write = false;
  holds_first_write.notify_all();
  while (written < 2) loop_->turn(Duration::millis(10));
}

// Whether the limit is a sector's multiple or not, and on all file systems.
TEST_P(FilesTest, ALimitOnTheSizeOfFilesIsAFullDisk) {
  ignore_write_signals();
  rlimit before;
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  constexpr size_t kBytes = 64 * 1024;
  void* bytes = nullptr;
  ASSERT_EQ(posix_memalign(&bytes, 4096, kBytes), 0);
  memset(bytes, 'x', kBytes);
  const ByteView all(static_cast<const std::byte*>(bytes), kBytes);
  for (const bool direct : {false, true}) {
    for (const rlim_t limit : {8192, 10'001}) {
      auto file = create("data", direct);
      const rlimit limits{limit, before.rlim_max};
      ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &limits), 0);
      size_t written = 0;
      Result<size_t> last = size_t{0};
      while (last && written < kBytes) {
        last = try_run(
            [&](IoDone done) { file->write_at(written, all.subspan(written), std::move(done)); });
        written += last.value_or(0);
      }
      ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
      ASSERT_FALSE(last.has_value()) << written;
      EXPECT_EQ(last.error().code, ErrorCode::kNoSpace) << last.error().text;
    }
  }
  free(bytes);
}

TEST_P(FilesTest, TheReserveSurvivesChangesOnAFullDisk) {
  auto reserve_mib = [&](uint64_t mib) {
    std::optional<Result<>> result;
    loop_->host().disk->volume()->reserve(mib << 20, [&](Result<> done) { result = done; });
    while (!result) loop_->turn(Duration::millis(10));
    struct stat facts = {};
    stat((dir_ + "/reserve").c_str(), &facts);
    return std::pair(result->has_value(), static_cast<int>(facts.st_blocks / 2048));
  };
  ASSERT_EQ(reserve_mib(8), std::pair(true, 8));
  is_full.store(true);
  EXPECT_EQ(reserve_mib(16), std::pair(false, 8));
  EXPECT_EQ(reserve_mib(2), std::pair(true, 2));
  EXPECT_EQ(reserve_mib(0), std::pair(true, 0));
}

}  // namespace
}  // namespace kahuna::net
