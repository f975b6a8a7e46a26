#include "kahuna/main/descriptors.h"

#include <algorithm>
#include <string>

namespace kahuna {
namespace {

// Standard streams, locks, directories, the listener, and files that are being rewritten.
constexpr uint64_t kOfProcess = 16;
// An event loop's own, and those of its disk.
constexpr uint64_t kOfLoop = 6;
constexpr uint64_t kSegmentsMin = 8, kSegmentsMax = 48;
constexpr uint64_t kEngineMin = 20;      // RocksDB takes no fewer
constexpr uint64_t kEngineMany = 4'096;  // tables of some 250 GiB
constexpr uint64_t kClientsMin = 4, kClientsMax = 20'000;
constexpr uint64_t kOthersMax = 24, kSpareMax = 32, kLoopLinksMax = 4'096;

}  // namespace

Result<Descriptors> share_descriptors(uint64_t limit, size_t loops, size_t others) {
  if (limit >= 1024) others = kOthersMax;
  // Nodes dial each other twice.
  const uint64_t dialed = 2 * others, accepted = 2 * others + 2;
  const uint64_t own = kOfProcess + kOfLoop * loops + dialed + accepted;
  const uint64_t least = own + kSegmentsMin * loops + kEngineMin + kClientsMin;
  if (limit < least)
    return fail(ErrorCode::kInvalid,
                "this process may have " + std::to_string(limit) +
                    " open files, and needs at least " + std::to_string(least) +
                    ": raise the limit (ulimit -n, or LimitNOFILE= of its systemd unit)");
  const uint64_t shared = limit - own;
  Descriptors result;
  result.segments = std::clamp(shared / 6 / loops, kSegmentsMin, kSegmentsMax);
  const uint64_t rest = shared - result.segments * loops;
  const uint64_t engine =
      std::max(kEngineMin, std::max(rest / 3, rest - std::min(rest, 2 * kClientsMax)));
  result.engine_files = engine >= kEngineMany ? -1 : static_cast<int>(engine);
  const uint64_t clients = rest - engine;
  result.nodes = std::max(accepted, std::min(kSpareMax, clients / 8));
  const uint64_t left = clients - (result.nodes - accepted);
  const uint64_t surplus = left - std::min(left, kClientsMax);
  result.loop_links =
      std::min(kLoopLinksMax, std::max(surplus / 2, std::min(dialed * (loops - 1), left / 8)));
  result.clients = std::min(left - 2 * result.loop_links, kClientsMax);
  return result;
}

}  // namespace kahuna
