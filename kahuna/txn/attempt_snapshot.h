// The timestamp at which an attempt reads, and the reads that wait for it.
//
//   AS1 one request at a time takes the timestamp. Only then do other reads wait, and its end always
//       releases or drops them;
//   AS2 after an explicit lock the next read takes a timestamp that is issued after the grant;
//   AS3 a read that shows a due key is repeated at a later timestamp. The snapshot stays, and moves
//       no more.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "runtime/callback.h"
#include "runtime/check.h"
#include "runtime/ids.h"

namespace kahuna::txn {

class AttemptSnapshot {
 public:
  // The right to set the timestamp. The waiting reads own the attempt, so a Request that is
  // destroyed without finish() drops them.
  class Request {
   public:
    Request() = default;
    explicit Request(AttemptSnapshot& snapshot) : snapshot_(&snapshot), locks_(snapshot.locks_) {
      snapshot.is_requested_ = true;
    }
    // `at` is 0 if the request has failed.
    void finish(Timestamp at) {
      AttemptSnapshot* snapshot = snapshot_.release();
      if (snapshot == nullptr) return;
      if (locks_ == snapshot->locks_) snapshot->at_ = at;  // AS2
      snapshot->is_requested_ = false;
      for (Callback<void()>& read : std::exchange(snapshot->waiting_, {})) read();
    }

   private:
    struct DropWaiting {
      void operator()(AttemptSnapshot* snapshot) const {
        (void)std::exchange(snapshot->waiting_, {});
      }
    };
    std::unique_ptr<AttemptSnapshot, DropWaiting> snapshot_;
    uint64_t locks_ = 0;
  };

  explicit AttemptSnapshot(Timestamp at) : at_(at) {}

  // 0: the next read takes a new one.
  Timestamp at() const { return at_; }
  bool is_requested() const { return is_requested_; }
  bool has_followed_a_lock() const { return locks_ > 0; }
  // The reads are no snapshot, since a lock or an expiry came between two of them.
  bool has_several_times() const { return has_several_times_; }
  bool has_later_reads() const { return has_later_reads_; }
  // The reads go on to another Attempt, where they all count as reads of this one timestamp.
  bool is_adopted() const { return is_adopted_; }
  // Whether nothing but so many reads of this attempt depends on the timestamp.
  bool serves_only(uint64_t reads) const { return reads == reads_ && !is_shared_; }

  void set(Timestamp at) { at_ = at; }
  void adopt(Timestamp at) {
    at_ = at;
    is_adopted_ = true;
    is_shared_ = at != Timestamp();
  }
  void on_read() { ++reads_; }
  // AS3. The snapshot without its due keys is good enough for snapshot isolation.
  void on_later_read(bool is_serializable) {
    has_later_reads_ = true;
    has_several_times_ |= is_serializable;
  }
  void on_lock() {
    has_several_times_ |= reads_ > 0;
    at_ = {};
    ++locks_;
  }
  void wait(Callback<void()> read) {
    CHECK(is_requested_);  // AS1
    waiting_.push_back(std::move(read));
  }

 private:
  Timestamp at_;
  bool is_requested_ = false, has_several_times_ = false;
  bool has_later_reads_ = false, is_adopted_ = false, is_shared_ = false;
  uint64_t locks_ = 0, reads_ = 0;
  std::vector<Callback<void()>> waiting_;
};

}  // namespace kahuna::txn
