// Encodes the replies of backup operations in JSON and in protobuf (grpc/proto/backups.proto).
#pragma once

#include "kahuna/gateway/backups/runner.h"

namespace kahuna::gateway::backups {

struct Encoded {
  std::string json, protobuf;
};
Encoded encode(const Job& job, const Outcome& outcome, const Settings& settings);

struct Refusal {
  std::string outcome, title;
  int status;
  uint8_t grpc_code;
};
Refusal refusal_of(ErrorCode code);

}  // namespace kahuna::gateway::backups
