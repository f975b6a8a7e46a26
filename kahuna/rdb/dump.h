// Writes values, as the payload of DUMP and for files. Redis 5 and later read them. A stream needs
// Redis 7, and a hash whose fields expire Redis 7.4.
#pragma once

#include <span>
#include <string>

#include "kahuna/rdb/format.h"
#include "kahuna/rdb/whole_value.h"

namespace kahuna::rdb {

// They differ in the hashes whose fields expire.
enum class Dialect : uint8_t { kRedis, kValkey };

// These two append to a file.
void put_number(std::string& out, uint64_t number);
Encoding put_key(std::string& out, std::string_view name, const WholeValue& value, Dialect dialect);

// A string is the name of the only item.
std::string write_dump(collections::Type type, std::span<const collections::Item> items);
// Pending entries are in the order of their ids. The consumers' `active_ms` is left out.
std::string write_dump(const collections::WholeStream& stream);

// Of a stored value. `reserve` gets the bytes of each part, and can end the call with an error.
Result<std::string> dump_of(collections::Storage& storage, std::string_view key, std::string value,
                            const std::function<Result<>(size_t)>& reserve = {});

}  // namespace kahuna::rdb
