// Compares each acknowledgement of a node's journal with its simulated disk, at once. Otherwise an
// early one shows only if the power fails on a majority within the same millisecond.
//
// It reads the bodies of batches as they become durable (kahuna/journal/format.md), and shares no
// code with the journal. It lives as long as one process.
//
//   JAC1 a replica counts an entry as durable only if a whole batch on the disk has it;
//   JAC2 a replica sends a vote, or asks for one, only if such a batch has that vote.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kahuna/raft/replica.h"
#include "runtime/bytes.h"

namespace kahuna::sim {

class JournalChecker {
 public:
  // These bytes are durable now, in a file whose name is durable.
  void on_durable_write(const std::string& path, uint64_t offset, ByteView bytes);
  // Each returns the violation.
  std::optional<std::string> on_step(const raft::Replica& replica);
  std::optional<std::string> on_send(const raft::Message& message);

 private:
  struct Group {
    bool is_seen = false;
    raft::LogPosition recovered;  // the end of the log at the replica's first step
    Index checked;
    Term voted;                  // the latest term with a vote
    std::map<Term, Index> last;  // of each term
  };
  // The part of a batch's body that has arrived.
  struct Body {
    uint64_t next_offset = 0;
    std::string bytes;
  };

  void read_records(std::string_view records);

  std::map<std::string, Body> bodies_;  // by path
  std::map<PartitionId, Group> groups_;
};

}  // namespace kahuna::sim
