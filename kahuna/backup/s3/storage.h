// The Storage of S3. A path is a directory unless it ends with ".backup".
#pragma once

#include "kahuna/backup/s3/request.h"
#include "kahuna/backup/storage.h"

namespace kahuna::backup::s3 {

// The key has no slash at either end, and no two in a row.
Result<Object> split_path(std::string_view path);
std::unique_ptr<Storage> make_storage(const Access& access);

}  // namespace kahuna::backup::s3
