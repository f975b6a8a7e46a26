// The upgrade of a cluster whose level is below that of 0.5.0. This program acts on that level, the
// floor, from its first moment. An earlier program acts on the recorded level, so the two cannot
// serve together, and all nodes stop before the first one is upgraded.
//
//   FUL1 a directory needs a full stop if its journal has no segment of format 3. Release 0.5.0
//        writes one as soon as it learns of level 12. The replica of meta would not tell: that of a
//        new member also passes through the old levels;
//   FUL2 the first start asks the other members. If one runs a program without the floor, the
//        start fails, and the earlier program can still open the directory;
//   FUL3 such a member may be unreachable then. So the file "upgrade.full-stop" remembers FUL1, and
//        the node refuses those programs until its replica of meta has recorded the floor.
#pragma once

#include <functional>
#include <vector>

#include "kahuna/journal/journal.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/transport/wire.h"

namespace kahuna::migrations {

// True: FUL3 applies. kVersion: FUL2. `probe_members` returns the handshakes of those that answer.
Result<bool> begin_full_stop(Suspend s, Host& host, const journal::Options& journal,
                             const node::Identity& identity,
                             const std::function<std::vector<node::Hello>()>& probe_members);
// Removes the file of FUL3. After a failure the next start does.
void end_full_stop(Suspend s, Disk& disk);
// kVersion: the peer's program lacks the floor.
Result<> check_floor(const node::Hello& peer);

}  // namespace kahuna::migrations
