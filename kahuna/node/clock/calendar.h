// Converts times of day to versions, for `--as-of`. The version lies below every write that began after
// that time, and as little below the earlier writes as is known to be safe.
//
// The oracle's node notes two kinds of spells in which versions leave the wall clock. The next leader of meta
// does not get these notes.
//
//   CAL1 after a crash of meta's leader the timeline runs ahead for half a minute (txn/timeline.h). A time
//        follows it there, and without the notes it errs towards the past;
//   CAL2 while the oracle does not answer, writes keep the version that their node knew. A time in such a
//        spell moves back to its start.
//
// A value.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "kahuna/txn/timeline.h"

namespace kahuna::node {

class Calendar {
 public:
  static constexpr size_t kNotesMax = 4096;
  static constexpr int64_t kNoteIntervalMs = 50;

  // The oracle has issued that timestamp at that time of day.
  void note(int64_t wall_ms, Timestamp issued) {
    if (static_cast<int64_t>(txn::millis_of(issued)) <= wall_ms) return;
    // A clock that has stepped back passes these times again.
    while (!notes_.empty() && notes_.back().wall_ms > wall_ms) notes_.pop_back();
    if (!notes_.empty() && wall_ms < notes_.back().wall_ms + kNoteIntervalMs) return;
    if (notes_.size() == kNotesMax) notes_.pop_front();
    notes_.push_back({wall_ms, issued});
  }

  // CAL2. Until that time of day, a node has written at versions from `since` on.
  void note_undated(Timestamp since, int64_t wall_ms) {
    if (undated_.size() == kNotesMax) undated_.pop_front();
    undated_.push_back({wall_ms, txn::timestamp_of(txn::millis_of(since))});
  }

  // `millis` counts from 1970, or back from the present if it is negative. The present is `wall_ms`,
  // at which `issued` was issued.
  Timestamp version_at(int64_t millis, int64_t wall_ms, Timestamp issued) const {
    // No crash causes a larger lead. The wall clock was set back then, and only the timeline has a past.
    const auto present_ms = static_cast<int64_t>(txn::millis_of(issued));
    const bool was_set_back = present_ms - wall_ms > 2 * int64_t{txn::Timeline::kWindowMillis};
    if (millis < 0) millis += was_set_back ? present_ms : wall_ms;
    Timestamp version = txn::version_before(millis);
    if (was_set_back) return version;
    const auto later =
        std::ranges::upper_bound(notes_, millis - txn::kVersionLag.millis(), {}, &Note::wall_ms);
    if (later != notes_.begin()) version = std::max(version, std::prev(later)->issued);
    for (const Note& spell : undated_)
      if (millis <= spell.wall_ms) version = std::min(version, spell.issued);
    return version;
  }

 private:
  struct Note {
    int64_t wall_ms = 0;
    Timestamp issued;
  };
  std::deque<Note> notes_;    // CAL1; both fields ascend
  std::deque<Note> undated_;  // CAL2: the end of each spell, and its first version
};

}  // namespace kahuna::node
