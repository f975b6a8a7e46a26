#include "kahuna/partition/format/hidden_keys.h"

#include <charconv>
#include <cstring>

#include "kahuna/partition/format/position.h"
#include "runtime/bytes.h"

namespace kahuna::partition {

bool is_hidden_name(std::string_view name) {
  if (const std::string_view owner = owner_of_page(name); !owner.empty())
    return !split_database(owner).key.starts_with(kReservedPrefix) ||
           split_database(owner).database != 0;
  return name.starts_with(kFrontendStatePrefix) || split_database(name).database != 0;
}

std::string database_key(int database, std::string_view key) {
  if (database == 0) return std::string(key);
  return std::string(kDatabasePrefix).append(std::to_string(database)).append(":").append(key);
}

DatabaseKey split_database(std::string_view name) {
  if (!name.starts_with(kDatabasePrefix)) return {.key = name};
  const std::string_view rest = name.substr(kDatabasePrefix.size());
  int database = 0;
  const size_t digits =
      std::from_chars(rest.data(), rest.data() + rest.size(), database).ptr - rest.data();
  if (database < 1 || database >= kDatabases || rest[0] == '0' ||
      !rest.substr(digits).starts_with(':'))
    return {.key = name};
  return {.database = database, .key = rest.substr(digits + 1)};
}

std::string page_key(std::string_view key, uint64_t tree, uint64_t page) {
  std::string name;
  name.reserve(kPagePrefix.size() + kPageDigits + key.size());
  name.append(kPagePrefix);
  append_hex(name, tree, kTreeDigits);
  append_hex(name, page, kPageDigits - kTreeDigits);
  name.append(key);
  return name;
}

std::optional<uint64_t> tree_of(std::string_view value) {
  uint64_t tree = 0;
  if (!value.starts_with(kTreeBegin) || value.size() < kTreeBegin.size() + sizeof tree)
    return std::nullopt;
  std::memcpy(&tree, &value[kTreeBegin.size()], sizeof tree);
  return tree;
}

}  // namespace kahuna::partition
