// The messages between a ShardJournal and the JournalHub. The receiver owns all of a message.
#pragma once

#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "kahuna/journal/journal.h"

namespace kahuna::node {

struct JournalAppend {
  PartitionId group;
  raft::Persist persist;
};
struct JournalRelease {
  PartitionId group;
  Index index;
};
// Answers an EntryFetch. The entries are valid at this place in the order of the loop's requests.
struct FetchedEntries {
  uint64_t fetch = 0;
  std::vector<std::pair<PartitionId, raft::Entry>> entries;
};
using JournalRequest = std::variant<JournalAppend, JournalRelease, FetchedEntries>;

// One loop's part of a journal::Fetch.
struct EntryFetch {
  uint64_t id = 0;
  std::vector<journal::LogRange> ranges;
  size_t bytes_max = 0;
};

struct JournalState {
  std::optional<Error> refusal;  // of the loop's oldest waiting append
  bool has_room = true;
};

struct JournalReport {
  size_t synced = 0;  // further appends of the loop, in their order
  size_t shared = 0;  // of these: another loop had unsynced appends when they came
  Time batch_began;   // as in journal::Statistics, if any was synced
  std::optional<JournalState> state;
  std::vector<EntryFetch> fetches;
};

}  // namespace kahuna::node
