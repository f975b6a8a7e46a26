#include "net/fork_guard.h"

#include <sys/mman.h>

#include <atomic>
#include <cerrno>

#include "net/errors.h"
#include "runtime/check.h"

namespace kahuna::net {

Result<std::unique_ptr<ForkGuard>> ForkGuard::create() {
  void* page =
      ::mmap(nullptr, sizeof(uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (page == MAP_FAILED) return fail(error_from_errno(errno, "map a page"));
  return std::unique_ptr<ForkGuard>(new ForkGuard(static_cast<uint64_t*>(page)));
}

ForkGuard::~ForkGuard() {
  ::munmap(all_turns_, sizeof(uint64_t));
}

void ForkGuard::begin_turn() {
  uint64_t expected = own_turns_++;
  if (std::atomic_ref(*all_turns_).compare_exchange_strong(expected, own_turns_)) return;
  check_failed(__FILE__, __LINE__, "one process runs a loop",
               "another process has run this loop; create a loop and its clients after fork()");
}

}  // namespace kahuna::net
