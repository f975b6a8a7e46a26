// The forms of `kahuna import` that use a running Redis, or compare with one. Each returns the exit
// status.
#pragma once

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/data/import_file.h"
#include "kahuna/follow/cut_over.h"

namespace kahuna::cli {

// follow_redis.cc
int follow_redis(World& world, const ConnectOptions& connect, const follow::SourceOptions& source,
                 bool resyncs, bool keeps_other_keys);

// cut_over.cc
int cut_over(World& world, const ConnectOptions& connect, const follow::SourceOptions& source,
             follow::CutOverOptions options, bool is_forced);

// verify.cc
int verify_redis(World& world, const ConnectOptions& connect, const follow::SourceOptions& source,
                 Duration wait);
int verify_rdb(World& world, const ConnectOptions& connect, const ImportFile& file);

}  // namespace kahuna::cli
