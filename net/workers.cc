#include "net/workers.h"

#include <pthread.h>
#include <signal.h>

#include <algorithm>
#include <chrono>

#include "runtime/check.h"
#include "runtime/reused_buffer.h"

namespace kahuna::net {

constexpr std::chrono::milliseconds kTrimInterval(250);

Workers::Workers(Mailbox& mailbox, unsigned threads, std::string name, void (*trim_heap)())
    : mailbox_(mailbox),
      thread_count_(std::max(1u, threads)),
      name_(std::move(name)),
      trim_heap_(trim_heap) {
  CHECK_LE(name_.size(), 15u);
}

Workers::~Workers() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  ready_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

void Workers::run(Callback<void()> work, Callback<void()> done) {
  if (threads_.empty()) start();
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back(Job{std::move(work), std::move(done)});
  }
  ready_.notify_one();
}

void Workers::start() {
  // Signals belong to the main thread: workers start with all of them blocked.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  for (unsigned i = 0; i < thread_count_; ++i) {
    threads_.emplace_back([this] { serve(); });
    pthread_setname_np(threads_.back().native_handle(), name_.c_str());
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Workers::serve() {
  const auto may_proceed = [this] { return stopping_ || !jobs_.empty(); };
  std::chrono::steady_clock::time_point next_trim;
  std::unique_lock lock(mutex_);
  for (;;) {
    if (trim_heap_ && frees_large_buffers.load(std::memory_order_relaxed)) {
      if (const auto now = std::chrono::steady_clock::now(); now >= next_trim) {
        next_trim = now + kTrimInterval;
        lock.unlock();
        trim_heap_();
        lock.lock();
      }
      if (!ready_.wait_until(lock, next_trim, may_proceed)) continue;
    }
    ready_.wait(lock, may_proceed);
    if (stopping_) return;
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job.work();
    mailbox_.finish(std::move(job));
    lock.lock();
  }
}

}  // namespace kahuna::net
