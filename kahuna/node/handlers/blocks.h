// Hands out values of the sequences whose partitions are led here, from blocks reserved for this node
// (partition/format/sequence.h).
//
//   SQB1 a value is handed out only after leadership was confirmed, after the request arrived. So a request that
//        begins after another has ended gets the later value;
//   SQB2 a block is used only while the sequence's record has the version that the block's reservation left. Any
//        other reservation, change or deletion gives it a new version;
//   SQB3 a block that ends early is never handed out further. Its rest goes back to the record, by an alteration that
//        names the block's revision. That precedes each write of the record by this leader, and each planned change of the
//        partition. So numbers are skipped after a leader's failure, or if a change meets a reservation that is under way.
//
// Each loop has one, for its partitions.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/partition/format/sequence.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Blocks {
 public:
  static constexpr uint64_t kSizeMin = 1'000, kSizeMax = 1'000'000;
  static constexpr Duration kShort =
      Duration::millis(200);  // a block that lasts less is followed by a larger one
  static constexpr size_t kSequencesMax = 10'000;  // in memory
  using Done = Callback<void(Response&&)>;

  // All outlive it.
  Blocks(Host& host, Service& service);

  // SQB3. The partition is about to get another leader, split or merge. The caller proposes these commands first.
  std::vector<partition::Command> end_blocks_in(PartitionId partition);
  size_t waiters() const {
    size_t count = 0;
    for (const auto& [name, block] : blocks_) count += block.waiting.size();
    return count;
  }

 private:
  struct Waiting {
    Request request;
    uint64_t count = 0;  // 0: no block can serve it
    Done done;
  };
  struct Block {
    Timestamp version;  // of the record, like `revision`: several writes may share a version
    Revision revision;
    int64_t next = 0, increment = 1;
    uint64_t left = 0, size = kSizeMin;
    Time reserved;
    bool reserving = false;
    std::deque<Waiting> waiting;
  };

  // A `sequence-next` or a `sequence-alter`.
  void serve(Request&& request, Done done);
  void show(Request&& request, Done done);
  void confirmed(Waiting&& waiting, const Response& record);
  // Serves the request from the block, or through the log, or has it wait for the next block.
  void dispatch(const std::string& name, Block& block, Waiting&& waiting);
  // Sends the request itself through the log.
  void reserve_for(Waiting&& waiting);
  // Ends the block. None: it has no rest.
  std::optional<partition::Command> end_block(const std::string& name, Block& block);
  void hand_back(const std::string& name, Block& block);
  bool is_changing(const std::string& name) const;
  void reserve(const std::string& name, Block& block, uint64_t count);
  void reserved(const std::string& name, Response&& response);
  static bool give(Block& block, Waiting& waiting);
  Block& block_of(const std::string& name);

  Host& host_;
  Service& service_;
  OperationIds ids_;
  std::map<std::string, Block> blocks_;
  std::map<PartitionId, Time> changing_until_;  // these partitions get no blocks
  Lifetime lifetime_;
};

}  // namespace kahuna::node
