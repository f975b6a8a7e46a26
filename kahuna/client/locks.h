// Locks: exclusive or shared, with a time to live that the holder renews. Waiting requests queue at
// the server, which grants them in turn. Each new holder gets a higher fencing token. A store that
// refuses tokens below the highest it has seen is safe from a holder that was paused for long.
//
// Mutual exclusion needs clock rates that differ by less than a tenth. The tokens need no clock.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"

namespace kahuna::client {

inline constexpr Duration kLockTtl = Duration::seconds(10);  // the default
inline constexpr uint32_t kLockLimitMax = 1'000;

struct LockOptions {
  // 1 to 256 bytes. An owner that requests its lock again gets the same token, so each holder needs
  // a name of its own; empty: one is generated.
  std::string owner;
  std::string about;  // describes the holder to others; up to 256 bytes
  Duration ttl = kLockTtl;
  bool shared = false;                        // with others that share it
  std::optional<Duration> wait = Duration();  // none: without limit
  // The most by which two machines' clock rates may differ. Lock gives up its lock so much earlier.
  int clock_error_percent = 10;
  // A semaphore: it is shared with so many holders at most. All give the same limit.
  uint32_t limit = 0;
};

// --- one request each ---

struct Grant {
  bool granted = false;  // false: others hold it
  Revision token;        // the fencing token; of the newest holder when it was not granted
  Duration left;         // of the hold, when the server answered
  std::string holders;   // when it was not granted, such as "held by 'web-1' (token 7)"
};
// May return without the lock before the wait is over. Then call it again, as Lock does.
void acquire_lock(Client& client, std::string_view name, const LockOptions& options,
                  Callback<void(Result<Grant>)> done);
// The hold lasts so long from now on. Not granted: this owner does not hold the lock.
void renew_lock(Client& client, std::string_view name, std::string_view owner, Duration ttl,
                Callback<void(Result<Grant>)> done);
// False: this owner does not hold it. An empty owner stands for all holders.
void unlock(Client& client, std::string_view name, std::string_view owner,
            Callback<void(Result<bool>)> done);

struct LockHolder {
  std::string owner, about;
  Revision token;
  bool shared = false;
  Duration left;
  uint32_t limit = 0;  // 0: none
};
struct LockWaiter {
  std::string about;
  bool shared = false;
};
struct LockInfo {
  std::string name;
  std::vector<LockHolder> holders;  // none: it is free
  uint32_t waiting = 0;             // requests
  std::vector<LockWaiter> waiters;  // the next one first
};
// It only counts the waiters.
void show_lock(Client& client, std::string_view name, Callback<void(Result<LockInfo>)> done);
void show_lock_and_waiters(Client& client, std::string_view name,
                           Callback<void(Result<LockInfo>)> done);

// Held locks whose names begin with a prefix, ordered by name.
struct LockPage {
  std::vector<LockInfo> locks;
  std::string next;  // where to resume; empty: complete
};
void list_locks(Client& client, std::string_view prefix, std::string_view from,
                Callback<void(Result<LockPage>)> done);

// --- a lock that is kept ---

// Takes one lock, renews it until it is released, and reports its loss. `host` and `client` outlive
// it. Its destructor releases nothing: the lock is free when it expires.
class Lock {
 public:
  // `lost` runs at most once for each time that the lock was taken: when it was not renewed in time, or when
  // the server says that it is gone.
  Lock(Host& host, Client& client, std::string name, LockOptions options,
       Callback<void(std::string why)> lost);
  ~Lock();

  // False: others held it until the wait was over.
  void take(Callback<void(Result<bool>)> done);
  // Also cancels a wait. False: the lock was no longer held.
  void release(Callback<void(Result<bool>)> done);

  bool held() const;
  Revision token() const;
  const std::string& owner() const;
  // As in Grant, after take() has returned false.
  const std::string& holders() const;
  // When `lost` runs unless the lock is renewed, and when another owner may get the lock.
  Time safe_until() const;
  Time ends() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace kahuna::client
