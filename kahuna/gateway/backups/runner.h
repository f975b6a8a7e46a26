// Runs the backup operations of Kahuna for .NET on one directory of this node. One runs at a time,
// apart from listings. Each loop has a Runner.
#pragma once

#include <atomic>

#include "kahuna/backup/catalog.h"
#include "kahuna/backup/new_cluster.h"
#include "kahuna/backup/take.h"
#include "kahuna/gateway/server/requests.h"

namespace kahuna::gateway::backups {

enum class Action : uint8_t {
  kFull,
  kIncremental,
  kCoordinated,
  kList,
  kChain,
  kValidate,
  kRestore,
  kCollect
};

struct Job {
  Action action;
  std::string id = {};  // of the parent, or of the chain's last backup
  std::string target = {};
  int64_t time_ms = 0;
  bool is_dry = false;
  std::optional<int64_t> skipped_numbers = {};  // as in backup::Target
};

struct Outcome {
  backup::Catalog backups = {};
  std::string target = {};
  backup::Founded founded = {};
  backup::Leftovers leftovers = {};
};

struct Settings {
  std::string directory;  // empty: every order is refused with kClosed
  // A restored directory is for a node of this name and address.
  std::string name;
  Address address;
  size_t partitions = 0;
  backup::Access access = {};
  std::shared_ptr<std::atomic<bool>> is_busy = std::make_shared<std::atomic<bool>>(false);
};

inline constexpr Duration kBackupTimeout = Duration::seconds(15);
// `requests` outlives the result.
backup::Call call_by(Requests& requests);

class Runner {
 public:
  Runner(Host& host, Fibers& fibers, node::FrontendApi& service, Settings settings)
      : requests_(host, fibers, service, "backups", kBackupTimeout),
        settings_(std::move(settings)) {}

  const Settings& settings() const { return settings_; }
  Result<Outcome> execute(Suspend s, const Job& job);

 private:
  Result<Outcome> take(Suspend s, const Job& job);

  Requests requests_;
  const Settings settings_;
};

}  // namespace kahuna::gateway::backups
