// The site for /v1/backups, /v1/restore and the gRPC service Backups. It uses real files, so the
// simulator does not run it.
#pragma once

#include "kahuna/gateway/backups/runner.h"
#include "kahuna/gateway/server/server.h"

namespace kahuna::gateway::backups {

// Passes all other requests on to the site of `others`.
http::MakeSite with_backups(http::MakeSite others, Settings settings);

}  // namespace kahuna::gateway::backups
