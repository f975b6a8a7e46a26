#include "kahuna/client/locks.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "kahuna/client/keys.h"
#include "kahuna/client/request.h"
#include "kahuna/partition/format/position.h"
#include "runtime/bytes.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::client {
namespace {

// kahuna/partition/state/kinds.cc
constexpr uint8_t kLock = uint8_t(wire::RequestKind::Lock),
                  kRenew = uint8_t(wire::RequestKind::LockRenew),
                  kUnlock = uint8_t(wire::RequestKind::Unlock),
                  kShow = uint8_t(wire::RequestKind::LockShow);
constexpr Duration kWaitMax = Duration::seconds(200);  // of one request
constexpr uint32_t kShownAtOnce = 200;

uint64_t lock_millis(Duration time) {
  return static_cast<uint64_t>(std::max<int64_t>(time.nanos() / 1'000'000, 1));
}
Duration of_millis(uint64_t millis) {
  return Duration::millis(static_cast<int64_t>(std::min(millis, uint64_t{1} << 42)));
}

std::string key_of(std::string_view name) {
  return std::string(partition::kLockPrefix) + std::string(name);
}

auto grant_of(Callback<void(Result<Grant>)> done) {
  return [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    Grant grant{.granted = reply->done, .token = reply->revision};
    if (!reply->done) return done(Grant{.token = grant.token, .holders = std::move(reply->body)});
    const auto body = Body<locks::Granted>::read(reply->body);
    if (!body) return done(strange());
    grant.left = of_millis((*body)->left_ms());
    done(grant);
  };
}

std::string owner_body(std::string_view owner, uint64_t ttl_ms) {
  return make_body([&](auto& builder) {
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> bytes;
    if (!owner.empty())
      bytes = builder.CreateVector(reinterpret_cast<const uint8_t*>(owner.data()), owner.size());
    return locks::CreateOwner(builder, bytes, ttl_ms);
  });
}

}  // namespace

void acquire_lock(Client& client, std::string_view name, const LockOptions& options,
                  Callback<void(Result<Grant>)> done) {
  const Duration wait = std::min(options.wait.value_or(kWaitMax), kWaitMax);
  Request request{.kind = kLock, .writes = true, .key = key_of(name), .waits = wait};
  request.body = make_body([&](auto& builder) {
    const auto bytes = [&](std::string_view text) {
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    const auto owner = bytes(options.owner);
    const auto about = bytes(options.about);
    return locks::CreateAcquire(
        builder, owner, lock_millis(options.ttl), options.shared && options.limit == 0, about,
        wait > Duration() ? lock_millis(wait) : 0, /*attempt=*/0, options.limit);
  });
  client.ask(std::move(request), grant_of(std::move(done)));
}

void renew_lock(Client& client, std::string_view name, std::string_view owner, Duration ttl,
                Callback<void(Result<Grant>)> done) {
  client.ask({.kind = kRenew,
              .writes = true,
              .key = key_of(name),
              .body = owner_body(owner, lock_millis(ttl))},
             grant_of(std::move(done)));
}

void unlock(Client& client, std::string_view name, std::string_view owner,
            Callback<void(Result<bool>)> done) {
  client.ask({.kind = kUnlock, .writes = true, .key = key_of(name), .body = owner_body(owner, 0)},
             [done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               done(reply->done);
             });
}

static void query_lock(Client& client, std::string_view name, std::string body,
                       Callback<void(Result<LockInfo>)> done) {
  client.ask({.kind = kShow, .key = key_of(name), .body = std::move(body)},
             [name = std::string(name), done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               const auto held = Body<locks::Held>::read(reply->body);
               if (!held) return done(strange());
               LockInfo info{.name = std::move(name), .waiting = (*held)->waiting()};
               if ((*held)->holders())
                 for (const locks::Holder* each : *(*held)->holders())
                   info.holders.push_back({.owner = text_of(each->owner()),
                                           .about = text_of(each->about()),
                                           .token = Revision(each->token()),
                                           .shared = each->shared(),
                                           .left = of_millis(each->left_ms()),
                                           .limit = each->limit()});
               for (const locks::Waiter* each : all((*held)->waiters()))
                 info.waiters.push_back({text_of(each->about()), each->shared()});
               done(std::move(info));
             });
}

void show_lock(Client& client, std::string_view name, Callback<void(Result<LockInfo>)> done) {
  query_lock(client, name, {}, std::move(done));
}

void show_lock_and_waiters(Client& client, std::string_view name,
                           Callback<void(Result<LockInfo>)> done) {
  query_lock(client, name, make_body([](auto& builder) {
               return locks::CreateLockQuery(builder, /*names_waiters=*/true);
             }),
             std::move(done));
}

void list_locks(Client& client, std::string_view prefix, std::string_view from,
                Callback<void(Result<LockPage>)> done) {
  struct Page {
    LockPage page;
    std::vector<std::optional<LockInfo>> found;
    size_t left = 0;
    std::optional<Error> error;
    Callback<void(Result<LockPage>)> done;
  };
  const std::string hidden = key_of(prefix);
  auto page = std::make_shared<Page>();
  page->done = std::move(done);
  ListOptions how{.from = from.empty() ? std::string() : key_of(from), .limit = kShownAtOnce};
  list(client, hidden, std::move(how), [&client, page](Result<Listing> names) {
    if (!names) return page->done(fail(std::move(names.error())));
    if (!names->next.empty()) page->page.next = names->next.substr(partition::kLockPrefix.size());
    page->found.resize(names->items.size());
    page->left = names->items.size();
    if (page->left == 0) return page->done(std::move(page->page));
    for (size_t i = 0; i < names->items.size(); ++i) {
      const std::string name = names->items[i].key.substr(partition::kLockPrefix.size());
      show_lock_and_waiters(client, name, [page, i](Result<LockInfo> info) {
        if (info)
          page->found[i] = std::move(*info);
        else
          page->error = std::move(info.error());
        if (--page->left > 0) return;
        if (page->error) return page->done(fail(std::move(*page->error)));
        for (auto& each : page->found)
          if (!each->holders.empty()) page->page.locks.push_back(std::move(*each));
        page->done(std::move(page->page));
      });
    }
  });
}

// --- a lock that is kept ---

struct Lock::State {
  Host& host;
  Client& client;
  const std::string name;
  LockOptions options;
  Callback<void(std::string)> lost;

  bool held = false;
  uint64_t round = 0;  // rises with each take() and release()
  Revision token;
  std::string holders;
  Time ends;  // by this clock, counted from the sending of the last granted request
  TimerId renewal = 0, end = 0;

  State(Host& h, Client& c, std::string n, LockOptions o, Callback<void(std::string)> l)
      : host(h), client(c), name(std::move(n)), options(std::move(o)), lost(std::move(l)) {}

  Time now() const { return host.clock->now(); }
  Time safe_until() const { return ends - options.ttl * options.clock_error_percent / 100; }
  void stop_timers() {
    host.clock->cancel(std::exchange(renewal, 0));
    host.clock->cancel(std::exchange(end, 0));
  }
  void lose(std::string why) {
    stop_timers();
    if (std::exchange(held, false)) lost(std::move(why));
  }
};

namespace {

std::string draw_owner(Host& host) {
  static std::atomic<uint64_t> drawn{0};  // time stands still within a turn
  RandomStream random =
      host.random("lock-owner", static_cast<uint64_t>(host.clock->now().nanos()) + ++drawn);
  std::string owner(32, '0');
  for (char& digit : owner) digit = hex_digits(random.below(16), 1)[0];
  return owner;
}

}  // namespace

Lock::Lock(Host& host, Client& client, std::string name, LockOptions options,
           Callback<void(std::string)> lost)
    : state_(std::make_shared<State>(host, client, std::move(name), std::move(options),
                                     std::move(lost))) {
  if (state_->options.owner.empty()) state_->options.owner = draw_owner(host);
}

Lock::~Lock() {
  state_->stop_timers();
  ++state_->round;
}

bool Lock::held() const {
  return state_->held;
}
Revision Lock::token() const {
  return state_->token;
}
const std::string& Lock::owner() const {
  return state_->options.owner;
}
const std::string& Lock::holders() const {
  return state_->holders;
}
Time Lock::safe_until() const {
  return state_->safe_until();
}
Time Lock::ends() const {
  return state_->ends;
}

namespace {

// The steps of a hold. Each belongs to one round, and does nothing once another has begun.
template <class State>
struct Keeper {
  using Shared = std::shared_ptr<State>;

  static void hold(const Shared& state, Time ends) {
    state->ends = ends;
    state->stop_timers();
    // Also when little of the hold is left.
    const Time now = state->now();
    const Time renew_at =
        std::min(now + state->options.ttl / 3, now + (state->safe_until() - now) / 2);
    state->renewal = state->host.clock->call_at(
        renew_at, [weak = std::weak_ptr<State>(state), round = state->round] {
          if (const Shared alive = weak.lock(); alive && alive->round == round) renew(alive);
        });
    state->end = state->host.clock->call_at(
        state->safe_until(), [weak = std::weak_ptr<State>(state), round = state->round] {
          if (const Shared alive = weak.lock(); alive && alive->round == round)
            alive->lose("the cluster has not confirmed it in time");
        });
  }

  // False: the granted hold has almost expired. Another request extends it.
  static bool begin(const Shared& state, Time ends) {
    state->ends = ends;
    if (state->safe_until() <= state->now()) return false;
    state->held = true;
    hold(state, ends);
    return true;
  }

  static void renew(const Shared& state) {
    state->renewal = 0;
    const Time sent = state->now();
    renew_lock(
        state->client, state->name, state->options.owner, state->options.ttl,
        [weak = std::weak_ptr<State>(state), round = state->round, sent](Result<Grant> renewed) {
          const Shared alive = weak.lock();
          if (!alive || alive->round != round || !alive->held) return;
          if (renewed && renewed->granted) return hold(alive, sent + alive->options.ttl);
          if (renewed) return alive->lose("the lock expired or was released");
          // A renewal can succeed until the hold expires.
          alive->renewal =
              alive->host.clock->call_at(alive->now() + alive->options.ttl / 20, [weak, round] {
                if (const Shared again = weak.lock(); again && again->round == round) renew(again);
              });
        });
  }

  static void take_later(const Shared& state, Callback<void(Result<bool>)> done) {
    state->host.clock->call_at(
        state->now() + Duration::millis(100),
        [weak = std::weak_ptr<State>(state), round = state->round,
         done = std::move(done)]() mutable {
          const Shared alive = weak.lock();
          if (alive && alive->round == round) return take(alive, std::nullopt, std::move(done));
          if (alive) done(fail(ErrorCode::kClosed, "the lock was released meanwhile"));
        });
  }

  static void take(const Shared& state, std::optional<Time> until,
                   Callback<void(Result<bool>)> done) {
    LockOptions options = state->options;
    const Time sent = state->now();
    options.wait.reset();
    if (until) options.wait = std::max(*until - sent, Duration());
    acquire_lock(state->client, state->name, options,
                 [weak = std::weak_ptr<State>(state), round = state->round, until, sent,
                  done = std::move(done)](Result<Grant> answer) mutable {
                   const Shared alive = weak.lock();
                   if (!alive) return;
                   if (alive->round != round)
                     return done(fail(ErrorCode::kClosed, "the lock was released meanwhile"));
                   const bool goes_on = !until || alive->now() < *until;
                   if (!answer) {
                     const ErrorCode code = answer.error().code;
                     const bool passes =
                         may_retry(code) != Retry::kNever || code == ErrorCode::kUnknown;
                     if (!goes_on || until || !passes || code == ErrorCode::kClosed)
                       return done(fail(std::move(answer.error())));
                     return take_later(alive, std::move(done));
                   } else if (answer->granted) {
                     alive->token = answer->token;
                     // The hold did not begin before the request left.
                     const bool waited = alive->now() - sent > alive->options.ttl / 20;
                     if (waited) return confirm(alive, until, std::move(done));
                     if (begin(alive, sent + std::min(answer->left, alive->options.ttl)))
                       return done(true);
                     if (!goes_on) return done(false);  // replies take longer than the time to live
                   } else if (!goes_on) {
                     alive->holders = std::move(answer->holders);
                     return done(false);
                   }
                   take(alive, until, std::move(done));
                 });
  }

  // The reply may have been delayed, so this requests the hold's remaining time again.
  static void confirm(const Shared& state, std::optional<Time> until,
                      Callback<void(Result<bool>)> done) {
    const Time sent = state->now();
    show_lock(state->client, state->name,
              [weak = std::weak_ptr<State>(state), round = state->round, until, sent,
               done = std::move(done)](Result<LockInfo> info) mutable {
                const Shared alive = weak.lock();
                if (!alive) return;
                if (alive->round != round)
                  return done(fail(ErrorCode::kClosed, "the lock was released meanwhile"));
                if (!info) return done(fail(std::move(info.error())));
                for (const LockHolder& holder : info->holders) {
                  if (holder.owner != alive->options.owner) continue;
                  if (begin(alive, sent + std::min(holder.left, alive->options.ttl)))
                    return done(true);
                }
                if (until && alive->now() >= *until) return done(false);
                take(alive, until, std::move(done));
              });
  }
};

}  // namespace

void Lock::take(Callback<void(Result<bool>)> done) {
  ++state_->round;
  const auto& wait = state_->options.wait;
  Keeper<State>::take(state_, wait ? std::optional(state_->now() + *wait) : std::nullopt,
                      std::move(done));
}

void Lock::release(Callback<void(Result<bool>)> done) {
  ++state_->round;
  state_->stop_timers();
  state_->held = false;
  unlock(state_->client, state_->name, state_->options.owner, std::move(done));
}

}  // namespace kahuna::client
