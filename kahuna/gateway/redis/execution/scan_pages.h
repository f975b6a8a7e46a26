// The pages of SCAN. A page in the order of names costs a request to every partition. So a scan with
// short pages reads only its first one that way, and then walks one partition after another.
//
//   SCN1 the walk goes by ranges of positions, which a split or a merge does not change. So a key
//        that exists throughout is on exactly one page.
#pragma once

#include "kahuna/gateway/redis/execution/listing.h"

namespace kahuna::gateway::redis {

// `place` is empty, or the `next` of the previous page. A page may be empty, or exceed `count`.
Result<NamePage> scan_page(Scope& scope, const std::string& prefix, const std::string& place,
                           uint32_t count);

}  // namespace kahuna::gateway::redis
