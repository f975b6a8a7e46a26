// A table of callbacks that wait for a response, by token.
//
//   WTG1 a token is used once: a duplicate or late response finds nothing;
//   WTG2 the lower half of a token is an index into a list. Tokens that count down from the highest number are
//        free for other uses (Groups).
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

namespace kahuna::node {

using Token = uint64_t;

template <class Waiter>
class Waiting {
 public:
  Token add(Waiter waiter) {
    if (free_.empty()) {
      slots_.emplace_back();
      free_.push_back(static_cast<uint32_t>(slots_.size() - 1));
    }
    const uint32_t slot = free_.back();
    free_.pop_back();
    slots_[slot].waiter = std::move(waiter);
    slots_[slot].used = true;
    return token_of(slot);
  }
  // Null: it was taken.
  Waiter* find(Token token) {
    const auto slot = static_cast<uint32_t>(token);
    if (slot >= slots_.size()) return nullptr;
    Slot& found = slots_[slot];
    return found.used && found.generation == token >> 32 ? &found.waiter : nullptr;
  }
  // An empty waiter when it was taken before.
  Waiter take(Token token) {
    Waiter* found = find(token);
    if (!found) return Waiter();
    Slot& slot = slots_[static_cast<uint32_t>(token)];
    slot.used = false;
    ++slot.generation;
    free_.push_back(static_cast<uint32_t>(token));
    return std::exchange(*found, Waiter());
  }
  std::vector<Token> tokens() const {
    std::vector<Token> all;
    for (uint32_t slot = 0; slot < slots_.size(); ++slot)
      if (slots_[slot].used) all.push_back(token_of(slot));
    return all;
  }
  size_t size() const { return slots_.size() - free_.size(); }

 private:
  struct Slot {
    uint32_t generation = 1;
    bool used = false;
    Waiter waiter;
  };
  Token token_of(uint32_t slot) const {
    return static_cast<Token>(slots_[slot].generation) << 32 | slot;
  }

  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
};

}  // namespace kahuna::node
