// The World in which a shell runs its verbs and scripts. They share one client, which keeps its
// connections and known leaders until the shell ends.
//
// At a prompt, Ctrl-C cancels the wait for a reply: it closes the client, and the next statement gets a
// new one. A write that was sent may have taken effect, and its error says so.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/world.h"
#include "kahuna/client/client.h"

namespace kahuna::cli {

class Session final : public World {
 public:
  enum class Signals : uint8_t {
    kEndTheProcess,  // as for a verb alone
    kEndTheWaiting
  };
  // Both arguments outlive the session.
  Session(World& world, const ConnectOptions& connect, Signals signals)
      : world_(world), connect_(connect), signals_(signals) {}

  Host& host() override { return world_.host(); }
  void run() override { world_.run(); }
  void stop() override { world_.stop(); }
  void on_signal(Callback<void(int)> task) override;
  std::shared_ptr<client::Client> shared_client(const ConnectOptions& connect) override;
  Result<int> run_job(Callback<int(World&, Job&)> task) override {
    return world_.run_job(std::move(task));
  }

  // Call these around each statement.
  void begin();
  void end();
  // Whether Ctrl-C interrupted the last statement itself, and not a program that it ran.
  bool was_interrupted() const { return interrupted_; }
  // The signal that is to end the shell, or 0.
  int ended_by() const { return ended_by_; }

  const ConnectOptions& connect() const { return connect_; }

 private:
  struct Kept {
    ConnectOptions connect;
    std::shared_ptr<client::Client> client;
  };
  void close();

  World& world_;
  const ConnectOptions& connect_;
  const Signals signals_;
  Kept usual_, other_;  // other_: of the last statement that had --endpoints and the like
  bool closed_ = false, interrupted_ = false;
  int ended_by_ = 0;
  uint64_t clients_ = 0;
};

}  // namespace kahuna::cli
