// For LD_PRELOAD: durable writes hang while the file $HANG_FILE exists, and fdatasync() of RocksDB's
// tables finds the disk full while $FULL_FILE exists. The journal overwrites blocks that it has
// allocated, so a full disk does not fail its syncs.
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t pwritev2(int fd, const struct iovec* places, int count, off_t offset, int flags) {
  while (access(getenv("HANG_FILE"), F_OK) == 0) usleep(10000);
  return syscall(SYS_pwritev2, fd, places, count, offset, 0, flags);
}

static bool is_table(int fd) {
  char link[32], path[4096];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const ssize_t size = readlink(link, path, sizeof path);
  return size > 4 && memcmp(path + size - 4, ".sst", 4) == 0;
}

int fdatasync(int fd) {
  if (access(getenv("FULL_FILE"), F_OK) != 0 || !is_table(fd)) return (int)syscall(SYS_fdatasync, fd);
  errno = ENOSPC;
  return -1;
}
