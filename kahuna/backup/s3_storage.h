// The Storage of S3. A path is a directory unless it ends with ".backup".
#pragma once

#include "kahuna/backup/s3_client.h"

namespace kahuna::backup {

// The key has no slash at either end, and no two in a row.
Result<S3Object> split_s3_path(std::string_view path);
std::unique_ptr<Storage> make_s3_storage(const Access& access);

}  // namespace kahuna::backup
