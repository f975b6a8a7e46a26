// The memory that a node spends on its clients. A node has one MemoryBudget, a connection or a
// transaction has a MemoryAccount in it, and every buffer or request has a MemoryCharge on an account.
//
//   MB1 bytes are charged before they are allocated, and a charge returns them when it is destroyed;
//   MB2 the more a holder has, the earlier it is refused. So large holders leave room for small ones;
//   MB3 an account is never refused its first kGuaranteedBytes. Health checks rely on that;
//   MB4 accounts that have not signed in have a small share each, and a small share together;
//   MB5 while the process is near its limit, a large holder gets more only if the others have a third at most.
//
// All three live on one event loop. The budgets of a node's loops share one capacity, and each knows the use of
// another within 1/1024 of it. Nothing here waits: a holder that is refused tries again later,
// refuses its request or closes its connection.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "runtime/counted.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna {

class MemoryBudget final : public Counted {
 public:
  static constexpr size_t kGuaranteedBytes = size_t{32} << 10;

  explicit MemoryBudget(size_t capacity) : capacity_(capacity) {}

  struct Totals {
    std::atomic<size_t> used = 0, used_before_sign_in = 0;
    std::atomic<uint64_t> refusals = 0;
    std::atomic<bool> is_near_limit = false;
  };
  // Before the first charge. The other budgets with these totals have the same capacity.
  void share(std::shared_ptr<Totals> totals) { totals_ = std::move(totals); }

  void set_near_limit(bool is_near) { totals_->is_near_limit = is_near; }  // MB5

  size_t capacity() const { return capacity_; }
  size_t used() const { return totals_->used.load(std::memory_order_relaxed) - published_ + used_; }
  // Includes the refusals of holders that waited and then got their bytes.
  uint64_t refusals() const { return totals_->refusals; }
  size_t request_bytes_max() const { return capacity_ / 4 * 3; }

 private:
  friend class MemoryAccount;
  friend class MemoryCharge;

  // `more` wraps when bytes are returned.
  void add(size_t more) {
    used_ += more;
    // The totals are written seldom, since all loops read them.
    const size_t step = capacity_ / 1024;
    if (used_ + step - published_ > 2 * step || (used_ == 0 && published_ != 0))
      totals_->used += used_ - std::exchange(published_, used_);
  }

  const size_t capacity_;
  size_t used_ = 0;       // on this loop
  size_t published_ = 0;  // ... as far as the totals know
  std::shared_ptr<Totals> totals_ = std::make_shared<Totals>();
};

class MemoryAccount final : public Counted {
 public:
  enum class Kind : uint8_t {
    kBeforeSignIn,
    kSignedIn,
    kSession,  // has no guaranteed bytes, because one connection can open many
  };
  MemoryAccount(CountedPtr<MemoryBudget> budget, Kind kind)
      : budget_(std::move(budget)), kind_(kind) {}

  // Whether new work of that size may begin. kOverloaded: not now. kTooLarge: never.
  // kUnauthenticated: not before a sign-in.
  Result<> admit(size_t more) const {
    if (is_guaranteed(more)) return {};
    return admit(more, bytes_ + more, 0);
  }

  // How long its client may leave its replies unread: `usual`, or a few seconds while the budget is
  // short and this account holds much of it.
  Duration output_timeout(Duration usual) const;

  size_t bytes() const { return bytes_; }
  bool is_signed_in() const { return kind_ != Kind::kBeforeSignIn; }
  void sign_in();

  // Credentials that are being checked. Meanwhile MB4 refuses with kOverloaded.
  size_t pending_sign_ins = 0;
  // The node's record of the client's connection. Null: the account belongs to the node itself.
  CountedPtr<Counted> connection;

 private:
  friend class MemoryCharge;

  bool is_guaranteed(size_t more) const {
    return bytes_ + more <= MemoryBudget::kGuaranteedBytes && kind_ != Kind::kSession;
  }
  // `held`: the size by which MB2 ranks the holder. `margin`: it may pass its limit by so much.
  Result<> admit(size_t more, size_t held, size_t margin) const;

  const CountedPtr<MemoryBudget> budget_;
  Kind kind_;
  size_t bytes_ = 0;
};

// Whether this kTooLarge is the refusal of an account or a charge.
bool is_beyond_memory_budget(const Error& error);

// Without an account it counts its bytes and refuses nothing.
class MemoryCharge {
 public:
  MemoryCharge() = default;
  explicit MemoryCharge(CountedPtr<MemoryAccount> account) : account_(std::move(account)) {}
  MemoryCharge(MemoryCharge&& other) noexcept
      : account_(std::move(other.account_)), bytes_(std::exchange(other.bytes_, 0)) {}
  MemoryCharge& operator=(MemoryCharge&& other) noexcept {
    std::swap(account_, other.account_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;
  ~MemoryCharge() { set(0); }

  // MemoryAccount::admit() for a charge of one request: kTooLarge goes by all that it has taken.
  Result<> admit(size_t more) const;
  Result<> take(size_t more);
  // Resizes a buffer whose owner cannot wait, such as that of replies. It is ranked by its own size
  // and may pass the limit of new work, so that work which was admitted can end.
  Result<> hold(size_t total);
  // Never refused: for bytes that were admitted, or that are returned.
  void set(size_t total) {
    const size_t more = total - std::exchange(bytes_, total);  // wraps when bytes are returned
    if (!account_) return;
    account_->bytes_ += more;
    account_->budget_->add(more);
    if (!account_->is_signed_in()) account_->budget_->totals_->used_before_sign_in += more;
  }
  void add(size_t more) { set(bytes_ + more); }

  size_t bytes() const { return bytes_; }
  const CountedPtr<MemoryAccount>& account() const { return account_; }

  // The account of the connection that the charge serves, also if the charge is not on that
  // account. Null: it serves the node itself. A move leaves set_client() behind.
  const MemoryAccount* client() const { return client_ ? client_.get() : account_.get(); }
  void set_client(CountedPtr<MemoryAccount> account) { client_ = std::move(account); }

  // For the charge of a request: whether its client has gone. The node then reads no further page
  // for it (kahuna/node/client/router.h). A move leaves the check behind.
  void set_abandoned_check(std::function<bool()> check) { is_abandoned_ = std::move(check); }
  bool is_abandoned() const { return is_abandoned_ && is_abandoned_(); }
  // Likewise: when its client stops waiting.
  void set_deadline(Time deadline) { deadline_ = deadline; }
  Time deadline() const { return deadline_; }

 private:
  CountedPtr<MemoryAccount> account_, client_;
  std::function<bool()> is_abandoned_;
  Time deadline_ = Time::max();
  size_t bytes_ = 0;
};

}  // namespace kahuna
