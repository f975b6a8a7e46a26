// Operation ids for the writes that a part of the node sends on its own behalf.
//
// A partition executes each id at most once, so a retry repeats the id of the first attempt.
#pragma once

#include <string_view>

#include "kahuna/partition/state/state_machine.h"
#include "runtime/host.h"

namespace kahuna::node {

class OperationIds {
 public:
  // `stream` names the random stream from which the client id is drawn.
  OperationIds(Host& host, std::string_view stream) : OperationIds(host.random(stream).next()) {}
  explicit OperationIds(uint64_t random) : client_(random | 1) {}

  // `start` is the node's current watermark.
  OperationId next(Watermark start) { return {client_, ++sequence_, start}; }

 private:
  const uint64_t client_;
  uint64_t sequence_ = 0;
};

}  // namespace kahuna::node
