// A program that a verb runs, with all processes that it starts. net/supervisor.h has the contract of
// each call and event.
#pragma once

#include <string>
#include <vector>

#include "runtime/callback.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::cli {

class Job {
 public:
  virtual ~Job() = default;
  virtual Result<> start(std::vector<std::string> command,
                         std::vector<std::string> environment) = 0;
  virtual void terminate(Duration grace) = 0;
  virtual void detach(int status) = 0;

  // Set all three before the loop runs.
  Callback<void(int signal)> on_interrupted;
  Callback<void(int status)> on_exited, on_ended;
};

}  // namespace kahuna::cli
