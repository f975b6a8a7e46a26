// The bytes of a regular file, mapped into memory.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>
#include <string_view>

namespace kahuna::cli {

class MappedFile {
 public:
  // The bytes are empty for any other file, which is left unopened, and after an error.
  explicit MappedFile(const std::string& path) {
    struct stat about = {};
    if (stat(path.c_str(), &about) != 0 || !S_ISREG(about.st_mode)) return;
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    void* address = mmap(nullptr, about.st_size, PROT_READ, MAP_PRIVATE, descriptor, 0);
    if (descriptor >= 0) ::close(descriptor);
    if (address != MAP_FAILED)
      bytes_ = {static_cast<const char*>(address), static_cast<size_t>(about.st_size)};
  }
  MappedFile(const MappedFile&) = delete;
  MappedFile& operator=(const MappedFile&) = delete;
  ~MappedFile() {
    if (!bytes_.empty()) munmap(const_cast<char*>(bytes_.data()), bytes_.size());
  }

  std::string_view bytes() const { return bytes_; }

 private:
  std::string_view bytes_;
};

}  // namespace kahuna::cli
