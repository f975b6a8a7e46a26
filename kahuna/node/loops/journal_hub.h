// Lets the other loops write to the main loop's journal, so that one disk write serves all of them.
// It lives on the main loop. shard_journal.h is the other side.
//
//   JH1 a refused append waits, and so do the later requests of its loop. The hub does not force it into the
//       journal, whose last room is for the records that free a segment;
//   JH2 a release overtakes waiting appends, or a full disk would stay full. Only the part that covers their
//       entries waits;
//   JH3 fetched entries count only while nothing of their loop waits, since the journal then has all that the
//       loop had appended when it read them.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/loops/journal_messages.h"
#include "runtime/timer.h"

namespace kahuna::node {

class JournalHub {
 public:
  static constexpr Duration kRetry = Duration::millis(5);

  // `report_to` returns what this turn reports to that loop. The journal is destroyed first.
  JournalHub(Clock& clock, journal::Journal& journal, Layout pinning,
             std::function<JournalReport&(size_t loop)> report_to);
  JournalHub(const JournalHub&) = delete;
  JournalHub& operator=(const JournalHub&) = delete;

  void receive(size_t loop, std::vector<JournalRequest> requests);

 private:
  struct Lane {
    std::deque<JournalRequest> waiting;  // the first is an append
    // Each group's lowest index in `waiting`. It is computed for a release, and ends with any change.
    std::optional<std::map<PartitionId, Index>> first_waiting;
    size_t unsynced = 0;  // appends in the journal
    std::optional<ErrorCode> reported_refusal;
    bool has_reported_room = true;
  };
  struct OpenFetch {
    size_t loops = 0;  // that have not answered
    Callback<void()> done;
  };

  // False: the journal has refused it.
  bool carry_out(size_t loop, const JournalRequest& request);
  void on_synced(size_t loop, bool is_shared);
  // The part of the release that covers no waiting entry.
  static Index releasable(Lane& lane, const JournalRelease& release);
  void report_state(size_t loop, JournalState state);
  void retry();
  void retry_later();
  void fetch(const std::vector<journal::LogRange>& ranges, size_t bytes_max, Callback<void()> done);
  void on_fetched(const Lane& lane, const FetchedEntries& fetched);

  journal::Journal& journal_;
  const Layout pinning_;
  const std::function<JournalReport&(size_t)> report_to_;
  std::vector<Lane> lanes_;  // by loop; [0] stays empty
  std::map<uint64_t, OpenFetch> fetches_;
  uint64_t next_fetch_ = 1;
  size_t unsynced_ = 0;  // of all lanes
  Timer retry_timer_;
};

}  // namespace kahuna::node
