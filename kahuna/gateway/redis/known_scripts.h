// Recognises the Lua scripts of lock libraries by their text.
#pragma once

#include <string_view>

#include "kahuna/gateway/redis/script_functions.h"

namespace kahuna::gateway::redis::scripts {

struct Known {
  Result<Reply> (*run)(Args keys, Args args, Database& db) = nullptr;
  size_t args = 0;       // how many it needs, besides a key
  bool one_key = false;  // it does not look at others
};

// Null: no library that is known has such a text.
const Known* find_known(std::string_view text);

}  // namespace kahuna::gateway::redis::scripts
