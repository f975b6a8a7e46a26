// Callback<R(Args...)>: a move-only function object with 48 bytes of inline storage, for
// completions.
//
// 1. Called at most as often as its owner calls it; empty after a move.
// 2. Captures over 48 bytes are stored on the heap: keep hot captures small.
#pragma once

#include <cstddef>
#include <cstring>
#include <new>
#include <type_traits>
#include <utility>

namespace kahuna {

template <class Signature>
class Callback;

template <class R, class... Args>
class Callback<R(Args...)> {
 public:
  static constexpr size_t kInlineBytes = 48;

  Callback() = default;
  Callback(std::nullptr_t) {}
  template <class F>
  requires(!std::is_same_v<std::remove_cvref_t<F>, Callback> &&
           std::is_invocable_r_v<R, std::remove_cvref_t<F>&, Args...>) Callback(F&& f) {
    using Fn = std::remove_cvref_t<F>;
    if constexpr (sizeof(Fn) <= kInlineBytes && alignof(Fn) <= alignof(std::max_align_t) &&
                  std::is_nothrow_move_constructible_v<Fn>) {
      ::new (storage_) Fn(std::forward<F>(f));
      ops_ = &kInlineOps<Fn>;
    } else {
      ::new (storage_) Fn*(new Fn(std::forward<F>(f)));
      ops_ = &kHeapOps<Fn>;
    }
  }
  Callback(Callback&& other) noexcept { take(other); }
  Callback& operator=(Callback&& other) noexcept {
    if (this != &other) {
      reset();
      take(other);
    }
    return *this;
  }
  Callback(const Callback&) = delete;
  Callback& operator=(const Callback&) = delete;
  ~Callback() { reset(); }

  explicit operator bool() const { return ops_ != nullptr; }
  R operator()(Args... args) { return ops_->call(storage_, std::forward<Args>(args)...); }

  void reset() {
    if (const Ops* ops = std::exchange(ops_, nullptr); ops && ops->destroy) ops->destroy(storage_);
  }

 private:
  struct Ops {
    R (*call)(void*, Args&&...);
    void (*move)(void* from, void* to);  // null: a copy of the bytes moves it
    void (*destroy)(void*);              // null: it has no destructor
  };
  template <class Fn>
  static R call_inline(void* p, Args&&... args) {
    return (*static_cast<Fn*>(p))(std::forward<Args>(args)...);
  }
  template <class Fn>
  static constexpr Ops inline_ops() {
    if constexpr (std::is_trivially_move_constructible_v<Fn> && std::is_trivially_destructible_v<Fn>)
      return {&call_inline<Fn>, nullptr, nullptr};
    else
      return {&call_inline<Fn>,
              [](void* from, void* to) {
                ::new (to) Fn(std::move(*static_cast<Fn*>(from)));
                static_cast<Fn*>(from)->~Fn();
              },
              [](void* p) { static_cast<Fn*>(p)->~Fn(); }};
  }
  template <class Fn>
  static constexpr Ops kInlineOps = inline_ops<Fn>();
  template <class Fn>
  static constexpr Ops kHeapOps = {
      [](void* p, Args&&... args) -> R {
        return (**static_cast<Fn**>(p))(std::forward<Args>(args)...);
      },
      nullptr,
      [](void* p) { delete *static_cast<Fn**>(p); }};

  void take(Callback& other) {
    if (other.ops_) {
      if (other.ops_->move)
        other.ops_->move(other.storage_, storage_);
      else
        std::memcpy(storage_, other.storage_, kInlineBytes);
      ops_ = std::exchange(other.ops_, nullptr);
    }
  }

  const Ops* ops_ = nullptr;
  alignas(std::max_align_t) std::byte storage_[kInlineBytes];
};

}  // namespace kahuna
