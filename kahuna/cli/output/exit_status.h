// The exit statuses of every verb but `sim`.
#pragma once

namespace kahuna::cli {

enum Status : int {
  kSuccess = 0,
  kNegative = 1,     // get, exists, delete: no such key; put: a condition did not hold. server:
                     // failed. scrub: damage was found
  kUsage = 2,        // the command line or the request is wrong
  kUnavailable = 3,  // not done: no node or no quorum reachable, or no answer in time
  kUnknown = 4,      // sent, outcome not known
  // console::kOutputLost = 5: done, but standard output took no answer
  kRefused = 6,  // not done: credentials or a right are missing
};

}  // namespace kahuna::cli
