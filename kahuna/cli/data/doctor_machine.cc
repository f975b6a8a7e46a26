#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/timex.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>

#include "kahuna/cli/data/doctor.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/server/memory.h"
#include "kahuna/placement/survey.h"

namespace kahuna::cli {
namespace {

constexpr uint64_t kGibibyte = uint64_t{1} << 30;
constexpr size_t kTrialSyncs = 50;

void examine_syncs(const std::string& data, Findings& findings) {
  std::string path = data + "/doctor-XXXXXX";
  const int file = mkstemp(path.data());
  if (file >= 0) unlink(path.c_str());
  const std::string block(4096, 'k');
  std::vector<Duration> times;
  while (file >= 0 && times.size() < kTrialSyncs) {
    const auto began = std::chrono::steady_clock::now();
    if (pwrite(file, block.data(), block.size(), 0) < 0 || fdatasync(file) != 0) break;
    times.push_back(Duration::nanos((std::chrono::steady_clock::now() - began).count()));
  }
  const std::string reason = std::strerror(errno);
  if (file >= 0) close(file);
  if (times.size() < kTrialSyncs)
    return findings.fail_if(true, "sync", "cannot write in " + data + ": " + reason,
                            "run this as the server's user, which must own the directory");
  std::ranges::sort(times);
  const Duration median = times[times.size() / 2];
  findings.warn_if(median > Duration::millis(10) || times.back() > Duration::millis(100), "sync",
                   fmt::format("a synced write takes {}, the slowest of {} took {}",
                               short_duration(median), times.size(), short_duration(times.back())),
                   "every write waits for this, so give the node an SSD of its own");
}

void examine_disk(const std::string& data, Findings& findings) {
  struct statfs disk = {};
  if (statfs(data.c_str(), &disk) != 0)
    return findings.fail_if(true, "disk", data + ": " + std::strerror(errno),
                            "name the node's data directory");
  const uint64_t free = disk.f_bavail * uint64_t(disk.f_bsize),
                 size = disk.f_blocks * uint64_t(disk.f_bsize);
  const std::string room =
      fmt::format("{} of {} are free", placement::bytes_text(free), placement::bytes_text(size));
  if (free < kGibibyte / 4)
    findings.fail_if(true, "disk", room, "free some space: a node needs room for its reserve");
  else
    findings.warn_if(free < size / 5, "disk", room, "keep a fifth free for compactions");
  if (disk.f_type == TMPFS_MAGIC || disk.f_type == RAMFS_MAGIC)
    findings.fail_if(true, "disk", data + " is in memory", "a reboot loses it, so use a disk");
  if (disk.f_type == NFS_SUPER_MAGIC || disk.f_type == OVERLAYFS_SUPER_MAGIC)
    findings.warn_if(true, "disk", data + " is on NFS or inside a container's image",
                     "use a local disk or a volume");
  examine_syncs(data, findings);
}

}  // namespace

void examine_machine(const std::string& data, Findings& findings) {
  if (rlimit files = {}; getrlimit(RLIMIT_NOFILE, &files) == 0)
    findings.warn_if(files.rlim_max < 32'768, "files",
                     fmt::format("a process may open {} files", files.rlim_max),
                     "this limits the clients, so raise ulimit -n or LimitNOFILE= to 65536");
  if (struct sysinfo system = {}; sysinfo(&system) == 0) {
    const uint64_t memory = machine_memory_bytes(),
                   swapped = (system.totalswap - system.freeswap) * system.mem_unit;
    findings.warn_if(memory < kGibibyte || swapped > memory / 10, "memory",
                     fmt::format("{}, and {} swapped out", placement::bytes_text(memory),
                                 placement::bytes_text(swapped)),
                     "add memory, since a node that swaps loses its leadership");
    const double load = double(system.loads[1]) / (1 << SI_LOAD_SHIFT);
    findings.warn_if(load > get_nprocs(), "processor",
                     fmt::format("load {:.1f} on {} cores", load, get_nprocs()),
                     "move other programs off this machine");
  }
  timex clock = {};
  if (const int state = adjtimex(&clock); state >= 0)
    findings.warn_if(state == TIME_ERROR, "clock",
                     state == TIME_ERROR ? "not synchronized" : "synchronized",
                     "run chrony or systemd-timesyncd, so that versions show the true time");
  if (data.empty())
    findings.warn_if(true, "disk", "not checked", "add --data DIRECTORY");
  else
    examine_disk(data, findings);
}

}  // namespace kahuna::cli
