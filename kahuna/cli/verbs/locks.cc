// Verbs for locks that are held already: renew and unlock by the owner's name, and a list.
#include "kahuna/client/locks.h"

#include <fmt/format.h>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/json_listing.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

int not_held(const ConnectOptions& connect) {
  if (connect.json)
    print_json(Object().truth("held", false));
  else
    console::print_error("kahuna: not held by this owner; 'kahuna locks' shows its holders\n");
  return kNegative;
}

class Renew final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("renew", "renew a lock that 'kahuna lock' has printed");
    syntax.argument("name", name_, "the lock's name");
    syntax.option("--owner", owner_, "as 'kahuna lock' printed it", Takes::kKey);
    syntax.parameters.back().is_required = true;
    syntax.option("--ttl", ttl_text_, "the lock expires after this time");
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(ttl_, read_duration("--ttl", ttl_text_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto renewed =
        ask<client::Grant>(world, connect, client::renew_lock, name_, owner_, ttl_);
    if (!renewed) return failed(renewed.error(), connect);
    if (!renewed->granted) return not_held(connect);
    if (connect.json)
      print_json(Object()
                     .truth("held", true)
                     .number("token", renewed->token.value())
                     .number("left_ms", renewed->left.millis()));
    return kSuccess;
  }

 private:
  std::string name_, owner_, ttl_text_ = "10s";
  Duration ttl_;
};

class Unlock final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("unlock", "release a lock");
    syntax.argument("name", name_, "the lock's name");
    syntax.option("--force", force_,
                  "release it for any owner; the holder notices at its next renewal");
    syntax.option("--owner", owner_, "as 'kahuna lock' printed it", Takes::kKey);
  }
  Result<> check() override {
    if (force_ == owner_.empty()) return {};
    return fail(ErrorCode::kInvalid, "write --owner OWNER, or --force to release it for any owner");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto done = ask<bool>(world, connect, client::unlock, name_, owner_);
    if (!done) return failed(done.error(), connect);
    if (!*done) return not_held(connect);
    if (connect.json) print_json(Object().truth("held", true));
    return kSuccess;
  }

 private:
  std::string name_, owner_;
  bool force_ = false;
};

class Locks final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("locks", "print each lock's holders and waiters");
    syntax.optional("prefix", prefix_, "only locks with this prefix; without it, every lock",
                    Takes::kBytes);
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    std::string from;
    JsonListing listing(connect, "locks");
    do {
      const auto page = ask<client::LockPage>(world, *client, client::list_locks, prefix_, from);
      if (!page) return listing.fail_midway(page.error());
      for (const client::LockInfo& lock : page->locks) {
        if (connect.json)
          console::write(listing.next(to_json(lock)));
        else
          print(lock);
      }
      from = page->next;
    } while (!from.empty());
    listing.finish();
    return kSuccess;
  }

 private:
  static void print(const client::LockInfo& lock) {
    for (const client::LockHolder& holder : lock.holders)
      console::print("{}  {} by {} ({}), token {}, {} left{}\n", console::listed(lock.name),
                     holder.limit != 0 ? fmt::format("shared with limit {}", holder.limit)
                     : holder.shared   ? "shared"
                                       : "held",
                     console::listed(holder.about), console::listed(holder.owner),
                     holder.token.value(), short_duration(holder.left),
                     lock.waiting == 0 ? "" : fmt::format(", {} waiting", lock.waiting));
    for (const client::LockWaiter& waiter : lock.waiters)
      console::print("{}  wanted by {}\n", console::listed(lock.name),
                     console::listed(waiter.about));
  }
  static Object to_json(const client::LockInfo& lock) {
    std::vector<std::string> holders, waiters;
    waiters.reserve(lock.waiters.size());
    for (const client::LockWaiter& waiter : lock.waiters)
      waiters.push_back(
          Object().text_or_bytes("about", waiter.about).truth("shared", waiter.shared).take());
    for (const client::LockHolder& holder : lock.holders) {
      Object out;
      out.text_or_bytes("owner", holder.owner).text_or_bytes("about", holder.about);
      out.number("token", holder.token.value()).truth("shared", holder.shared);
      if (holder.limit != 0) out.number("limit", holder.limit);
      holders.push_back(out.number("left_ms", holder.left.millis()).take());
    }
    return Object()
        .text_or_bytes("name", lock.name)
        .number("waiting", lock.waiting)
        .list("holders", std::move(holders))
        .list("waiters", std::move(waiters));
  }

  std::string prefix_;
};

}  // namespace

std::shared_ptr<Verb> renew_verb() {
  return std::make_shared<Renew>();
}
std::shared_ptr<Verb> unlock_verb() {
  return std::make_shared<Unlock>();
}
std::shared_ptr<Verb> locks_verb() {
  return std::make_shared<Locks>();
}

}  // namespace kahuna::cli
