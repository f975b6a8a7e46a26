// Empty files in the data directory, each of which records one fact. Changes are durable on return.
#pragma once

#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::node {

Result<bool> has_marker(Suspend suspend, Disk& disk, const char* marker);
Result<> create_marker(Suspend suspend, Disk& disk, const char* marker);
Result<> remove_marker(Suspend suspend, Disk& disk, const char* marker);

}  // namespace kahuna::node
