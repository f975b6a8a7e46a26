// A server's standard error and audit log. No loop waits for them (net/line_writer.h).
// A process has one at a time. A failed CHECK or an uncaught exception flushes it.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "net/line_writer.h"
#include "runtime/error.h"

namespace kahuna {

class ServerOutput {
 public:
  ServerOutput();
  ~ServerOutput();
  ServerOutput(const ServerOutput&) = delete;
  ServerOutput& operator=(const ServerOutput&) = delete;

  // Blocks. Audit lines go to standard error without this call, or if the file refuses them.
  Result<> open_audit_log(const std::string& path);

  void log(std::string line) { errors_->add(std::move(line)); }
  void audit(std::string line) { (audit_ ? *audit_ : *errors_).add(std::move(line)); }
  // Blocks for a bounded time. False: standard error is stalled.
  bool flush();
  uint64_t dropped_lines() const { return errors_->dropped() + (audit_ ? audit_->dropped() : 0); }

 private:
  std::shared_ptr<net::LineWriter> errors_;
  std::optional<net::LineWriter> audit_;
};

}  // namespace kahuna
