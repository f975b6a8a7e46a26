// Lists the objects or unfinished uploads of a bucket, through all pages.
#pragma once

#include "kahuna/backup/s3/client.h"

namespace kahuna::backup::s3 {

struct Listed {
  std::string key;
  uint64_t bytes = 0;     // of an object
  std::string upload_id;  // of an upload
};

// Both return the keys that begin with the prefix and have no further slash.
Result<std::vector<Listed>> list_objects(const Client& client, const Object& prefix);
Result<std::vector<Listed>> list_uploads(const Client& client, const Object& prefix);

}  // namespace kahuna::backup::s3
