// The checks of `kahuna doctor`.
#pragma once

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/json.h"

namespace kahuna::cli {

struct Findings {
  enum class Level : uint8_t { kOk, kWarning, kProblem };
  struct Finding {
    Level level;
    std::string check, text, advice;
  };
  std::vector<Finding> all;

  // `text` states the fact. `advice` is shown only if the fact is bad.
  void warn_if(bool is_bad, std::string check, std::string text, const std::string& advice) {
    all.push_back({is_bad ? Level::kWarning : Level::kOk, std::move(check), std::move(text),
                   is_bad ? advice : ""});
  }
  void fail_if(bool is_bad, std::string check, std::string text, const std::string& advice) {
    warn_if(is_bad, std::move(check), std::move(text), advice);
    if (is_bad) all.back().level = Level::kProblem;
  }
};

// Without `data` the disk is left out.
void examine_machine(const std::string& data, Findings& findings);
// `report` is the cluster's report "backups". Finds nothing without a schedule.
void examine_backups(const Json& report, Findings& findings);
void examine_cluster(World& world, const ConnectOptions& connect, Findings& findings);

}  // namespace kahuna::cli
