// The limits of the Redis port.
#pragma once

#include <cstddef>

#include "kahuna/collections/storage.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/txn/limits.h"
#include "net/codec/http/limits.h"

namespace kahuna::gateway::redis {

inline constexpr size_t kNameBytesMax = 32;  // of a command

// An argument that is longer, or a request with more of them or more bytes, is skipped and refused,
// and its connection continues. All arguments of a request that is served are held until it is
// answered. Only the request's size limits the payload of RESTORE.
inline constexpr size_t kArgBytesMax = collections::kStringBytesMax;
inline constexpr size_t kArgsMax = 500'000;
inline constexpr size_t kRequestBytesMax = txn::kBytesMax;
// Lengths beyond these are damage, as they are for Redis, and end the connection.
inline constexpr size_t kAnnouncedArgsMax = size_t{1} << 20;
inline constexpr size_t kAnnouncedBytesMax = size_t{512} << 20;
inline constexpr size_t kLineBytesMax = size_t{64} << 10;  // of an inline command

// Requests of a connection that wait for those ahead of them, and their bytes. Beyond it no more is
// read until some are answered.
inline constexpr size_t kWaitingMax = 1024, kWaitingBytesMax = size_t{8} << 20;
// Replies that a client has not taken. Many clients send a whole pipeline before they read, so the
// replies of an ordinary one fit. Beyond it the connection waits for its client, and ends when that
// takes nothing for http::Limits::unread_timeout.
inline constexpr size_t kUnreadBytesMax = size_t{64} << 20;

// Commands of a pipeline that are executed together, reads among them, and their bytes.
inline constexpr size_t kTogetherMax = 512, kReadsTogetherMax = 64;
inline constexpr size_t kTogetherBytesMax = size_t{512} << 10;
// A round of reads (read_round.h) keeps values of about so many bytes. It has so many reads at
// least, if the client has sent them.
inline constexpr size_t kRoundBytesMax = size_t{16} << 20, kRoundReadsMin = 4;
// Keys whose last state a node remembers for these rounds, in 8 bytes each.
inline constexpr size_t kSeenStates = size_t{1} << 19;
// Commands between MULTI and EXEC. Together they have kRequestBytesMax at most. A key
// often takes two, such as SET and EXPIRE.
inline constexpr size_t kQueuedMax = 2 * txn::kKeysMax;

// A unit with more arguments runs on its client's node.
inline constexpr size_t kForwardedArgsMax = 20'000;

// Keys that one command names, or one connection watches.
inline constexpr size_t kKeysMax = txn::kKeysMax;
// Keys that one transaction writes, and reads. A script that empties a queue of kKeysMax jobs deletes
// a key or two for each job, and reads six.
inline constexpr size_t kWrittenKeysMax = 250'000, kReadKeysMax = 1'000'000;
// Values that one transaction reads, MGET among them.
inline constexpr size_t kReadBytesMax = txn::kBytesMax;
// Bytes that one transaction writes: keys, values and pages.
inline constexpr size_t kWrittenBytesMax = txn::kBytesMax;
// A log entry needs so many more for each key, page and receipt.
inline constexpr size_t kPerKeyBytes = 100, kPerPageBytes = 72, kPerReceiptBytes = 320;

// The product of the lengths of the two strings of LCS.
inline constexpr size_t kLcsCellsMax = size_t{1} << 24;

// SCAN, KEYS and DBSIZE read so many names at once; KEYS answers with so many bytes at most.
inline constexpr uint32_t kPageMax = 1'000;
inline constexpr size_t kListedBytesMax = size_t{16} << 20;
// Cursors of scans that a node remembers, and their bytes. The oldest are forgotten first.
inline constexpr size_t kCursorsMax = 100'000;
// Texts of scripts in a node's memory.
inline constexpr size_t kScriptsMax = 10'000;
// Long replies of writes that a node keeps for commands that are sent again.
inline constexpr size_t kOutcomesMax = 20'000;
// Of those three caches, each. A node with little memory has less.
inline constexpr size_t kCacheBytesMax = size_t{16} << 20;
// Channels and patterns of one connection, and the messages that it has not read.
inline constexpr size_t kSubscriptionsMax = 100'000, kUnreadMessagesBytesMax = size_t{32} << 20;

// One attempt of a command, script or EXEC: its counted work, and its time with all round trips.
inline constexpr Duration kWorkMax = Duration::seconds(10), kAttemptMax = Duration::seconds(120);

// The timeout of the port's own requests, and the default of a command's wait for a leader. Clients
// send a command again after 3 seconds, so they must have learnt of an unknown outcome by then.
inline constexpr Duration kRequestTimeout = Duration::millis(2'500);

}  // namespace kahuna::gateway::redis
