// The service Scripts.
#include "kahuna/client/scripts.h"

#include <array>

#include "kahuna/gateway/v1/call.h"

namespace kahuna::gateway::v1 {
namespace {

Outcome run_script(Call& call) {
  using enum client::ScriptOutcome::Kind;
  constexpr int64_t kTimeoutMsMax = 300'000;
  ASSIGN_OR_RETURN(const auto timeout, call.in.millis("timeout_ms", 1, kTimeoutMsMax));
  client::Script script{.text = call.in.text("script"),
                        .timeout = timeout.value_or(NodeClient::kTimeout),
                        .accepts_lost_result = true};
  for (const Input& each : call.in.messages("parameters"))
    script.parameters.emplace_back(
        (each.bytes("name").starts_with('@') ? "" : "@") + each.text("name"), each.text("value"));
  ASSIGN_OR_RETURN(const client::ScriptOutcome outcome,
                   await<Result<client::ScriptOutcome>>(call.s, [&](auto done) {
                     client::run_script(call.backend.host, call.client, std::move(script),
                                        std::move(done));
                   }));
  if (outcome.kind == kInvalidInput || outcome.cause == Reason::kSyntax)
    return refuse(Code::kInvalidArgument, outcome.reason, outcome.cause);
  if (!outcome.ok()) {
    Failure failure(outcome.can_succeed ? Code::kAborted : Code::kFailedPrecondition,
                    outcome.reason + (outcome.warning.empty() ? "" : ". ") + outcome.warning,
                    outcome.cause);
    failure.thrown = outcome.thrown;
    return std::unexpected(std::move(failure));
  }
  if (outcome.forgotten) return report_lost_result();
  for (const client::ScriptOutcome::Item& item : outcome.items) {
    Output value = call.out.inner("values");
    if (item.key) value.text("key", *item.key);
    if (item.value) value.text("value", *item.value);
    call.out.add("values", value.number("revision", item.revision));
  }
  call.out.flag("succeeded", outcome.kind != kNotSet && outcome.kind != kDoesNotExist);
  if (!outcome.warning.empty()) call.out.text("warning", outcome.warning);
  return {};
}

}  // namespace

std::span<const Method> script_methods() {
  static constexpr std::array kMethods{Method{"Scripts/Run", run_script}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
