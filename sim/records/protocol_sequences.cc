// Calls about a round's sequence, through each protocol that has sequences.
#include <fmt/core.h>

#include "kahuna/client/scripts.h"
#include "kahuna/client/sequences.h"
#include "runtime/levels.h"
#include "sim/frontends/http/v1_client.h"
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

using http::Fields;
using http::Message;
using SequenceAnswer = SequenceStep::Answer;
using SequenceVerb = SequenceStep::Verb;

std::string idempotency_key_of(const SequenceStep& step) {
  return step.idempotency_key == 0 ? "" : fmt::format("key{}", step.idempotency_key);
}

// Each returns whether the sequence was there, or whether it was created.
Result<bool> native_show(Actor& actor, const std::string& name, SequenceStep& step) {
  if (actor.random.chance(3, 4)) {
    ASSIGN_OR_RETURN(const auto info, actor.request<std::optional<client::SequenceInfo>>(
                                          client::show_sequence, name));
    if (info)
      step.terms = {info->next,  info->increment, info->min,      info->max,
                    info->cycle, info->gapless,   info->exhausted};
    return info.has_value();
  }
  client::SequenceNames page;
  do {
    ASSIGN_OR_RETURN(page,
                     actor.request<client::SequenceNames>(client::list_sequences, name, page.next));
  } while (page.names.empty() && !page.next.empty());
  return page.names == std::vector{name};
}

Result<bool> native_sequence_request(Actor& actor, SequenceStep& step) {
  const std::string name = actor.round.service_name();
  const Terms& terms = step.terms;
  switch (step.verb) {
    case SequenceVerb::kCreate:
      return actor.request<bool>(
          client::create_sequence, name,
          client::SequenceOptions{terms.next.value_or(1), terms.increment.value_or(1), terms.min,
                                  terms.max, terms.cycle == true, terms.gapless == true});
    case SequenceVerb::kAlter:
      return actor.request<bool>(client::alter_sequence, name,
                                 client::SequenceChange{terms.increment, terms.min, terms.max,
                                                        terms.next, terms.cycle, terms.gapless});
    case SequenceVerb::kDelete: return actor.request<bool>(client::delete_sequence, name);
    case SequenceVerb::kShow: return native_show(actor, name, step);
    case SequenceVerb::kNext: break;
  }
  ASSIGN_OR_RETURN(const auto numbers,
                   actor.request<std::optional<client::Numbers>>(
                       client::next_numbers, name, uint64_t(step.count), idempotency_key_of(step)));
  if (!numbers) return false;
  step.first = numbers->first;
  step.last = numbers->last;
  return true;
}

Result<> native_sequence(Actor& actor, Call& call) {
  auto& step = std::get<SequenceStep>(*call.service);
  const Result<bool> found = native_sequence_request(actor, step);
  if (!found && (found.error().code != ErrorCode::kInvalid || !step.writes()))
    return fail(found.error());
  step.answer = !found   ? SequenceAnswer::kUnfit
                : *found ? SequenceAnswer::kDone
                         : SequenceAnswer::kAbsent;
  return {};
}

Fields v1_terms(const SequenceStep& step) {
  const Terms& terms = step.terms;
  Fields fields;
  const auto add = [&](std::string_view name, const auto& value) {
    if (value) fields.emplace_back(name, int64_t{*value});
  };
  add(step.verb == SequenceVerb::kCreate ? "start" : "next", terms.next);
  add("increment", terms.increment);
  add("min", terms.min);
  add("max", terms.max);
  add("cycle", terms.cycle);
  add("gapless", terms.gapless);
  if (step.verb == SequenceVerb::kNext)
    fields = {{"count", step.count}, {"idempotency_key", idempotency_key_of(step)}};
  return fields;
}

Result<> v1_list(Actor& actor, http::Arrival& arrival, SequenceStep& step) {
  static constexpr http::Method kList = http::v1_method("/kahuna.v1.Sequences/List");
  const std::string name = actor.round.service_name();
  Message page;
  do {
    ASSIGN_OR_RETURN(
        page,
        call_v1(arrival, kList, {{"prefix", name}, {"page_token", page["next_page_token"].text}}));
  } while (page["names"].text.empty() && !page["next_page_token"].text.empty());
  step.answer = page["names"].text == name ? SequenceAnswer::kDone : SequenceAnswer::kAbsent;
  return {};
}

Result<> v1_sequence(Actor& actor, Call& call) {
  static constexpr std::array kByVerb{
      http::v1_method("/kahuna.v1.Sequences/Create"), http::v1_method("/kahuna.v1.Sequences/Next"),
      http::v1_method("/kahuna.v1.Sequences/Alter"), http::v1_method("/kahuna.v1.Sequences/Delete"),
      http::v1_method("/kahuna.v1.Sequences/Get")};
  auto& step = std::get<SequenceStep>(*call.service);
  http::Arrival arrival = actor.over_http(call);
  if (!step.writes() && actor.random.chance(1, 4)) return v1_list(actor, arrival, step);
  const http::Method& method = kByVerb.at(size_t(step.verb));
  Fields request = v1_terms(step);
  request.emplace_back("name", actor.round.service_name());
  // Only a gapless sequence repeats its numbers for a request id (docs/reference/api.md).
  const bool is_repeatable = step.writes() && (step.verb != SequenceVerb::kNext || step.is_gapless);
  const auto sent =
      is_repeatable ? write_v1(arrival, method, request) : call_v1(arrival, method, request);
  if (!sent) {
    const std::string& status = sent.error().text;
    if (status == "not_found" || status == "already_exists") step.answer = SequenceAnswer::kAbsent;
    if (status == "failed_precondition" || status == "invalid_argument")
      step.answer = SequenceAnswer::kUnfit;
    return step.answer ? Result<>() : fail(sent.error());
  }
  const auto number = [&](std::string_view field) { return (*sent)[field].number; };
  const bool is_missing = step.verb == SequenceVerb::kDelete && number("deleted") == 0;
  step.answer = is_missing ? SequenceAnswer::kAbsent : SequenceAnswer::kDone;
  if (step.verb == SequenceVerb::kNext)
    std::tie(step.first, step.last) = std::pair(number("first"), number("last"));
  if (!step.writes())
    step.terms = {number("next"),          number("increment"),  number("min"),
                  number("max"),           number("cycle") != 0, number("gapless") != 0,
                  number("exhausted") != 0};
  return {};
}

// These routes count from the last number, and know only gapless sequences that rise to a bound.
bool is_compat_sequence_step(const ServiceStep& service) {
  const auto& step = std::get<SequenceStep>(service);
  const Terms& terms = step.terms;
  if (!is_any(step.verb, SequenceVerb::kCreate, SequenceVerb::kAlter)) return true;
  if (!terms.next || terms.increment <= 0 || terms.max < terms.next || terms.cycle == true)
    return false;
  return step.verb == SequenceVerb::kCreate
             ? terms.gapless == true && terms.min == *terms.next - *terms.increment
             : !terms.min && !terms.cycle && !terms.gapless;
}

Result<> compat_sequence(Actor& actor, Call& call) {
  constexpr std::array kByVerb{&http::kCreateSequence, &http::kReserveValues,
                               &http::kUpdateSequence, &http::kDeleteSequence,
                               &http::kShowSequence};
  auto& step = std::get<SequenceStep>(*call.service);
  const Terms& terms = step.terms;
  const bool is_next = step.verb == SequenceVerb::kNext;
  Fields request{{"Name", actor.round.service_name()}, http::durability(false)};
  if (terms.next && terms.increment && terms.max)
    request.insert(request.end(),
                   {{step.verb == SequenceVerb::kCreate ? "InitialValue" : "CurrentValue",
                     *terms.next - *terms.increment},
                    {"Increment", *terms.increment},
                    {"MaxValue", *terms.max}});
  if (step.idempotency_key != 0) request.emplace_back("IdempotencyKey", idempotency_key_of(step));
  if (step.count > 1) request.emplace_back("Count", step.count);
  const http::Method& method =
      is_next && step.count == 1 ? http::kNextValue : *kByVerb.at(size_t(step.verb));
  ASSIGN_OR_RETURN(const Message reply, actor.over_http(call).call(method, request));
  step.answer = reply.type() == http::kSequenceDone     ? SequenceAnswer::kDone
                : reply.type() <= http::kSequenceExists ? SequenceAnswer::kAbsent
                                                        : SequenceAnswer::kUnfit;
  if (step.answer != SequenceAnswer::kDone) return {};
  if (is_next)
    std::tie(step.first, step.last) =
        std::pair(reply["Allocation"]["Start"].number, reply["Allocation"]["End"].number);
  if (!step.writes()) step.terms.increment = reply["Sequence"]["Increment"].number;
  return {};
}

// A script that runs again takes another number, unless the sequence is gapless.
bool is_script_sequence_step(const ServiceStep& service) {
  const auto& step = std::get<SequenceStep>(service);
  return step.verb == SequenceVerb::kNext && (step.may_skip || step.is_gapless) &&
         step.count == 1 && step.idempotency_key == 0;
}

Result<> script_sequence(Actor& actor, Call& call) {
  auto& step = std::get<SequenceStep>(*call.service);
  // Below that level a gapless sequence is no exception.
  if (!step.may_skip && actor.workload().may_lack(kTakenNumbersLevel))
    return native_sequence(actor, call);
  const std::string text =
      fmt::format("let number = next '{}'\nreturn number", actor.round.service_name());
  ASSIGN_OR_RETURN(
      const auto outcome, await<Result<client::ScriptOutcome>>(actor.s, [&](auto done) {
        client::run_script(actor.issuer.host(), actor.durable, {.text = text}, std::move(done));
      }));
  if (!outcome.ok() && outcome.can_succeed) return fail(ErrorCode::kUnavailable, outcome.reason);
  step.answer = outcome.ok()                                         ? SequenceAnswer::kDone
                : outcome.reason.starts_with("There is no sequence") ? SequenceAnswer::kAbsent
                                                                     : SequenceAnswer::kUnfit;
  if (outcome.ok())
    step.first = step.last = std::atoll(outcome.items.at(0).value.value_or("").c_str());
  return {};
}

}  // namespace

std::span<const Protocol> sequence_protocols() {
  constexpr Shape kShape = Shape::kSequence;
  static constexpr std::array kAll{Protocol{"native sequence", 8, kShape, native_sequence},
                                   Protocol{"v1 sequence", 4, kShape, v1_sequence},
                                   Protocol{.name = "compat sequence",
                                            .weight = 4,
                                            .shape = kShape,
                                            .send = compat_sequence,
                                            .serves = is_compat_sequence_step},
                                   Protocol{.name = "script sequence",
                                            .weight = 3,
                                            .shape = kShape,
                                            .send = script_sequence,
                                            .serves = is_script_sequence_step}};
  return kAll;
}

}  // namespace kahuna::sim::records
