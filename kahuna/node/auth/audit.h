// The audit log of a node. It bounds the lines that unauthenticated clients can cause.
// Each loop has one, and those of the other loops pass their lines to that of the main loop.
#pragma once

#include <set>

#include "kahuna/node/api/security.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Audit {
 public:
  static constexpr size_t kRefusalsPerSecondMax = 200;
  static constexpr size_t kSignedInMax = 10'000;
  static constexpr Duration kSignedInFor = Duration::seconds(600);

  // Both outlive it.
  Audit(Clock& clock, const Security& security) : clock_(clock), security_(security) {}

  void write(const AuditLine& line);
  // Beyond the bound, one line counts the others of that second.
  void write_refusal(const AuditLine& line);
  // Leaves out repetitions within kSignedInFor: a client of HTTP signs in with each request.
  void write_sign_in(const AuditLine& line);

  // Empty on the main loop.
  std::function<void(void (Audit::*write)(const AuditLine&), const AuditLine&)> pass_on;

 private:
  Clock& clock_;
  const Security& security_;
  size_t refusals_ = 0;  // since the timer was armed
  Timer timer_{clock_};
  std::set<std::string> signed_in_;
  Time forgets_at_;
};

}  // namespace kahuna::node
