// Hands out values of the sequences whose partitions are led here, from blocks reserved for this node
// (partition/format/sequence.h).
//
//   SQB1 a value is handed out only after leadership was confirmed, after the request arrived. So a request that
//        begins after another has ended gets the later value;
//   SQB2 a block is used only while the sequence's record has the version that the block's reservation left. Any
//        other reservation, change or deletion gives it a new version;
//   SQB3 the rest of a block that ends early is never handed out.
//
// Each loop has one, for its partitions.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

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

  void next(Request&& request, Done done);
  size_t waiters() const {
    size_t count = 0;
    for (const auto& [name, block] : blocks_) count += block.waiting.size();
    return count;
  }

 private:
  struct Waiting {
    Request request;
    uint64_t count = 0;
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

  void confirmed(Waiting&& waiting, const Response& record);
  // Takes values through the log, for this request alone.
  void reserve_for(Waiting&& waiting);
  void reserve(const std::string& name, Block& block, uint64_t count);
  void reserved(const std::string& name, Response&& response);
  static bool give(Block& block, Waiting& waiting);
  Block& block_of(const std::string& name);

  Host& host_;
  Service& service_;
  OperationIds ids_;
  std::map<std::string, Block> blocks_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
