// A command of Redis, and its class by its name and options.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sim/application/call_text.h"

namespace kahuna::sim {

struct RedisCommand {
  // `words` has the name at least.
  explicit RedisCommand(std::span<const std::string_view> words);

  // `names` are in upper case, and separated by blanks.
  bool is(std::string_view names) const { return is_among(name, names); }
  // Empty beyond the last.
  std::string_view arg(size_t index) const {
    return index < args.size() ? std::string_view(args[index]) : "";
  }
  // The index of the first such option from `first` on, or args.size().
  size_t find(std::string_view options, size_t first) const;
  bool has(std::string_view options, size_t first) const {
    return find(options, first) < args.size();
  }

  bool is_handshake() const;
  bool is_read() const;
  bool is_blocking() const;
  bool is_expire() const { return is("EXPIRE PEXPIRE EXPIREAT PEXPIREAT"); }
  bool is_eval() const { return is("EVAL EVALSHA EVAL_RO EVALSHA_RO"); }
  bool is_script_load() const { return is("SCRIPT") && args.size() == 2 && find("LOAD", 0) == 0; }
  // The keys of is_eval(), which begin at the index 2.
  std::span<const std::string> script_keys() const;
  // The arguments from this index on may have a password. args.size(): none has.
  size_t first_secret() const;

  std::string name;               // in upper case
  std::vector<std::string> args;  // after the name
};

}  // namespace kahuna::sim
