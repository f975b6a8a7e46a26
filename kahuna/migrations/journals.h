// Releases up to 0.4.0 have a journal for each event loop. A start merges them into one.
//
// The old journals are read and not changed. The new journal takes their groups over. When all of
// that is durable, the identity's layout is replaced in one atomic step. Before that step the old
// journals count, and after it the new one. No replica runs before it, so no peer has learned of
// anything that only one side holds. The other side is removed afterwards, or at the next start.
#pragma once

#include "kahuna/journal/journal.h"
#include "kahuna/node/cluster/identity.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::node {
class Shards;
}

namespace kahuna::migrations {

// Opens the journals of `shards`. A directory that has another number than `count` is laid out again
// first. Without room for that copy it keeps its journals, if there is a loop for each. Suspends.
Result<> open_journals(Suspend suspend, Host& host, const journal::Options& options, size_t count,
                       node::Identity& identity, node::Shards& shards);

// Everything that the journals of `layout` hold. Suspends. kDamaged: one is, or one holds a group
// that belongs to another, or `must_exist` and does not (journal::Options).
Result<journal::RecoveredGroups> read_journals(Suspend suspend, Host& host,
                                               const journal::Options& options,
                                               const node::Layout& layout, bool must_exist);

}  // namespace kahuna::migrations
