// Whether the disk is full, as the journal and the engine of one event loop found it. While it is,
// the part that found it full tries again at intervals. disk_policy.h decides about writes.
//
// Used by Groups, on its loop.
#pragma once

#include <string>
#include <string_view>

#include "runtime/callback.h"
#include "runtime/host.h"
#include "runtime/timer.h"

namespace kahuna::node {

class DiskWatch {
 public:
  enum class Part : uint8_t { kJournal, kEngine };
  static constexpr Duration kRetry = Duration::millis(500);

  // `try_again(part)` runs every kRetry for a part that is full, and ends in found(). `tell(why)`
  // runs when the first part is full, and with "" when none is any more.
  DiskWatch(Clock& clock, Callback<void(Part)> try_again, Callback<void(std::string_view)> tell)
      : clock_(clock), try_again_(std::move(try_again)), tell_(std::move(tell)) {}
  DiskWatch(const DiskWatch&) = delete;

  void found_full(Part part, std::string_view why);
  void found_room(Part part);
  bool is_full() const { return full_[0] || full_[1]; }
  bool is_full(Part part) const { return full_[static_cast<size_t>(part)]; }

 private:
  void arm();

  Clock& clock_;
  Callback<void(Part)> try_again_;
  Callback<void(std::string_view)> tell_;
  bool full_[2] = {false, false};
  Timer timer_{clock_};
};

}  // namespace kahuna::node
