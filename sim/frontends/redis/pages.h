// Checks that a partition removes all pages of a tree that its key no longer names. No reply of the
// Redis port shows such pages, so the native client reads them.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

// The tree that the stored key names now. Its id is 0 if there is none. None: the read has failed.
std::optional<PageTree> read_tree(Suspend s, Issuer& issuer, const std::string& key);
// After healing: fails the run if the key has dropped the tree and one of its pages stays.
void check_dropped_pages(Suspend s, Caller& caller, const std::string& key, PageTree tree);

}  // namespace kahuna::sim::redis
