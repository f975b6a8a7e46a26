// For LD_PRELOAD: durable writes hang while the file $HANG_FILE exists, and fdatasync() finds the
// disk full while $FULL_FILE exists.
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t pwritev2(int fd, const struct iovec* places, int count, off_t offset, int flags) {
  while (access(getenv("HANG_FILE"), F_OK) == 0) usleep(10000);
  return syscall(SYS_pwritev2, fd, places, count, offset, 0, flags);
}

int fdatasync(int fd) {
  if (access(getenv("FULL_FILE"), F_OK) != 0) return (int)syscall(SYS_fdatasync, fd);
  errno = ENOSPC;
  return -1;
}
