// Summarises a Lua script from its source, without running it. A script whose commands cannot be
// read from the source counts as a write.
#pragma once

#include <string>
#include <string_view>

#include "sim/application/call.h"

namespace kahuna::sim {

struct RedisScript {
  // Its commands, each once: "GET, DEL". Without any, the start of its source.
  std::string summary;
  // kRenewal: it only checks keys and prolongs them.
  CallEffect effect = CallEffect::kWrite;
  bool sets_expiry = false;
  // It returns 0, nil or false only before its first write, as an attempt to take a lock does.
  bool refuses_before_writing = false;
};

RedisScript summarize_script(std::string_view source);

}  // namespace kahuna::sim
