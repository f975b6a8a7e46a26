#include "kahuna/engine/rocks_names.h"

#include <mutex>
#include <string>
#include <utility>

namespace kahuna::engine {
namespace {

class OrderedNames final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "kahuna-names"; }
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (!to.ends_with("/CURRENT")) return FileSystemWrapper::RenameFile(from, to, options, debug);
    std::unique_ptr<rocksdb::FSDirectory> directory;
    auto status = NewDirectory(to.substr(0, to.rfind('/')), options, &directory, debug);
    if (status.ok()) status = directory->Fsync(options, debug);
    if (status.ok()) status = FileSystemWrapper::RenameFile(from, to, options, debug);
    const std::lock_guard lock(mutex_);
    if (status.ok()) current_manifest_ = newest_manifest_;
    return status;
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (name_in(path).starts_with("MANIFEST-")) {
      const std::lock_guard lock(mutex_);
      newest_manifest_ = name_in(path);
    }
    return FileSystemWrapper::NewWritableFile(path, options, file, debug);
  }

  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (const std::lock_guard lock(mutex_); name_in(path) == current_manifest_)
      return rocksdb::IOStatus::IOError("CURRENT still names " + path);
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }

 private:
  static std::string name_in(const std::string& path) { return path.substr(path.rfind('/') + 1); }

  std::mutex mutex_;
  std::string newest_manifest_, current_manifest_;  // opening a database sets both
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_ordered_names(std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<OrderedNames>(std::move(base));
}

}  // namespace kahuna::engine
