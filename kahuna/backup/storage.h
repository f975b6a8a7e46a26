// The places of backups: local files and directories, the standard streams as "-", and objects and
// prefixes of S3 as s3://BUCKET/NAME. All calls block.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::backup {

class Storage;

struct Access {
  std::string passphrase = {};  // empty: new backups are not encrypted
  // Another thread sets it to end the calls to S3. May be null.
  std::shared_ptr<const std::atomic<bool>> is_cancelled = {};
  // Takes the place of S3 in the simulator. May be null.
  std::shared_ptr<const Storage> bucket = {};
};

class Input {
 public:
  virtual ~Input() = default;
  // Returns fewer bytes only at the end.
  virtual Result<size_t> read(char* into, size_t bytes) = 0;
  // In place of all reads: the last bytes, or all of a shorter file.
  virtual Result<std::string> tail(size_t bytes) = 0;
};

// The file has its name only after finish(). The destructor does not block for long.
class Output {
 public:
  virtual ~Output() = default;
  virtual Result<> write(std::string_view bytes) = 0;
  virtual Result<> finish() = 0;
  // In place of finish(): removes what was written, if that is possible at once.
  virtual void abandon() {}
};

struct Leftovers {
  std::vector<std::string> names;
  uint64_t bytes = 0;
};

// Errors: kNotFound, kNoSpace for a full disk or quota, kInvalid for wrong settings, and kIo. In S3,
// kIo concerns the whole bucket, and kDamaged one object that is archived, locked or forbidden.
class Storage {
 public:
  virtual ~Storage() = default;
  virtual bool is_directory(const std::string& path) const = 0;
  virtual Result<std::unique_ptr<Input>> open(const std::string& path) const = 0;
  // Only the owner may read a local file.
  virtual Result<std::unique_ptr<Output>> create(const std::string& path) const = 0;
  virtual Result<std::vector<std::string>> names(const std::string& directory) const = 0;
  virtual Result<> remove(const std::string& path) const = 0;
  // Finds the unfinished backups whose names end so.
  virtual Result<Leftovers> sweep(const std::string& directory, std::string_view ending,
                                  bool removes) const = 0;
};

inline bool is_in_s3(std::string_view path) {
  return path.starts_with("s3://");
}
// Fails for another scheme, or a malformed address in S3.
Result<> check_place(std::string_view path);
std::shared_ptr<const Storage> storage_of(std::string_view path, const Access& access = {});

}  // namespace kahuna::backup
