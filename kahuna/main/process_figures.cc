#include "kahuna/main/process_figures.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>

namespace kahuna {
namespace {

double seconds_of(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return static_cast<double>(now.tv_sec) + (static_cast<double>(now.tv_nsec) / 1e9);
}

uint64_t count_open_files() {
  // From Linux 6.2 on the size is the count, which saves the loop a long listing.
  if (struct stat status{}; stat("/proc/self/fd", &status) == 0 && status.st_size > 0)
    return status.st_size;
  uint64_t count = 0;
  std::error_code code;
  for (std::filesystem::directory_iterator each("/proc/self/fd", code), end; !code && each != end;
       each.increment(code))
    ++count;
  return count;
}

}  // namespace

node::ProcessFigures measure_process() {
  static const double began = seconds_of(CLOCK_REALTIME);
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  node::ProcessFigures process{seconds_of(CLOCK_PROCESS_CPUTIME_ID), began,
                               static_cast<double>(usage.ru_stime.tv_sec) +
                                   (static_cast<double>(usage.ru_stime.tv_usec) / 1e6)};
  std::ifstream("/proc/self/statm") >> process.virtual_bytes >> process.resident_bytes;
  const auto page_bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  process.virtual_bytes *= page_bytes;
  process.resident_bytes *= page_bytes;
  process.open_files = count_open_files();
  if (rlimit limit{}; getrlimit(RLIMIT_NOFILE, &limit) == 0)
    process.open_files_max = limit.rlim_cur;
  return process;
}

size_t measure_resident_bytes() {
  size_t all_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> all_pages >> resident_pages;
  return resident_pages * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}

Duration measure_thread_time() {
  return Duration::micros(static_cast<int64_t>(seconds_of(CLOCK_THREAD_CPUTIME_ID) * 1e6));
}

}  // namespace kahuna
