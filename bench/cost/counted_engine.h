// The two sides of a server's engine: the rows that go in count, and the simulated files do not.
#pragma once

#include <memory>

#include "kahuna/engine/engine.h"
#include "kahuna/engine/rocks_env.h"

namespace kahuna::cost {

std::unique_ptr<engine::Engine> counted_engine(std::unique_ptr<engine::Engine> engine);

// Turns counting off during each call.
std::unique_ptr<engine::SyncFileSystem> uncounted_files(
    std::unique_ptr<engine::SyncFileSystem> files);

}  // namespace kahuna::cost
