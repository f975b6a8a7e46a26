#include "kahuna/engine/rocks_cached_files.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <system_error>
#include <utility>

#include "kahuna/engine/cached_reads.h"

namespace kahuna::engine {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

thread_local uint64_t refused_waits = 0;

// RocksDB's own class hides its descriptor.
class CachedFile final : public rocksdb::FSRandomAccessFile {
 public:
  CachedFile(int fd, std::string name) : fd_(fd), name_(std::move(name)) {}
  ~CachedFile() override { ::close(fd_); }
  CachedFile(const CachedFile&) = delete;
  CachedFile& operator=(const CachedFile&) = delete;

  IOStatus Read(uint64_t offset, size_t n, const IOOptions&, rocksdb::Slice* result, char* scratch,
                IODebugContext*) const override {
    *result = rocksdb::Slice(scratch, 0);
    size_t done = 0;
    while (done < n) {
      const iovec rest{scratch + done, n - done};
      const auto at = static_cast<off_t>(offset + done);
      const bool may_wait = !CachedReads::is_active();
      const ssize_t got = may_wait ? ::pread(fd_, rest.iov_base, rest.iov_len, at)
                                   : ::preadv2(fd_, &rest, 1, at, RWF_NOWAIT);
      // Some file systems lack RWF_NOWAIT, and some kernels return 0 in place of EAGAIN.
      if (got <= 0 && !may_wait) return refuse_to_wait();
      if (got == 0) break;
      if (got > 0)
        done += static_cast<size_t>(got);
      else if (errno != EINTR)
        return IOStatus::IOError("While pread offset " + std::to_string(at) + ": " + name_,
                                 std::generic_category().message(errno));
    }
    *result = rocksdb::Slice(scratch, done);
    return IOStatus::OK();
  }
  IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions&, IODebugContext*) override {
    if (!CachedReads::is_active()) ::readahead(fd_, static_cast<off_t>(offset), n);
    return IOStatus::OK();
  }
  void Hint(AccessPattern pattern) override {
    ::posix_fadvise(fd_, 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
  }

 private:
  const int fd_;
  const std::string name_;
};

class CachedFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "kahuna-cached-reads"; }
  IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext* debug) override {
    if (CachedReads::is_active()) return refuse_to_wait();
    const int fd = options.use_direct_reads ? -1 : ::open(name.c_str(), O_RDONLY | O_CLOEXEC);
    // RocksDB words the error.
    if (fd < 0) return FileSystemWrapper::NewRandomAccessFile(name, options, result, debug);
    *result = std::make_unique<CachedFile>(fd, name);
    return IOStatus::OK();
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_cached_reads(std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<CachedFiles>(std::move(base));
}

IOStatus refuse_to_wait() {
  ++refused_waits;
  return IOStatus::Busy();
}

uint64_t refusals_to_wait() {
  return refused_waits;
}

}  // namespace kahuna::engine
