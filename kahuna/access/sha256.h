// SHA-256 of bytes that come in pieces.
#pragma once

#include <memory>
#include <string>
#include <string_view>

namespace kahuna::access {

class Sha256 {
 public:
  static constexpr size_t kBytes = 32;

  Sha256();
  Sha256& add(std::string_view bytes);
  // Call it once.
  std::string finish();

 private:
  std::shared_ptr<void> context_;
};

}  // namespace kahuna::access
