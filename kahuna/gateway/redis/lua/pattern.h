// Matches the patterns of Lua 5.1 (reference manual, 5.4.1) without recursion, and spends steps.
#pragma once

#include <lua.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {

class Matcher {
 public:
  // The pattern ends at its first zero byte. A leading '^' is not special here.
  Matcher(lua_State* vm, std::string_view subject, std::string_view pattern);

  // The end of the match that begins at `begin`. Raises a Lua error if the pattern is malformed.
  std::optional<size_t> match(size_t begin);
  // Of the last match. Capture 0 of a pattern without captures is the whole match.
  void push_capture(int number);
  // Returns how many it has pushed.
  int push_captures();
  bool has_captures() const { return now_.captures > 0; }

 private:
  struct Position {
    uint32_t subject = 0, pattern = 0;
    int captures = 0;
    uint32_t open = 0;  // a bit for each capture that is not yet closed
  };
  // An item that can match in another way. Patterns have no alternatives, so the captures that
  // were complete at `next` are still valid when the matcher returns to it.
  struct Choice {
    Position next;   // after the item, as it was last tried
    uint32_t bound;  // greedy: the least end in the subject; lazy: the item in the pattern
    bool is_lazy;
  };
  struct Capture {
    uint32_t begin, end;
    bool is_position;
  };

  char pattern_at(size_t at) const { return at < pattern_.size() ? pattern_[at] : '\0'; }
  bool advance();
  bool backtrack();
  bool open_capture();
  bool close_capture();
  bool match_balanced();
  bool match_frontier();
  bool match_capture(int number);
  bool match_item();
  void add_choice(uint32_t bound, bool is_lazy);
  uint32_t class_end(uint32_t at) const;
  bool class_has(uint32_t at, uint32_t end, uint8_t c) const;
  bool subject_fits(uint32_t subject, uint32_t at, uint32_t end) const;

  lua_State* vm_;
  Run& run_;
  std::string_view subject_, pattern_;
  uint32_t begin_ = 0;
  Position now_;
  std::vector<Choice> choices_;
  std::array<Capture, LUA_MAXCAPTURES> captures_;
};

}  // namespace kahuna::gateway::redis::lua
