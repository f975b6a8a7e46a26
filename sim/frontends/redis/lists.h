// The part of the workload `redis` on shared keys. They hold lists of numbers (sim/workloads/lists.h),
// so sim/checkers/isolation.h can check them. Each command outside MULTI is a transaction of its own.
//
// In these operations `argument` names the pipeline, and `value` is set if the operation appends.
#pragma once

#include "sim/frontends/redis/client.h"

namespace kahuna::sim::redis {

class Lists {
 public:
  Lists(Issuer& issuer, Pool& pool) : issuer_(issuer), pool_(pool) {}

  // A pipeline of GET, MGET, APPEND and MULTI.
  void send_pipeline(Suspend s, uint64_t arrival, RandomStream& random);
  // Reads lists under WATCH, and writes longer ones with MSET.
  void check_and_set(Suspend s, uint64_t arrival, RandomStream& random);
  // One connection appends to all keys without a pause, while another one pipelines reads of them.
  void race(Suspend s, uint64_t arrival, RandomStream& random);
  // Reads a list through the native protocol.
  void read(std::string_view key, Issuer::Done done);

 private:
  struct Unit;

  std::vector<std::string> shuffled_keys(RandomStream& random) const;
  Unit make_unit(std::span<const std::string> keys, uint64_t append_percent, bool is_multi,
                 RandomStream& random);
  // False: the connection has ended.
  bool send(Suspend s, Connection& connection, uint64_t arrival, std::vector<Unit> units);
  OperationNumber begin(uint64_t arrival, int64_t pipeline, const std::vector<Step>& steps);
  // `reply` is that of the unit's last command.
  void end(OperationNumber number, Unit& unit, const Value& reply);

  Issuer& issuer_;
  Pool& pool_;
};

// Strict serializability, where the commands of a pipeline that succeed also keep their order.
Judgement check_lists(const History& history);

}  // namespace kahuna::sim::redis
