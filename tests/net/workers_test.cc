#include "net/workers.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <semaphore>
#include <thread>

#include "runtime/reused_buffer.h"

namespace kahuna::net {
namespace {

constexpr std::chrono::minutes kHang(1);

class WorkerHeaps : public testing::Test {
 protected:
  void TearDown() override {
    workers_.reset();
    frees_large_buffers = false;
    while (trims.try_acquire()) continue;
  }

  static void trim() {
    trimming_thread = std::this_thread::get_id();
    trims.release();
  }

  // Returns the thread of the job.
  std::thread::id run_job() {
    const auto ran = std::make_shared<std::promise<std::thread::id>>();
    std::future<std::thread::id> thread = ran->get_future();
    workers_->run([ran] { ran->set_value(std::this_thread::get_id()); }, [] {});
    return thread.get();
  }

  static inline std::counting_semaphore<> trims{0};
  static inline std::atomic<std::thread::id> trimming_thread;
  std::unique_ptr<Mailbox> mailbox_ = Mailbox::create(1).value();
  std::unique_ptr<Workers> workers_ = std::make_unique<Workers>(*mailbox_, 1, "worker", trim);
};

TEST_F(WorkerHeaps, StayUntrimmedWhileTheProcessHasRoom) {
  run_job();
  run_job();
  EXPECT_FALSE(trims.try_acquire());
}

// Other threads free a worker's blocks long after its job, so one trim would not be enough.
TEST_F(WorkerHeaps, AreTrimmedRepeatedlyByAnIdleWorkerWhileMemoryIsTight) {
  frees_large_buffers = true;
  const std::thread::id worker = run_job();
  for (int round = 0; round < 3; ++round) ASSERT_TRUE(trims.try_acquire_for(kHang));
  EXPECT_EQ(trimming_thread.load(), worker);
  EXPECT_EQ(run_job(), worker);
}

}  // namespace
}  // namespace kahuna::net
