// The Volume of a production host.
//
// The reserve is a file with blocks allocated beyond its end, so a copy of the directory leaves them
// out. It shrinks in place: a crash or another program must not take the part that remains.
#pragma once

#include <string>
#include <utility>

#include "runtime/volume.h"

namespace kahuna::net {

class PosixVolume final : public Volume {
 public:
  // `worker` runs the blocking calls in order, and outlives this.
  PosixVolume(std::string dir, Offload& worker) : dir_(std::move(dir)), worker_(worker) {}

  void measure(std::string dir, Callback<void(Result<VolumeSpace>)> done) override;
  void reserve(uint64_t bytes, Done done) override;

 private:
  const std::string dir_;
  Offload& worker_;
};

// Blocks. Returns the size of the file system that holds `dir`; 0: it is unknown.
uint64_t volume_bytes(const std::string& dir);

}  // namespace kahuna::net
