#include "kahuna/keyspace/layout.h"

namespace kahuna::keyspace {

std::string number_part(uint64_t number) {
  return std::string(stored_bytes(std::byteswap(number)));
}

uint64_t number_in(std::string_view part) {
  uint64_t number = 0;
  for (const char byte : part.substr(0, sizeof number)) number = number << 8 | uint8_t(byte);
  return number;
}

// A zero becomes 00 FF, and 00 00 ends the key.
std::string key_part(std::string_view key) {
  std::string part;
  part.reserve(key.size() + 2);
  for (const char byte : key) {
    part += byte;
    if (byte == 0) part += '\xff';
  }
  part.append(2, 0);
  return part;
}

std::string key_in(std::string_view part) {
  std::string key;
  key.reserve(part.size());
  for (size_t i = 0; i + 2 < part.size(); i += part[i] == 0 ? 2 : 1) key += part[i];
  return key;
}

std::string behind(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) prefix.back() = char(uint8_t(prefix.back()) + 1);
  return prefix;
}

}  // namespace kahuna::keyspace
