// The cause of an error, for programs. An ErrorCode says whether a request may be repeated; a Reason
// tells errors of one code apart. Responses carry the number, so numbers and names never change.
#pragma once

#include <cstdint>
#include <string_view>

#include "runtime/error.h"

namespace kahuna {

enum class Reason : uint8_t {
  kNone = 0,
  kLeaseEnded = 1,         // the lease of the write has ended
  kSequenceExhausted = 2,  // the sequence has no more values
  kVersionsNotKept = 3,    // the snapshot is older than the retention
  kNoMemory = 4,           // the memory for requests is full now
  kNeverFits = 5,          // the request needs more memory than the node gives to one
  kReplyTooLarge = 6,      // the client must read less in one request
  kQueueTimeout = 7,  // other requests held its keys until its deadline; the cluster is healthy
  kQueueFull = 8,     // too many requests wait already
  kConflict = 9,      // other clients changed its keys in each attempt
  kNoLeader = 10,     // a partition has no leader
  kQuota = 11,        // a quota is full
  kSyntax = 12,       // the script does not compile
  kReadOnly = 13,     // a read-only transaction has written, or an import follows the key
  kEphemeralKeysApart = 14,      // its ephemeral keys lie in several partitions
  kUnknownKind = 15,             // the node is too old for the request
  kLastAttemptUnsupported = 16,  // likewise, after an attempt with an unknown outcome
  kTls = 17,                     // the TLS handshake has failed
  kOtherCluster = 18,            // the node belongs to another cluster
  kClientClosed = 19,            // the client was closed
  kTlsMismatch = 20,             // only one side of the connection seems to speak TLS
  kScriptFailed = 21,            // the script compiles, and has thrown or failed
  kUnknownField = 22,            // the node is too old for a field of kahuna.v1
  kLocked = 23,                  // a transaction has locked the key, and the write does not wait
  kWrongType = 24,               // the key is a collection or a large string of Redis
  kStoreLost = 25,               // earlier attempts were lost with the ephemeral store
};

// kLeaseEnded is "lease-ended". Empty for kNone, and for the numbers of later versions.
std::string_view name_of(Reason reason);

}  // namespace kahuna
