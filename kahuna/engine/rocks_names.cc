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
    if (!status.ok()) return status;
    const std::lock_guard lock(mutex_);
    current_manifest_ = newest_manifest_;
    return status;
  }

  rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 rocksdb::IODebugContext* debug) override {
    auto status = FileSystemWrapper::NewDirectory(path, options, directory, debug);
    if (status.ok()) *directory = std::make_unique<ObservedDirectory>(std::move(*directory), *this);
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
    if (const std::lock_guard lock(mutex_); is_in_doubt_ || name_in(path) == current_manifest_)
      return rocksdb::IOStatus::IOError("CURRENT may still need " + path);
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }

 private:
  class ObservedDirectory final : public rocksdb::FSDirectoryWrapper {
   public:
    ObservedDirectory(std::unique_ptr<rocksdb::FSDirectory> base, OrderedNames& owner)
        : FSDirectoryWrapper(std::move(base)), owner_(owner) {}
    rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                          rocksdb::IODebugContext* debug,
                                          const rocksdb::DirFsyncOptions& how) override {
      auto status = FSDirectoryWrapper::FsyncWithDirOptions(options, debug, how);
      if (name_in(how.renamed_new_name) == "CURRENT") {
        const std::lock_guard lock(owner_.mutex_);
        owner_.is_in_doubt_ = !status.ok();
      }
      return status;
    }

   private:
    OrderedNames& owner_;
  };

  static std::string name_in(const std::string& path) { return path.substr(path.rfind('/') + 1); }

  std::mutex mutex_;
  std::string newest_manifest_, current_manifest_;  // opening a database sets both
  bool is_in_doubt_ = false;  // the newest CURRENT is in place, but its sync has failed
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_ordered_names(std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<OrderedNames>(std::move(base));
}

}  // namespace kahuna::engine
