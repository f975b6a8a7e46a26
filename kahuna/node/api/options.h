// The options that several folders read. Each folder adds its own, and ../options.h joins them.
#pragma once

#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/replica.h"

namespace kahuna::node {

struct SharedOptions {
  // Never moved: an assignment may reach a virtual base several times.
  SharedOptions() = default;
  SharedOptions(const SharedOptions&) = default;
  SharedOptions& operator=(const SharedOptions&) = default;

  std::string name;  // unique in the cluster; letters, digits, '-', '_', '.'
  raft::Options raft;
  // Larger values are refused. A segment of the journal must hold a command with two of them.
  size_t value_bytes_max = partition::kValueBytesMax;
  partition::Limits limits;  // of records: the same on every node, and never changed
  Duration request_timeout = Duration::seconds(10);  // of a request that names none
  // Limit of the bytes that one event loop queues for another: of peer messages, of requests, and of responses.
  // The excess is dropped or refused. One frame of each peer is always accepted.
  size_t loop_frame_bytes_max = size_t{32} << 20;
  // A read ends with kOverloaded if so many bytes wait to be sent on its connection.
  size_t answer_bytes_max = size_t{16} << 20;
};

}  // namespace kahuna::node
