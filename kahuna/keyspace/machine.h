// The state machine of a keyspace: pure functions of a request and the records.
//
//   KSM1 a command that changes keys takes the next revision, and any other command takes none;
//   KSM2 every revision from the compact one on can be read, and its events too;
//   KSM3 a key's lease exists, or is deleting its keys;
//   KSM4 a repeated command changes nothing, and gets the reply of its first execution;
//   KSM5 a large revision is decided by one entry, and written by later ones, so that none holds its
//      loop for long. Meanwhile no request reads or changes keys.
#pragma once

#include "kahuna/keyspace/messages.h"
#include "kahuna/keyspace/records.h"

namespace kahuna::keyspace {

// The record that the partition keeps of an executed command.
struct Receipt {
  uint64_t keyspace = 0;
  int64_t before = 0, after = 0;  // revisions
  uint64_t refusal = 0;
};

// KSM5: the command must come again later.
bool must_wait(Records& records, const Request& request);

// `request` has passed check(), here and below, and is of the function's kind.
// None: the request must wait.
std::optional<Reply> read(Records& records, const Request& request);

// The log entry of a command.
struct LogEntry {
  Term term;
  SemanticLevel level;  // decides the limits of a step, and the length of a tick
  uint64_t nonce = 0;   // differs from command to command
};
Reply execute(MutableRecords& records, const Request& request, const LogEntry& entry,
              Receipt& receipt);
// Reads the records of the single keys and leases that execute() will read.
void prefetch(Records& records, const Request& request);
// Not for kRenew, which is executed again.
Reply repeat(Records& records, const Request& request, const Receipt& receipt);
// The record's deadline has passed. It is removed, or gets a later one. `work` counts the keys of
// all such calls for one entry, and too much of it defers the rest.
void on_deadline(MutableRecords& records, std::string_view name, Term term, SemanticLevel level,
                 size_t& work);
// For a restore: the root's record with a revision of at least `floor`, and at least `distance` above its own.
// nullopt: the record is malformed.
std::optional<std::string> restored_root(std::string_view root, int64_t floor, int64_t distance);

}  // namespace kahuna::keyspace
