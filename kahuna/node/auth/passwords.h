// Checks and hashes passwords on an offload thread. Lives on one loop.
//
//   PWD1 one job runs at a time in the process, so wrong passwords take one core at most;
//   PWD2 equal checks that wait together run once, and the node remembers each outcome;
//   PWD3 the next job is that of the host with the fewest failed and waiting jobs. The user decides
//        a tie, then the connection, and then the newest job wins. So guesses delay mostly guesses;
//   PWD4 a check is refused once kOvertakenMax other jobs have ended during its wait.
#pragma once

#include <array>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/api/password_cache.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Passwords {
 public:
  static constexpr size_t kJobsMax = 256, kOvertakenMax = 32, kWaitingMax = 20'000;
  static constexpr size_t kSourcesMax = 10'000;

  // Both outlive it.
  Passwords(Offload& offload, PasswordCache& cache) : offload_(offload), cache_(cache) {}

  struct Claim {
    std::string_view user, hash, password;
  };
  // Whether the password matches. None: it needs a check.
  std::optional<bool> remembered(const Claim& claim) const;
  // `done` gets whether the password matches, or kOverloaded. It may run at once.
  using Checked = Callback<void(Result<bool>)>;
  void check(const Address& from, const Claim& claim, Checked done);
  // Likewise, `done` gets a new hash of the password. One for etcd is of bcrypt, if the password fits.
  void hash(const Address& from, std::string password, bool is_for_etcd,
            Callback<void(Result<std::string>)> done);

 private:
  struct Job {
    std::string digest;                  // of a claim; empty: the job makes a hash
    std::array<std::string, 3> sources;  // host, user and connection
    Callback<bool()> work;
    std::vector<Checked> waiting;
    size_t overtaken = 0;
  };
  void add(Job job, Checked done);
  std::array<size_t, 3> rank(const Job& job) const;
  void run_next();
  void finish(bool matches);

  Offload& offload_;
  PasswordCache& cache_;
  std::optional<Job> running_;
  std::list<Job> queue_;                    // the newest first
  std::map<std::string, size_t> attempts_;  // PWD3, by source, since the last idle moment
  Lifetime lifetime_;
};

}  // namespace kahuna::node
