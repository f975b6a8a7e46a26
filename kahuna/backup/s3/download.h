// Reads an object in ranges. After a dropped connection it continues at the first missing byte.
#pragma once

#include "kahuna/backup/s3/client.h"
#include "kahuna/backup/storage.h"

namespace kahuna::backup::s3 {

class Download final : public Input {
 public:
  Download(Client client, Object object, uint64_t offset = 0)
      : client_(std::move(client)), object_(std::move(object)), offset_(offset) {}

  Result<size_t> read(char* into, size_t bytes) override;
  Result<std::string> tail(size_t bytes) override;

 private:
  Result<> fetch();

  const Client client_;
  const Object object_;
  uint64_t offset_;  // in the object, of the end of `range_`
  std::string range_;
  size_t consumed_ = 0;  // of `range_`
  bool is_at_end_ = false;
};

}  // namespace kahuna::backup::s3
