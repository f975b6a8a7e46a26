// What the imports through kahuna/follow share: a client, scratch files, and a fiber with a report of its
// progress.
#pragma once

#include <functional>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/data/import_file.h"
#include "kahuna/follow/follower.h"

namespace kahuna::cli {

class ImportSession {
 public:
  // `action` is the line for the audit log; empty: it changes no key.
  ImportSession(World& world, const ConnectOptions& connect, const std::string& action);

  // Runs `body` to its end, and `on_tick` four times a second meanwhile. None: a signal has ended it.
  std::optional<Result<>> run(const std::function<Result<>(follow::Target&)>& body,
                              const std::function<void()>& on_tick);
  follow::Scratches files() { return {stream_, snapshot_, pages_}; }
  // Reports the error, and returns the exit status.
  int failed_with(const Error& error) const;

  static void report_left_out(const std::string& text);

 private:
  World& world_;
  const ConnectOptions& connect_;
  const std::shared_ptr<client::Client> client_;
  const std::string action_;
  bool has_reached_cluster_ = false;
  ScratchFile stream_, snapshot_, pages_;
};

}  // namespace kahuna::cli
