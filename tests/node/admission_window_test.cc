#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "kahuna/node/admission/window.h"

namespace kahuna::node {
namespace {

// A backlog of equal writes passes a window, then a device that serves one at a time, and then a link.
class WindowTest : public testing::Test {
 protected:
  struct Path {
    uint32_t work_us = 0;
    Duration service, round_trip;
  };
  struct Figures {
    double busy = 0;  // the part of the time in which the device works
    Duration latency;
  };

  // Measures the second half of four seconds.
  Figures run(const Path& path) {
    constexpr Duration kHalf = Duration::seconds(2);
    const Time half = now_ + kHalf, end = half + kHalf;
    int64_t ended = 0;
    Duration latencies;
    for (; now_ < end; now_ = now_ + Duration::micros(100)) {
      if (now_ >= window_.period_end()) window_.advance(now_);
      if (has_sparse_client_) window_.sparse_clients->here.set(now_);
      for (; !running_.empty() && running_.front().end <= now_; running_.pop_front()) {
        const Duration took = now_ - running_.front().began;
        window_.bulk.remove(running_.front().share);
        window_.count_bulk(path.work_us, took, /*may_pause=*/true, now_);
        window_.count_latency(took);
        window_.count_write(took, /*was_alone=*/false, now_);
        if (now_ < half) continue;
        ++ended;
        latencies += took;
      }
      while (window_.has_room(now_)) begin(path);
    }
    return {.busy = static_cast<double>((path.service * ended).nanos()) /
                    static_cast<double>(kHalf.nanos()),
            .latency = latencies / std::max<int64_t>(ended, 1)};
  }
  void write_alone(Duration took, int count) {
    for (int i = 0; i < count; ++i) window_.count_write(took, /*was_alone=*/true, now_);
  }

  Window window_{AdmissionOptions()};
  Time now_ = Time() + Duration::seconds(1);
  bool has_sparse_client_ = false;

 private:
  struct Running {
    Share share;
    Time began, end;
  };
  void begin(const Path& path) {
    const Share share{.work_us = path.work_us, .period = window_.period()};
    window_.bulk.add(share);
    free_at_ = std::max(free_at_, now_) + path.service;
    running_.push_back({.share = share, .began = now_, .end = free_at_ + path.round_trip});
  }

  std::deque<Running> running_;
  Time free_at_;
};

TEST_F(WindowTest, TheLatencyOfALoneBulkLoadIsTheSameOnDevicesOfEverySpeed) {
  for (const int64_t service_us : {25, 50, 100}) {
    const Figures figures = run({.work_us = 20, .service = Duration::micros(service_us)});
    EXPECT_GT(figures.busy, 0.95) << service_us;
    EXPECT_NEAR(static_cast<double>(figures.latency.millis()), 100, 10) << service_us;
  }
}

TEST_F(WindowTest, ASparseClientShortensTheQueueOfASlowDevice) {
  const Path path{
      .work_us = 20, .service = Duration::micros(128), .round_trip = Duration::millis(2)};
  EXPECT_GT(run(path).latency, Duration::millis(90));
  has_sparse_client_ = true;
  const Figures figures = run(path);
  EXPECT_GT(figures.busy, 0.95);
  EXPECT_LT(figures.latency, path.round_trip * 6);
}

TEST_F(WindowTest, DistantReplicasStayBusyBesideASparseClient) {
  has_sparse_client_ = true;
  const Path path{
      .work_us = 20, .service = Duration::micros(40), .round_trip = Duration::millis(70)};
  const Figures figures = run(path);
  EXPECT_GT(figures.busy, 0.95);
  EXPECT_LT(figures.latency, path.round_trip * 4);
}

// A node that starts under the load of other nodes takes their queues for its idle latency.
TEST_F(WindowTest, ASparseClientCorrectsAnIdleLatencyThatIsTooHigh) {
  write_alone(Duration::millis(40), 1);
  const Path path{.work_us = 20, .service = Duration::micros(40)};
  run(path);
  has_sparse_client_ = true;
  EXPECT_LT(run(path).latency, Duration::millis(10));
}

TEST_F(WindowTest, OnlyTheWritesOfAnIdleClusterRaiseTheTarget) {
  has_sparse_client_ = true;
  const Path path{
      .work_us = 20, .service = Duration::micros(40), .round_trip = Duration::millis(10)};
  write_alone(Duration::micros(200), 1);
  window_.sparse_clients->bulk_load.set(now_);
  write_alone(path.round_trip, 100);
  EXPECT_LT(run(path).busy, 0.2);
  write_alone(path.round_trip, 100);
  EXPECT_GT(run(path).busy, 0.95);
}

TEST_F(WindowTest, TheWindowFallsBelowOneRequestOnlyBesideASparseClient) {
  write_alone(Duration::millis(1), 1);
  const Path path{.work_us = 4'000, .service = Duration::millis(25)};
  EXPECT_GT(run(path).busy, 0.95);
  has_sparse_client_ = true;
  EXPECT_NEAR(run(path).busy, 0.33, 0.05);
}

TEST(WorkInFlight, AShareLeavesOnceAtTheEndOfTheNextPeriod) {
  WorkInFlight work;
  work.add({.work_us = 5, .period = 1});
  work.add({.work_us = 7, .period = 2});
  EXPECT_EQ(work.at(2), 12);
  EXPECT_EQ(work.at(3), 7);
  work.remove({.work_us = 5, .period = 1});
  EXPECT_EQ(work.at(3), 7);
  work.remove({.work_us = 7, .period = 2});
  EXPECT_EQ(work.at(3), 0);
}

}  // namespace
}  // namespace kahuna::node
