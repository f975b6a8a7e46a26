#include "net/posix_volume.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "net/errors.h"

namespace kahuna::net {
namespace {

constexpr const char* kReserveFile = "/reserve";

uint64_t allocated_bytes(const std::string& path) {
  struct stat facts = {};
  return stat(path.c_str(), &facts) == 0 ? static_cast<uint64_t>(facts.st_blocks) * 512 : 0;
}

uint64_t bytes_of_files(const std::string& path) {
  DIR* dir = opendir(path.c_str());
  if (!dir) return 0;
  uint64_t bytes = 0;
  while (const dirent* entry = readdir(dir))
    if (entry->d_name[0] != '.') bytes += allocated_bytes(path + "/" + entry->d_name);
  closedir(dir);
  return bytes;
}

Result<VolumeSpace> measure_blocking(const std::string& root, const std::string& dir) {
  struct statvfs facts = {};
  if (statvfs(root.c_str(), &facts) != 0) return fail(error_from_errno(errno, "measure " + root));
  return VolumeSpace{.total_bytes = uint64_t{facts.f_blocks} * facts.f_frsize,
                     .free_bytes = uint64_t{facts.f_bavail} * facts.f_frsize,
                     .reserved_bytes = allocated_bytes(root + kReserveFile),
                     .dir_bytes = dir.empty() ? 0 : bytes_of_files(root + "/" + dir)};
}

// File systems free the blocks beyond the end of a file only when its size falls.
void shrink(int fd, uint64_t from_bytes, uint64_t to_bytes) {
  for (const uint64_t size : {from_bytes, to_bytes})
    if (ftruncate(fd, static_cast<off_t>(size)) != 0) return;
}

Result<> reserve_blocking(const std::string& path, uint64_t bytes) {
  if (bytes == 0) {
    unlink(path.c_str());
    return {};
  }
  const uint64_t before = allocated_bytes(path);
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
  int number = fd < 0 ? errno : 0;
  if (fd >= 0) {
    if (bytes < before) {
      shrink(fd, before, bytes);
    } else if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes)) != 0) {
      number = errno;
      shrink(fd, bytes, before);
    }
    close(fd);
  }
  if (number != ENOSPC && number != EDQUOT) return {};
  return fail(error_from_errno(number, "allocate " + path));
}

template <class T, class Work>
void run_on(Offload& worker, Work work, Callback<void(Result<T>)> done) {
  auto result = std::make_shared<Result<T>>();
  worker.run([result, work = std::move(work)] { *result = work(); },
             [result, done = std::move(done)]() mutable { done(std::move(*result)); });
}

}  // namespace

void PosixVolume::measure(std::string dir, Callback<void(Result<VolumeSpace>)> done) {
  run_on<VolumeSpace>(
      worker_, [root = dir_, dir] { return measure_blocking(root, dir); }, std::move(done));
}

void PosixVolume::reserve(uint64_t bytes, Done done) {
  run_on<void>(
      worker_, [path = dir_ + kReserveFile, bytes] { return reserve_blocking(path, bytes); },
      std::move(done));
}

uint64_t volume_bytes(const std::string& dir) {
  return measure_blocking(dir, "").value_or(VolumeSpace()).total_bytes;
}

}  // namespace kahuna::net
