// Shared code of the verbs that change partitions.
#pragma once

#include <functional>

#include "kahuna/cli/calls/verb.h"
#include "kahuna/client/partitions.h"

namespace kahuna::cli {

using client::Survey;

Result<PartitionId> read_partition(const std::string& text);
Result<Survey> survey_partitions(World& world, client::Client& client);
// kInvalid: there is none.
Result<Survey::Partition> find_partition(World& world, client::Client& client, PartitionId id);
bool is_among(const std::string& name, const std::vector<std::string>& names);

// The option --wait of a verb that makes replicas move.
class MoveWait {
 public:
  void declare(Syntax& syntax) {
    syntax.option("--wait", text_, "how long to wait for a move or a drain; 0s: not at all");
  }
  Result<> check();
  bool asks_for_a_wait() const { return text_ != kUsual && timeout_ > Duration(); }
  // Waits until no partition `is_left`, and prints the outcome. Returns the exit status.
  int run(World& world, client::Client& client, const ConnectOptions& connect,
          const std::function<Result<bool>(const Survey::Partition&)>& is_left,
          const std::string& done) const;

 private:
  static constexpr const char* kUsual = "1h";
  std::string text_ = kUsual;
  Duration timeout_;
};

}  // namespace kahuna::cli
