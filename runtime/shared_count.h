// A count that several event loops raise and lower, such as that of a port's connections. Copies share it.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

namespace kahuna {

class SharedCount {
  using Value = std::atomic<size_t>;

 public:
  // Counts as 1 until its last copy is destroyed.
  using Unit = std::shared_ptr<const void>;

  size_t value() const { return *value_; }
  Unit add() const {
    ++*value_;
    return {value_.get(), [value = value_](const void*) { --*value; }};
  }

 private:
  std::shared_ptr<Value> value_ = std::make_shared<Value>(0);
};

}  // namespace kahuna
