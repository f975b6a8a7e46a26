// Encrypts the frames of one backup with AES-256-GCM. scrypt derives its key from a passphrase and the
// backup's own salt, so the number of a frame serves as its nonce.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::backup {

// The text of a key file, without the blanks and line ends around it. It needs 16 bytes.
Result<std::string> passphrase_in(std::string_view file_text);

class Cipher {
 public:
  static constexpr size_t kSaltBytes = 16;

  static std::string draw_salt();
  // Takes about a tenth of a second.
  Cipher(std::string_view passphrase, std::string_view salt);

  // Each call uses the next nonce. `context` is authenticated, and is not stored.
  std::string seal(std::string_view text, std::string_view context);
  // None: the key is wrong, or the bytes were changed or moved.
  std::optional<std::string> open(std::string_view sealed, std::string_view context);

 private:
  bool transform(bool seals, std::string& bytes, std::string_view context, std::string& tag);

  std::array<unsigned char, 32> key_{};
  uint64_t frames_ = 0;
};

}  // namespace kahuna::backup
