#include "kahuna/backup/storage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kahuna/backup/place.h"
#include "kahuna/backup/s3/storage.h"

namespace kahuna::backup {
namespace {

constexpr std::string_view kPartial = ".partial";

std::unexpected<Error> write_failure(const std::string& action) {
  const bool is_full = errno == ENOSPC || errno == EDQUOT;
  std::unexpected<Error> failure = system_failure(action);
  if (is_full) failure.error().code = ErrorCode::kNoSpace;
  return failure;
}

class FileInput final : public Input {
 public:
  FileInput(std::string name, OpenFile file) : name_(std::move(name)), file_(std::move(file)) {}

  Result<size_t> read(char* into, size_t bytes) override {
    const size_t got = std::fread(into, 1, bytes, file_.get());
    if (std::ferror(file_.get()) != 0) return system_failure("read " + name_);
    return got;
  }
  Result<std::string> tail(size_t bytes) override {
    // The seek fails in a shorter file, which is then read from its beginning.
    (void)std::fseek(file_.get(), -static_cast<long>(bytes), SEEK_END);
    std::string last(bytes, '\0');
    ASSIGN_OR_RETURN(const size_t got, read(last.data(), bytes));
    return last.substr(0, got);
  }

 private:
  const std::string name_;
  const OpenFile file_;
};

class FileOutput final : public Output {
 public:
  FileOutput(std::string path, OpenFile file) : path_(std::move(path)), file_(std::move(file)) {}
  FileOutput(const FileOutput&) = delete;
  FileOutput& operator=(const FileOutput&) = delete;
  ~FileOutput() override {
    if (file_ && path_ != "-") unlink(partial().c_str());
  }

  Result<> write(std::string_view bytes) override {
    constexpr uint64_t kStep = 256 << 10;
    if (std::fwrite(bytes.data(), 1, bytes.size(), file_.get()) != bytes.size())
      return write_failure("write the backup");
    const uint64_t from = bytes_ / kStep * kStep;
    bytes_ += bytes.size();
    // One large sync at the end would delay the journal of a node on the same disk.
    if (const uint64_t to = bytes_ / kStep * kStep; to > from)
      sync_file_range(fileno(file_.get()), off_t(from), off_t(to - from), SYNC_FILE_RANGE_WRITE);
    return {};
  }
  Result<> finish() override {
    // A pipe cannot be synced.
    if (std::fflush(file_.get()) != 0 || (fsync(fileno(file_.get())) != 0 && errno != EINVAL))
      return write_failure("write the backup");
    if (path_ != "-") RETURN_IF_ERROR(move_durably(partial(), path_));
    file_.reset();
    return {};
  }

 private:
  std::string partial() const { return std::string(path_).append(kPartial); }

  const std::string path_;
  OpenFile file_;
  uint64_t bytes_ = 0;
};

class LocalStorage final : public Storage {
 public:
  bool is_directory(const std::string& path) const override {
    struct stat about = {};
    return path != "-" && stat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode);
  }
  Result<std::unique_ptr<Input>> open(const std::string& path) const override {
    const std::string name = path == "-" ? "standard input" : path;
    const int descriptor =
        path == "-" ? dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    OpenFile file(descriptor < 0 ? nullptr : fdopen(descriptor, "r"));
    if (!file) return system_failure("open " + name);
    return std::make_unique<FileInput>(name, std::move(file));
  }
  Result<std::unique_ptr<Output>> create(const std::string& path) const override {
    const int descriptor = path == "-" ? dup(STDOUT_FILENO)
                                       : ::open(std::string(path).append(kPartial).c_str(),
                                                O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    OpenFile file(descriptor < 0 ? nullptr : fdopen(descriptor, "w"));
    if (!file) return write_failure("create " + path);
    return std::make_unique<FileOutput>(path, std::move(file));
  }
  Result<std::vector<std::string>> names(const std::string& directory) const override {
    return names_in(directory);
  }
  Result<> remove(const std::string& path) const override {
    if (unlink(path.c_str()) != 0 && errno != ENOENT) return system_failure("remove " + path);
    return {};
  }
  Result<Leftovers> sweep(const std::string& directory, std::string_view ending,
                          bool removes) const override {
    ASSIGN_OR_RETURN(const auto all, names_in(directory));
    Leftovers found;
    for (const std::string& name : all) {
      const std::string path = std::string(directory).append("/").append(name);
      struct stat about = {};
      if (!name.ends_with(std::string(ending).append(kPartial)) || lstat(path.c_str(), &about) != 0)
        continue;
      if (removes) RETURN_IF_ERROR(remove(path));
      found.names.push_back(name);
      found.bytes += static_cast<uint64_t>(about.st_size);
    }
    return found;
  }
};

}  // namespace

Result<> check_place(std::string_view path) {
  if (is_in_s3(path)) RETURN_IF_ERROR(s3::split_path(path));
  const size_t scheme = path.find("://");
  if (is_in_s3(path) || scheme == std::string_view::npos || path.find('/') < scheme) return {};
  return fail(ErrorCode::kInvalid,
              "backups go to a directory or to s3://BUCKET/PREFIX; AWS_ENDPOINT_URL names the "
              "server of another provider");
}

std::shared_ptr<const Storage> storage_of(std::string_view path, const Access& access) {
  if (!is_in_s3(path)) return std::make_shared<LocalStorage>();
  if (access.bucket) return access.bucket;
  return s3::make_storage(access);
}

}  // namespace kahuna::backup
