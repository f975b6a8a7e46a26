// A round owns a database, so it knows every reply in advance. It sends one command after the other,
// each through any node. A write of unknown outcome ends it, and no later round uses that database.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

inline constexpr std::string_view kDatabaseRoundKey = "redis-database";

class Round {
 public:
  struct Setup {
    Suspend suspend;
    Caller* caller = nullptr;
    uint64_t arrival = 0;
    RandomStream* random = nullptr;
    int database = 0;
  };
  using Texts = std::vector<std::string>;

  explicit Round(const Setup& setup) : setup_(setup) {}

  bool has_unknown_write() const { return has_unknown_write_ || keeps_database_; }

 protected:
  // Sends commands, separated by ";", through any node until one serves them. Returns the items of
  // the last reply. After a failure the round sends and checks nothing more.
  Texts call(const std::string& text);
  void require(bool holds, std::string_view rule);
  // `items` are separated by blanks. Empty: later commands check the effect.
  void expect(const std::string& text, const std::string& items);
  // One attempt of a write that must change nothing; of a transaction, its last write. An error reply is allowed.
  void expect_no_effect(const std::string& text);
  void sleep(Duration time) const;

  bool has_ended() const { return has_ended_; }
  void end() { has_ended_ = true; }
  // Others than the round write to the database.
  void keep_database() { keeps_database_ = true; }
  void forget_unknown_write() { has_unknown_write_ = false; }
  Suspend suspend() const { return setup_.suspend; }
  Caller& caller() const { return *setup_.caller; }
  RandomStream& random() const { return *setup_.random; }
  int database() const { return setup_.database; }
  const Setup& setup() const { return setup_; }

 private:
  Setup setup_;
  bool has_ended_ = false, has_unknown_write_ = false, keeps_database_ = false;
  Call last_call_;
  std::string last_text_;
  Value last_reply_;
};

// Runs a `Kind`, which has run(), in a free database.
template <class Kind, class... More>
void run_round(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random, More&... more) {
  std::set<int>& taken = caller.transcript().taken_databases;
  int database = 1;
  while (taken.contains(database)) ++database;
  if (database == kSpareDatabase) return;
  taken.insert(database);
  Kind round({s, &caller, arrival, &random, database}, more...);
  round.run();
  if (!round.has_unknown_write()) taken.erase(database);
}

}  // namespace kahuna::sim::redis
