// Sends the snapshot reads of one transaction in groups, one request for each partition
// (partition/commands/key_groups.h). A read that its group does not answer is sent alone, so its
// response is the same in either case. Lives on one loop, and outlasts its owner until all are sent.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "kahuna/node/client/router.h"

namespace kahuna::node {

class ReadGroups : public std::enable_shared_from_this<ReadGroups> {
 public:
  // So many reads of one turn go alone and at once, since few of them share a partition.
  static constexpr size_t kSingleReadsMax = 16;

  struct Read {
    Request request;
    Time deadline;
    Callback<void(Response&&)> done;
  };

  // `router` outlives all calls. The others are as in Router::send().
  ReadGroups(Router& router, std::shared_ptr<MemoryCharge> charge)
      : router_(router), charge_(std::move(charge)) {}

  // Whether it reads the newest record of a key at a known time, and needs no lock.
  static bool takes(const Request& request);
  // The groups leave after the present task of the loop.
  void add(Read read, RetryLimits limits);

 private:
  void send_all();
  void send_group(PartitionId partition, std::vector<Read> reads);
  void on_response(std::vector<Read>& reads, const Response& response);

  Router& router_;
  const std::shared_ptr<MemoryCharge> charge_;
  RetryLimits limits_;
  std::map<std::pair<Timestamp, PartitionId>, std::vector<Read>> unsent_;  // by their time, too
};

}  // namespace kahuna::node
