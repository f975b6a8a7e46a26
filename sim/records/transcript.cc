#include "sim/records/transcript.h"

#include <fmt/core.h>

#include <algorithm>

namespace kahuna::sim::records {
namespace {

std::string ttl_text(int64_t ms) {
  constexpr int64_t kHourMs = 3'600'000;
  if (ms == 0) return "none";
  if (ms <= kShortTtlMsMax) return fmt::format("{}ms", ms);
  const int64_t hours = (ms + kHourMs - 1) / kHourMs, less = (hours * kHourMs) - ms;
  return less == 0 ? fmt::format("{}h", hours) : fmt::format("{}h-{}ms", hours, less);
}

std::string condition_text(const Condition& condition) {
  constexpr std::array kTexts{"",
                              "is absent",
                              "exists",
                              "is '{0}'",
                              "has revision {1}",
                              "has version {1}",
                              "has a version above {1}",
                              "has lease {1}",
                              "has no ttl",
                              "has a ttl",
                              "has a lower ttl",
                              "has a higher ttl",
                              "is unchanged since watch {1}"};
  if (condition.kind == If::kAlways) return "";
  if (condition.kind == If::kHeld) return fmt::format(" if token {} holds", condition.number);
  return fmt::format(" if {} ", letter_of(condition.key)) +
         fmt::format(fmt::runtime(kTexts.at(size_t(condition.kind))), condition.value,
                     condition.number);
}

std::string steps_text(const std::vector<Step>& steps) {
  std::string text;
  for (const Step& step : steps) text += (text.empty() ? " " : "; ") + describe(step);
  return text;
}

}  // namespace

bool Call::writes() const {
  if (service) return std::visit([](const auto& step) { return step.writes(); }, *service);
  return std::ranges::any_of(steps, &Step::writes) || std::ranges::any_of(otherwise, &Step::writes);
}

std::string Round::prefix() const {
  return fmt::format("record{}-", number);
}
std::string Round::bucket(size_t key) const {
  return prefix() + std::to_string(key % kNames < kBucketKeys ? 0 : key % kNames);
}
std::string Round::name(size_t key) const {
  return bucket(key) + '/' + letter_of(key % kNames);
}

char letter_of(size_t key) {
  return static_cast<char>((is_ephemeral(key) ? 'A' : 'a') + (key % kNames));
}

std::string describe(const Seen& seen) {
  std::string text;
  if (seen.exists == false || seen.type == Type::kNone) text += " absent";
  if (seen.type == Type::kList) text += " list";
  if (seen.type == Type::kString && !seen.value) text += " string";
  if (seen.exists == true && !seen.type) text += " present";
  if (seen.value) text += " '" + *seen.value + "'";
  if (seen.expires) text += *seen.expires ? " ttl=some" : " ttl=none";
  if (seen.ttl_ms) text += " ttl=" + ttl_text(*seen.ttl_ms);
  if (seen.lease) text += fmt::format(" lease={}", *seen.lease);
  if (seen.other_lease) text += fmt::format(" lease!={}", *seen.other_lease);
  if (seen.revision) text += fmt::format(" r{}", *seen.revision);
  if (seen.version) text += fmt::format(" v{}", *seen.version);
  return text;
}

std::string verb_of(const Step& step) {
  constexpr std::array kVerbs{"get",  "put", "delete", "extend", "add",   "append",
                              "push", "pop", "rename", "copy",   "range", "watch"};
  return kVerbs.at(size_t(step.verb));
}

std::string describe(const Step& step) {
  std::string text = fmt::format("{} {}", verb_of(step), letter_of(step.key));
  if (step.has_target()) text += fmt::format(" to {}", letter_of(step.to));
  if (!step.value.empty()) text += " '" + step.value + "'";
  if (step.verb == Verb::kAdd || step.verb == Verb::kWatch) text += fmt::format(" {}", step.number);
  if (step.ttl_ms > 0 || step.verb == Verb::kExtend) text += " ttl=" + ttl_text(step.ttl_ms);
  if (step.keeps_ttl) text += " keep-ttl";
  if (step.lease != 0) text += fmt::format(" lease={}", step.lease);
  text += condition_text(step.condition);
  std::string reply = describe(step.before);
  if (step.is_done) reply += *step.is_done ? " done" : " not done";
  reply += describe(Seen{.value = step.result, .revision = step.revision, .version = step.version});
  return reply.empty() ? text : text + " ->" + reply;
}

std::string describe(const Call& call) {
  const bool is_done = call.outcome == Call::Outcome::kDone;
  std::string text = fmt::format("#{} [{}..{}ms] {}:", call.operation, call.began_ms,
                                 is_done ? std::to_string(call.ended_ms) : "?", call.protocol);
  if (call.service) text += (call.is_ephemeral ? " ephemeral " : " ") + describe(*call.service);
  for (const Condition& guard : call.guards) text += condition_text(guard);
  if (!call.guards.empty() && call.guards_held) text += *call.guards_held ? " (true)" : " (false)";
  if (call.guards_held != false) text += steps_text(call.steps);
  if (call.guards_held != true && !call.otherwise.empty())
    text += " else" + steps_text(call.otherwise);
  return text;
}

}  // namespace kahuna::sim::records
