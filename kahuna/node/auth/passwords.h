// Checks passwords against their hashes on an offload thread. Lives on one loop.
//
//   PWD1 one check runs at a time in the process, so wrong passwords take one core at most;
//   PWD2 equal checks that wait together run once, and a password that has matched is not checked again.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <vector>

#include "runtime/timer.h"

namespace kahuna::node {

class Passwords {
 public:
  static constexpr size_t kChecksMax = 32, kWaitingMax = 20'000, kRememberedMax = 10'000;

  explicit Passwords(Offload& offload) : offload_(offload) {}

  bool has_matched(const std::string& hash, const std::string& password) const;
  // `done` gets whether the password matches, or kOverloaded at once.
  using Checked = Callback<void(Result<bool>)>;
  void check(const std::string& hash, const std::string& password, Checked done);

 private:
  struct Check {
    std::string digest, hash, password;
    std::vector<Checked> waiting;
  };
  void run_first();

  Offload& offload_;
  std::deque<Check> checks_;       // the first one runs
  std::set<std::string> matched_;  // digests of hash and password
  Lifetime lifetime_;
};

}  // namespace kahuna::node
