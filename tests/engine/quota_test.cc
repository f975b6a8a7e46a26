// A quota that is used up, and a limit on the size of files, are a full disk to the engine.
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/resource.h>

#include <cerrno>
#include <cstring>

#include "kahuna/engine/rocks_writes.h"
#include "tests/engine/machine.h"

namespace kahuna::engine {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOStatus;

// No file can be made on it, and the error has RocksDB's wording.
class Refusing final : public rocksdb::FileSystemWrapper {
 public:
  explicit Refusing(int number)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), number_(number) {}
  const char* Name() const override { return "refusing"; }
  IOStatus NewWritableFile(const std::string&, const FileOptions&,
                           std::unique_ptr<rocksdb::FSWritableFile>*, IODebugContext*) override {
    return IOStatus::IOError("While open a file for appending: x", std::strerror(number_));
  }

 private:
  const int number_;
};

TEST(RocksQuota, IsAFullDiskAndOtherErrorsAreNot) {
  for (const auto& [number, full] :
       {std::pair(EDQUOT, true), std::pair(EFBIG, true), std::pair(EIO, false)}) {
    auto files = with_quotas_as_full_disks(std::make_shared<Refusing>(number));
    std::unique_ptr<rocksdb::FSWritableFile> file;
    const IOStatus status = files->NewWritableFile("x", FileOptions(), &file, nullptr);
    EXPECT_EQ(status.IsNoSpace(), full) << status.ToString();
    EXPECT_NE(status.ToString().find(std::strerror(number)), std::string::npos);
  }
}

// Files of this process end there while it lives.
class SizeLimit {
 public:
  explicit SizeLimit(rlim_t bytes) : signal_(::signal(SIGXFSZ, SIG_IGN)) {
    CHECK_EQ(::getrlimit(RLIMIT_FSIZE, &before_), 0);
    const rlimit limit{bytes, before_.rlim_max};
    CHECK_EQ(::setrlimit(RLIMIT_FSIZE, &limit), 0);
  }
  ~SizeLimit() {
    ::setrlimit(RLIMIT_FSIZE, &before_);
    ::signal(SIGXFSZ, signal_);
  }

 private:
  sighandler_t signal_;
  rlimit before_{};
};

TEST(RocksReal, GoesOnWhenALimitOnFilesIsRaised) {
  Machine machine(Kind::kRocksReal);
  machine.open();
  RandomStream random(1, "incompressible");
  std::string value(100'000, '\0');
  for (char& c : value) c = static_cast<char>(random.next());
  const std::string row = "\x20row", later = "\x20row/later";
  WriteBatch batch;
  batch.put(row, value);
  ASSERT_TRUE(machine.engine().write(batch).has_value());
  std::string got;
  {
    const SizeLimit limit(50'000);
    for (int i = 0; i < 2; ++i) {
      const Result<> flushed = machine.flush();
      ASSERT_FALSE(flushed.has_value());
      EXPECT_EQ(flushed.error().code, ErrorCode::kNoSpace) << flushed.error().text;
      EXPECT_TRUE(*machine.engine().get(row, got));
      EXPECT_TRUE(got == value);
    }
  }
  batch.clear();
  batch.put(later, "1");
  ASSERT_TRUE(machine.engine().write(batch).has_value());
  const Result<> flushed = machine.flush();
  ASSERT_TRUE(flushed.has_value()) << flushed.error().text;
  machine.close();
  machine.open();
  EXPECT_TRUE(*machine.engine().get(row, got));
  EXPECT_TRUE(got == value);
  EXPECT_TRUE(*machine.engine().get(later, got));
}

// The jobs of a node with 2, 16 and 64 cores.
class RocksJobs : public testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(OfCores, RocksJobs, testing::Values(2, 8, 16));

// The table of the first memtable exceeds the limit near its end. That of the second one would fit.
TEST_P(RocksJobs, SaveEverythingAfterAFailedFlushThatAnotherHasFollowed) {
  Machine machine(Kind::kRocksReal);
  machine.options().jobs = GetParam();
  machine.open();
  const std::string value(100'000, 'v'), first = "\x20row/0";
  WriteBatch large, small;
  for (int i = 0; i < 40; ++i) large.put("\x20row/" + std::to_string(i), value);
  small.put(first, "later");
  {
    const SizeLimit limit(3'900'000);
    ASSERT_TRUE(machine.engine().write(large));
    ASSERT_TRUE(machine.engine().write(small));
    const Result<> flushed = machine.flush();
    ASSERT_FALSE(flushed);
    EXPECT_EQ(flushed.error().code, ErrorCode::kNoSpace) << flushed.error().text;
  }
  // Both flushes that began under the limit may still be failing.
  Result<> flushed = machine.flush();
  for (int more = 0; !flushed && more < 3; ++more) flushed = machine.flush();
  ASSERT_TRUE(flushed) << flushed.error().text;
  machine.close();
  machine.open();
  std::string got;
  EXPECT_TRUE(*machine.engine().get(first, got));
  EXPECT_EQ(got.substr(0, 10), "later");
  EXPECT_TRUE(*machine.engine().get("\x20row/39", got));
}

}  // namespace
}  // namespace kahuna::engine
