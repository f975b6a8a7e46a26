// Writes the keys of 'kahuna bench' before the measurement.
//
//   FIL1 the last key is written after all others were acknowledged, so an interrupted fill lacks it;
//   FIL2 a fill writes no other key. A later run recognizes it by reading a sample of the keys.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "kahuna/cli/bench/options.h"
#include "kahuna/cli/calls/world.h"
#include "kahuna/client/client.h"

namespace kahuna::cli {

std::string bench_key(const BenchOptions& options, uint64_t number);

// A client of the options' protocol. `entity` must differ between the clients of a process.
std::unique_ptr<client::Client> make_bench_client(Host& host, const ConnectOptions& connect,
                                                  const BenchOptions& options, uint64_t entity);

// Gives all keys `value`, over connections of its own with entities from `options.connections` on.
// Returns the number of keys written. That is 0 if the sample has values of this size, unless the
// options say Fill::kAlways. Runs the world's loop, and returns early if that stops with
// `interrupted` set.
Result<uint64_t> fill_bench_keys(World& world, const ConnectOptions& connect,
                                 const BenchOptions& options, const std::string& value,
                                 const bool& interrupted);

}  // namespace kahuna::cli
