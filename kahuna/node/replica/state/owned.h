// A field that every part may read, and only `Owner` may write. A pointer's target is not guarded.
#pragma once

#include <memory>
#include <utility>

namespace kahuna::node {

template <class Owner, class T>
class Owned {
 public:
  Owned() = default;
  explicit Owned(T first) : own_(std::move(first)) {}

  // These three look through an optional or a pointer.
  explicit operator bool() const { return static_cast<bool>(own_); }
  auto& operator*() const {
    if constexpr (requires { *own_; })
      return *own_;
    else
      return own_;
  }
  auto* operator->() const { return std::addressof(**this); }

 private:
  friend Owner;
  T own_{};
};

}  // namespace kahuna::node
