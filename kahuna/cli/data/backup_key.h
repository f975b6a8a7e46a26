// Reads the key of encrypted backups.
#pragma once

#include "kahuna/backup/cipher.h"
#include "kahuna/backup/storage.h"
#include "kahuna/console/files.h"

namespace kahuna::cli {

// An empty path gives no key.
inline Result<backup::Access> read_backup_key(const std::string& path) {
  constexpr size_t kKeyFileBytesMax = 4096;
  if (path.empty()) return backup::Access();
  const Result<std::string> text = console::read_file(path, kKeyFileBytesMax);
  if (!text) return fail(ErrorCode::kInvalid, text.error().text);
  ASSIGN_OR_RETURN(std::string passphrase, backup::passphrase_in(*text));
  return backup::Access{std::move(passphrase)};
}

}  // namespace kahuna::cli
