// The file system beneath a node's data directory. The rules of host.h hold.
#pragma once

#include <cstdint>
#include <string>

#include "runtime/host.h"

namespace kahuna {

struct VolumeSpace {
  uint64_t total_bytes = 0, free_bytes = 0;
  uint64_t reserved_bytes = 0;  // not part of free_bytes
  uint64_t dir_bytes = 0;       // of the files in the directory that measure() has named
};

class Volume {
 public:
  virtual ~Volume() = default;
  // An empty `dir` names no directory.
  virtual void measure(std::string dir, Callback<void(Result<VolumeSpace>)> done) = 0;
  // Keeps so many bytes from all writers, also after this process ends. Does nothing on a file
  // system that cannot allocate in advance. After kNoSpace the reserve is unchanged.
  virtual void reserve(uint64_t bytes, Done done) = 0;
};

}  // namespace kahuna
