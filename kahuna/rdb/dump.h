// Writes the payload of DUMP. Redis 5 and later read it, and that of a stream Redis 7 and later.
#pragma once

#include <span>
#include <string>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/whole_stream.h"

namespace kahuna::rdb {

// A string is the name of the only item.
std::string write_dump(collections::Type type, std::span<const collections::Item> items);
// Pending entries are in the order of their ids. The consumers' `active_ms` is left out.
std::string write_dump(const collections::WholeStream& stream);

// Of a stored value. `reserve` gets the bytes of each part, and can end the call with an error.
Result<std::string> dump_of(collections::Storage& storage, std::string_view key, std::string value,
                            const std::function<Result<>(size_t)>& reserve = {});

}  // namespace kahuna::rdb
