// The resident memory of the key cache, for a million keys of 16 bytes with values of 128.
#include <benchmark/benchmark.h>
#include <unistd.h>

#include <deque>
#include <fstream>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/head_cache.h"

namespace kahuna::partition {
namespace {

double resident_bytes() {
  double total = 0, pages = 0;
  std::ifstream("/proc/self/statm") >> total >> pages;
  return pages * static_cast<double>(sysconf(_SC_PAGESIZE));
}

void fill_key_cache(benchmark::State& state) {
  constexpr size_t kPartitions = 16;
  const auto pool = std::make_shared<HeadPool>(HeadPool::Limits{SIZE_MAX, SIZE_MAX});
  std::deque<HeadCache> caches;
  while (caches.size() < kPartitions) caches.emplace_back(pool);
  const std::string command(272, 'x');
  const double before = resident_bytes();
  size_t keys = 0;
  while (state.KeepRunning()) {
    HeadCache& cache = caches[keys % kPartitions];
    const Payload entry{std::string_view(command)};
    cache.write(position_of("some-key-" + std::to_string(1'000'000 + keys++)),
                {.alive = true,
                 .revision = Revision(1),
                 .holder = entry,
                 .value = entry.text().substr(0, 128)});
    if (cache.entries() % 100 != 0) continue;
    cache.collect(1, [](std::string_view, const Head&) {});
    cache.saved();
  }
  state.counters["resident_a_key"] = (resident_bytes() - before) / static_cast<double>(keys);
  state.counters["counted_a_key"] = static_cast<double>(pool->bytes()) / static_cast<double>(keys);
}
BENCHMARK(fill_key_cache)->Iterations(1'000'000);

}  // namespace
}  // namespace kahuna::partition
