// A table of callbacks that wait for a response, by token.
//
//   WTG1 a token is used once: a duplicate or late response finds nothing;
//   WTG2 the lower half of a token is an index into a list. Tokens that count down from the highest number are
//        free for other uses (Groups).
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace kahuna::node {

using Token = uint64_t;

template <class Waiter>
class Waiting {
 public:
  [[gnu::flatten]] Token add(Waiter&& waiter) {
    if (free_.empty()) {
      slots_.emplace_back();
      free_.push_back(static_cast<uint32_t>(slots_.size() - 1));
    }
    const uint32_t slot = free_.back();
    free_.pop_back();
    slots_[slot].waiter.emplace(std::move(waiter));
    return token_of(slot);
  }
  // Null: it was taken.
  [[gnu::always_inline]] Waiter* find(Token token) {
    const auto slot = static_cast<uint32_t>(token);
    if (slot >= slots_.size()) return nullptr;
    Slot& found = slots_[slot];
    return found.waiter && found.generation == token >> 32 ? &*found.waiter : nullptr;
  }
  // An empty waiter when it was taken before.
  [[gnu::flatten]] Waiter take(Token token) {
    Waiter* found = find(token);
    Waiter taken = found ? std::move(*found) : Waiter();
    if (!found) return taken;
    Slot& slot = slots_[static_cast<uint32_t>(token)];
    slot.waiter.reset();
    ++slot.generation;
    free_.push_back(static_cast<uint32_t>(token));
    return taken;
  }
  // As take(), for a token that is present and a waiter that is of no further use.
  void erase(Token token) {
    Slot& slot = slots_[static_cast<uint32_t>(token)];
    slot.waiter.reset();
    ++slot.generation;
    free_.push_back(static_cast<uint32_t>(token));
  }
  std::vector<Token> tokens() const {
    std::vector<Token> all;
    for (uint32_t slot = 0; slot < slots_.size(); ++slot)
      if (slots_[slot].waiter) all.push_back(token_of(slot));
    return all;
  }
  size_t size() const { return slots_.size() - free_.size(); }

 private:
  struct Slot {
    uint32_t generation = 1;
    std::optional<Waiter> waiter;
  };
  Token token_of(uint32_t slot) const {
    return static_cast<Token>(slots_[slot].generation) << 32 | slot;
  }

  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
};

}  // namespace kahuna::node
