#include "kahuna/node/auth/audit.h"

#include <utility>

namespace kahuna::node {

void Audit::write(const AuditLine& line) {
  if (pass_on) return pass_on(&Audit::write, line);
  if (security_.on_audit) security_.on_audit(line);
}

void Audit::write_refusal(const AuditLine& line) {
  if (pass_on) return pass_on(&Audit::write_refusal, line);
  if (++refusals_ <= kRefusalsPerSecondMax) write(line);
  if (refusals_ > 1) return;
  timer_.start_after(Duration::seconds(1), [this] {
    const size_t count = std::exchange(refusals_, 0);
    if (count > kRefusalsPerSecondMax)
      write({.action = "left-out",
             .text = std::to_string(count - kRefusalsPerSecondMax) +
                     " more refusals in the last second"});
  });
}

void Audit::write_sign_in(const AuditLine& line) {
  if (clock_.now() >= forgets_at_ || signed_in_.size() >= kSignedInMax) {
    signed_in_.clear();
    forgets_at_ = clock_.now() + kSignedInFor;
  }
  if (signed_in_
          .insert(line.user + " " + line.from + " " + line.text + " " + std::string(line.protocol))
          .second)
    pass_on ? pass_on(&Audit::write_sign_in, line) : write(line);
}

}  // namespace kahuna::node
