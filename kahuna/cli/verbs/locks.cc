// Verbs for locks that are held already: renew and unlock by the owner's name, and a list.
#include "kahuna/cli/verbs/locks.h"

#include <fmt/format.h>

#include "kahuna/cli/settings.h"
#include "kahuna/cli/text.h"
#include "kahuna/cli/times.h"
#include "kahuna/cli/verbs.h"
#include "kahuna/client/locks.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

int not_held(const ConnectOptions& connect) {
  if (connect.json)
    console::print("{{\"held\":false}}\n");
  else
    console::print_error("kahuna: not held by this owner; 'kahuna locks' shows who holds it\n");
  return kNegative;
}

class Renew final : public Verb {
 public:
  std::string_view name() const override { return "renew"; }
  std::string_view help() const override { return "keep a lock that 'kahuna lock' has printed"; }
  std::vector<Word> words() override { return {{"name", "the lock's name", &name_}}; }
  std::vector<Word> options() override {
    return {{"--owner", "as 'kahuna lock' printed it", &owner_, true, Takes::kKey},
            {"--ttl", "others may have the lock so long after this", &ttl_text_, false}};
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(ttl_, read_duration("--ttl", ttl_text_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto renewed = ask<client::Grant>(world, connect, [&](auto& client, auto done) {
      client::renew_lock(client, name_, owner_, ttl_, done);
    });
    if (!renewed) return failed(renewed.error(), connect);
    if (!renewed->granted) return not_held(connect);
    if (connect.json)
      console::print("{{\"held\":true,\"token\":{},\"left_ms\":{}}}\n", renewed->token.value(),
                     renewed->left.nanos() / 1'000'000);
    return kSuccess;
  }

 private:
  std::string name_, owner_, ttl_text_ = "10s";
  Duration ttl_;
};

class Unlock final : public Verb {
 public:
  std::string_view name() const override { return "unlock"; }
  std::string_view help() const override { return "put down a lock"; }
  std::vector<Word> words() override { return {{"name", "the lock's name", &name_}}; }
  std::vector<Word> options() override {
    return {{"--owner", "as 'kahuna lock' printed it", &owner_, false, Takes::kKey}};
  }
  std::vector<Flag> flags() override {
    return {{"--force", "whoever holds it; the holder learns it when it renews", &force_}};
  }
  Result<> check() override {
    if (force_ == owner_.empty()) return {};
    return fail(ErrorCode::kInvalid, "write --owner OWNER, or --force to take it from anybody");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto done = ask<bool>(world, connect, [&](auto& client, auto finish) {
      client::unlock(client, name_, owner_, finish);
    });
    if (!done) return failed(done.error(), connect);
    if (!*done) return not_held(connect);
    if (connect.json) console::print("{{\"held\":true}}\n");
    return kSuccess;
  }

 private:
  std::string name_, owner_;
  bool force_ = false;
};

class Locks final : public Verb {
 public:
  std::string_view name() const override { return "locks"; }
  std::string_view help() const override {
    return "print who holds which locks, and how many wait";
  }
  std::vector<Word> words() override {
    return {{"prefix", "what the locks' names begin with; without it, every lock", &prefix_, false,
             Takes::kBytes}};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    std::string from;
    bool first = true;
    if (connect.json) console::print("{{\"locks\":[");
    do {
      const auto page = ask<client::LockPage>(world, *client, [&](auto& asked, auto done) {
        client::list_locks(asked, prefix_, from, done);
      });
      if (!page) {
        const Error error = with_advice(page.error(), connect);
        if (connect.json) console::print("],\"incomplete\":true,{}}}\n", error_members(error));
        report_error(error, false);
        return status_of(error.code);
      }
      for (const client::LockInfo& lock : page->locks) {
        if (connect.json)
          console::print("{}{}", std::exchange(first, false) ? "" : ",", to_json(lock));
        else
          print(lock);
      }
      from = page->next;
    } while (!from.empty());
    if (connect.json) console::print("]}}\n");
    return kSuccess;
  }

 private:
  static void print(const client::LockInfo& lock) {
    for (const client::LockHolder& holder : lock.holders)
      console::print("{}  {} by {} ({}), token {}, {} left{}\n", console::listed(lock.name),
                     holder.shared ? "shared" : "held", console::listed(holder.about),
                     console::listed(holder.owner), holder.token.value(),
                     short_duration(holder.left),
                     lock.waiting == 0 ? "" : fmt::format(", {} waiting", lock.waiting));
  }
  static std::string to_json(const client::LockInfo& lock) {
    std::string holders;
    for (const client::LockHolder& holder : lock.holders)
      holders += fmt::format("{}{{{},{},\"token\":{},\"shared\":{},\"left_ms\":{}}}",
                             holders.empty() ? "" : ",", json_bytes("owner", holder.owner),
                             json_bytes("about", holder.about), holder.token.value(), holder.shared,
                             holder.left.nanos() / 1'000'000);
    return fmt::format("{{{},\"waiting\":{},\"holders\":[{}]}}", json_bytes("name", lock.name),
                       lock.waiting, holders);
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
