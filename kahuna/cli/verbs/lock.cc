// `kahuna lock` holds a lock while a program runs. `kahuna elect` presents the same as an election.
#include <unistd.h>

#include <array>
#include <optional>
#include <utility>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/lock_holder.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/locks.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

std::string host_name() {
  std::array<char, 256> name = {};
  if (gethostname(name.data(), name.size() - 1) != 0) return "unknown host";
  return name.data();
}

class LockVerb : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("lock", "run a program while holding a lock: kahuna lock NAME -- COMMAND");
    syntax.argument("name", name_, "the lock's name");
    syntax.option("--shared", shared_, "hold the lock together with other shared holders");
    syntax.option("--limit", limit_, "a semaphore: share the lock among so many holders at most");
    declare_program(syntax);
    syntax.option("--ttl", ttl_, "the lock expires this long after its last renewal");
    syntax.option("--wait", wait_,
                  "give up after this time; 0: try once (default: wait without limit)");
    syntax.option("--owner", options_.owner,
                  "the holder's name: a repeated request with it gets the same token (default: a "
                  "unique name)",
                  Takes::kKey);
    syntax.option("--as", options_.about,
                  "the holder's label in 'kahuna locks' (default: the host's name)", Takes::kKey);
  }
  Result<> check() override {
    if (name_.empty()) return fail(ErrorCode::kInvalid, "the lock's name is empty");
    ASSIGN_OR_RETURN(options_.ttl, read_duration("--ttl", ttl_));
    if (options_.ttl < Duration::millis(100))
      return fail(ErrorCode::kInvalid, "--ttl is 100ms or more");
    options_.wait.reset();
    if (!wait_.empty()) {
      ASSIGN_OR_RETURN(options_.wait, read_duration("--wait", wait_));
    }
    options_.shared = shared_;
    if (limit_ && (*limit_ < 1 || std::cmp_greater(*limit_, client::kLockLimitMax)))
      return fail(ErrorCode::kInvalid, "--limit is 1 to 1000 holders");
    options_.limit = static_cast<uint32_t>(limit_.value_or(0));
    if (releases_on_exit_ && command_.empty())
      return fail(ErrorCode::kInvalid, "--release-on-exit needs a program: add -- COMMAND");
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (options_.about.empty()) options_.about = host_name();
    return hold_lock(world, connect, {name_, options_, command_, releases_on_exit_});
  }

 protected:
  void declare_program(Syntax& syntax) {
    syntax.runs_program = true;
    syntax.rest("command", command_,
                "a program and its arguments, after --; see docs/guides/locks.md");
    syntax.option("--release-on-exit", releases_on_exit_,
                  "release when the program exits, although processes that it started still run");
  }

  std::string name_, ttl_ = "10s", wait_;
  std::vector<std::string> command_;
  client::LockOptions options_;
  std::optional<int64_t> limit_;
  bool shared_ = false, releases_on_exit_ = false;
};

class Elect final : public LockVerb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("elect", "run a program while leading an election; without one, print the leader");
    syntax.argument("name", name_, "the election's name");
    declare_program(syntax);
    syntax.option("--ttl", ttl_, "the leadership expires this long after its last renewal");
    syntax.option("--wait", wait_, "give up after this time (default: wait without limit)");
    syntax.option("--as", options_.about,
                  "the candidate's name, which others see when it leads (default: the host's)",
                  Takes::kKey);
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (!command_.empty()) return LockVerb::run(world, connect);
    const auto found = ask<client::LockInfo>(world, connect, client::show_lock, name_);
    if (!found) return failed(found.error(), connect);
    if (found->holders.empty()) {
      if (connect.json)
        print_json(Object().truth("found", false).number("waiting", found->waiting));
      if (!connect.json)
        console::print_error("kahuna: the election {} has no leader\n", shell_word(name_));
      return kNegative;
    }
    const client::LockHolder& leader = found->holders.front();
    if (connect.json)
      print_json(Object()
                     .truth("found", true)
                     .text_or_bytes("leader", leader.about)
                     .number("token", leader.token.value())
                     .number("left_ms", leader.left.millis())
                     .number("waiting", found->waiting));
    else
      console::print("{}\n", console::listed(leader.about));
    return kSuccess;
  }
};

}  // namespace

std::shared_ptr<Verb> lock_verb() {
  return std::make_shared<LockVerb>();
}
std::shared_ptr<Verb> elect_verb() {
  return std::make_shared<Elect>();
}

}  // namespace kahuna::cli
