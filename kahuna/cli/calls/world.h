// What a verb runs in: one event loop, chosen by main.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "runtime/callback.h"
#include "runtime/error.h"
#include "runtime/host.h"

namespace kahuna::client {
class Client;
}  // namespace kahuna::client

namespace kahuna::cli {

struct ConnectOptions;
class Job;  // job.h

class World {
 public:
  virtual ~World() = default;
  virtual Host& host() = 0;
  // Runs the loop until stop(). May be called again.
  virtual void run() = 0;
  // From within run().
  virtual void stop() = 0;
  // SIGINT and SIGTERM call this, on the loop, from now on. Without it, or with a null, they end the
  // process.
  virtual void on_signal(Callback<void(int)> task) = 0;
  // A client for several verbs, one after the other. Null: each makes its own.
  virtual std::shared_ptr<client::Client> shared_client(const ConnectOptions&) { return nullptr; }

  // Runs `task` in a supervisor process with a world of its own, and returns the task's status.
  // That process outlives signals to this one, which it passes on to its program (net/job.h).
  virtual Result<int> run_job(Callback<int(World&, Job&)> task) = 0;
};

}  // namespace kahuna::cli
