#include "kahuna/engine/rocks_writes.h"

#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

namespace kahuna::engine {
namespace {

using rocksdb::DataVerificationInfo;
using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

// For an unknown errno value RocksDB keeps only the system's message, at the end of its own.
IOStatus translated(IOStatus status) {
  if (!status.IsIOError() || status.IsNoSpace()) return status;
  const std::string text = status.ToString();
  if (!text.ends_with(std::strerror(EDQUOT)) && !text.ends_with(std::strerror(EFBIG)))
    return status;
  IOStatus full = IOStatus::NoSpace(text);
  full.SetRetryable(true);  // as RocksDB's own
  return full;
}

class WritableFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using Base = rocksdb::FSWritableFileOwnerWrapper;
  using Base::Base;
  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Append(data, options, debug));
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const DataVerificationInfo& info,
                  IODebugContext* debug) override {
    return translated(Base::Append(data, options, info, debug));
  }
  IOStatus PositionedAppend(const Slice& data, uint64_t offset, const IOOptions& options,
                            IODebugContext* debug) override {
    return translated(Base::PositionedAppend(data, offset, options, debug));
  }
  IOStatus PositionedAppend(const Slice& data, uint64_t offset, const IOOptions& options,
                            const DataVerificationInfo& info, IODebugContext* debug) override {
    return translated(Base::PositionedAppend(data, offset, options, info, debug));
  }
  IOStatus Truncate(uint64_t size, const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Truncate(size, options, debug));
  }
  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Close(options, debug));
  }
  IOStatus Flush(const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Flush(options, debug));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Sync(options, debug));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Fsync(options, debug));
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* debug) override {
    return translated(Base::RangeSync(offset, bytes, options, debug));
  }
  IOStatus Allocate(uint64_t offset, uint64_t bytes, const IOOptions& options,
                    IODebugContext* debug) override {
    return translated(Base::Allocate(offset, bytes, options, debug));
  }
};

class Directory final : public rocksdb::FSDirectoryWrapper {
 public:
  using Base = rocksdb::FSDirectoryWrapper;
  using Base::Base;
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return translated(Base::Fsync(options, debug));
  }
  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& how) override {
    return translated(Base::FsyncWithDirOptions(options, debug, how));
  }
};

class QuotasAsFullDisks final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "kahuna-quotas"; }
  IOStatus NewWritableFile(const std::string& name, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* debug) override {
    return wrapped(FileSystemWrapper::NewWritableFile(name, options, result, debug), result);
  }
  IOStatus ReopenWritableFile(const std::string& name, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* result,
                              IODebugContext* debug) override {
    return wrapped(FileSystemWrapper::ReopenWritableFile(name, options, result, debug), result);
  }
  IOStatus ReuseWritableFile(const std::string& name, const std::string& old_name,
                             const FileOptions& options,
                             std::unique_ptr<rocksdb::FSWritableFile>* result,
                             IODebugContext* debug) override {
    return wrapped(FileSystemWrapper::ReuseWritableFile(name, old_name, options, result, debug),
                   result);
  }
  IOStatus NewDirectory(const std::string& name, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* result,
                        IODebugContext* debug) override {
    IOStatus status = translated(FileSystemWrapper::NewDirectory(name, options, result, debug));
    if (status.ok()) *result = std::make_unique<Directory>(std::move(*result));
    return status;
  }
  IOStatus CreateDir(const std::string& name, const IOOptions& options,
                     IODebugContext* debug) override {
    return translated(FileSystemWrapper::CreateDir(name, options, debug));
  }
  IOStatus CreateDirIfMissing(const std::string& name, const IOOptions& options,
                              IODebugContext* debug) override {
    return translated(FileSystemWrapper::CreateDirIfMissing(name, options, debug));
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    return translated(FileSystemWrapper::RenameFile(from, to, options, debug));
  }
  IOStatus LockFile(const std::string& name, const IOOptions& options, rocksdb::FileLock** lock,
                    IODebugContext* debug) override {
    return translated(FileSystemWrapper::LockFile(name, options, lock, debug));
  }

 private:
  static IOStatus wrapped(IOStatus status, std::unique_ptr<rocksdb::FSWritableFile>* result) {
    if (status.ok()) *result = std::make_unique<WritableFile>(std::move(*result));
    return translated(std::move(status));
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_quotas_as_full_disks(
    std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<QuotasAsFullDisks>(std::move(base));
}

}  // namespace kahuna::engine
