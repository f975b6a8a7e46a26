// A script's access to the cluster from a fiber: transactional reads, and reads of past versions.
#pragma once

#include <functional>
#include <optional>

#include "kahuna/node/client/router_sender.h"
#include "kahuna/node/scripting/gapless_sequences.h"
#include "kahuna/script/workspace.h"
#include "kahuna/txn/attempt.h"
#include "runtime/fiber.h"
#include "runtime/pacer.h"

namespace kahuna::node {

// The keys as the earlier scripts of a shared commit have left them.
using SharedKeys = std::map<std::string, script::Store::Seen, std::less<>>;

// The attempt for each kind of keys. Either may be null.
struct ScriptAttempts {
  txn::Attempt* persistent = nullptr;
  txn::Attempt* ephemeral = nullptr;

  txn::Attempt* of(bool is_ephemeral) const { return is_ephemeral ? ephemeral : persistent; }
};

class ScriptStore final : public script::Store {
 public:
  struct World {
    Host& host;
    const Clock& agreed_clock;
    RouterSender &durable, &ephemeral;
    ScriptAttempts attempts;  // without one, reads return the latest version and are not validated
    Timestamp at;             // of all persistent reads; 0: that of the attempt
    Time deadline;
    std::function<Timestamp()> observed;
    Caller* caller = nullptr;      // null: trusted
    SharedKeys* shared = nullptr;  // null: it runs alone
    bool guesses = false;          // a key that `shared` lacks is added as absent, and not read
    GaplessSequences* gapless = nullptr;  // null: each number is taken outside the attempts
    bool delays_others = false;           // then a long script ends with kOverloaded
  };
  ScriptStore(Suspend s, World world) : s_(s), world_(std::move(world)) {}

  Result<Seen> read(bool ephemeral, const std::string& key, const Past& past) override;
  Result<std::vector<Listed>> bucket(bool ephemeral, const std::string& bucket, const Past& past,
                                     size_t bytes) override;
  Result<std::vector<Listed>> prefix(bool ephemeral, const std::string& prefix, const Past& past,
                                     size_t bytes) override;
  Result<> check_key(const script::Command& command, const std::string& key) override;
  Result<> check_value(std::string_view key, std::string_view value) override;
  Result<int64_t> next(const std::string& sequence) override;
  Result<> require(const std::string& lock, int64_t token) override;
  Result<> sleep(int64_t ms) override;
  Result<> pause(Duration work) override;
  void set_time(script::RunContext& around) override;

  // A pause fails once that workspace is too large for the usual timeout. Null: no longer.
  void stop_when_large(const script::Workspace* workspace) { limited_ = workspace; }
  bool has_stopped() const { return has_stopped_; }

  // The writes of the numbers that next() has left to the commit.
  std::vector<script::Workspace::Write> taken_numbers() const;

  Seen seen(const txn::Value& value, Duration ttl) const;
  Seen seen(const txn::Attempt::Seen& found) const;
  // Predicts the state of a key after the write.
  void apply(const script::Workspace::Write& write, Seen& key) const;

 private:
  // Null: the read lies outside the attempts.
  txn::Attempt* attempt_for(bool ephemeral, const Past& past) const;
  Result<Seen> read_shared(const std::string& key);
  // None: the sequence is gapless, so the commit must take the number.
  Result<std::optional<int64_t>> next_outside(const std::string& key, bool unless_gapless);
  // None: the sequence is missing, or has blocks.
  Result<std::optional<int64_t>> next_inside(const std::string& key);
  Result<Seen> read_outside(bool ephemeral, const std::string& key, const Past& past);
  Result<std::vector<Listed>> prefix_inside(txn::Attempt& attempt, const std::string& prefix,
                                            bool only_keys, size_t bytes);
  // Empties the charge for responses. The script's own memory counts the data that it has kept.
  void forget_earlier_reads();
  Timestamp time_of(bool ephemeral, const Past& past) const;
  Result<txn::Reply> call(bool ephemeral, txn::Request request);
  Seen seen(const txn::Reply& reply) const;
  int64_t now_ms() const { return world_.agreed_clock.wall().nanos() / 1'000'000; }

  Suspend s_;
  const World world_;
  Pacer pacer_{s_};
  int pauses_ = 0;
  size_t computed_keys_ = 0;  // that it has added to World::shared
  struct Taken {
    std::string record;  // as it was read
    uint64_t count = 0;
  };
  std::map<std::string, Taken> taken_;  // by the key of the sequence
  const script::Workspace* limited_ = nullptr;
  bool has_stopped_ = false;
};

}  // namespace kahuna::node
