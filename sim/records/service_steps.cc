#include "sim/records/service_steps.h"

#include <fmt/core.h>

#include <array>

namespace kahuna::sim::records {
namespace {

template <class T>
std::string field_text(std::string_view name, const std::optional<T>& value) {
  return value ? fmt::format(" {}={}", name, *value) : "";
}

std::string details_of(const LockStep& step) {
  std::string text;
  if (step.writes()) text += step.owner == kAllOwners ? " all" : fmt::format(" {}", step.owner);
  if (step.ttl_ms > 0) text += fmt::format(" ttl={}ms", step.ttl_ms);
  if (step.wait_ms > 0) text += fmt::format(" wait={}ms", step.wait_ms);
  text += (step.hangs_up ? " and hang up ->" : " ->") + field_text("done", step.is_done);
  for (const SeenHold& hold : step.holds)
    text += fmt::format(" {}:{}{}", hold.owner, field_text("token", hold.token),
                        field_text("left", hold.left_ms));
  return text;
}

std::string details_of(const LeaseStep& step) {
  return fmt::format(" {} ttl={}ms ->{}{}{}", step.lease, step.ttl_ms,
                     field_text("done", step.is_done), field_text("granted", step.granted_ms),
                     field_text("left", step.left_ms));
}

std::string details_of(const SequenceStep& step) {
  constexpr std::array kAnswers{" done", " not done", " refused"};
  const Terms& terms = step.terms;
  std::string text = field_text("next", terms.next) + field_text("increment", terms.increment) +
                     field_text("min", terms.min) + field_text("max", terms.max) +
                     field_text("cycle", terms.cycle) + field_text("gapless", terms.gapless) +
                     field_text("exhausted", terms.exhausted);
  if (step.verb == SequenceStep::Verb::kNext)
    text += fmt::format(" count={} idempotency-key={}", step.count, step.idempotency_key);
  return text + " ->" + (step.answer ? kAnswers.at(size_t(*step.answer)) : "") +
         field_text("first", step.first) + field_text("last", step.last);
}

}  // namespace

std::string verb_of(const ServiceStep& step) {
  static const std::array<std::vector<std::string>, 3> verbs{
      {{"lock", "renew-lock", "unlock", "show-lock"},
       {"renew-lease", "revoke", "show-lease", "reply-to-revoke"},
       {"create-sequence", "next", "alter-sequence", "delete-sequence", "show-sequence"}}};
  return verbs.at(step.index()).at(std::visit([](auto& its) { return size_t(its.verb); }, step));
}

std::string describe(const ServiceStep& step) {
  return verb_of(step) + std::visit([](const auto& its) { return details_of(its); }, step);
}

}  // namespace kahuna::sim::records
