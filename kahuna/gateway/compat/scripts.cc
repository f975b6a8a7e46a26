#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/txn/lost_result.h"
#include "schemas/body.h"
#include "schemas/scripts_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::compat {
namespace {

// After a conflict the script is run again for so long, and this often: clients expect a quick
// reply.
constexpr Duration kAgainFor = Duration::millis(150), kPause = Duration::millis(10);

ScriptReply reply_of(const Cluster& cluster, const scripts::Ran& ran) {
  ScriptReply reply{.type = Type(ran.kind()), .reason = std::string(view_of(ran.reason()))};
  if (ran.forgotten() && reply.reason.empty())
    return {.type = Type::kErrored, .reason = txn::lost_result().text};
  for (const scripts::Value* value : all(ran.values())) {
    Entry entry{.key = std::string(view_of(value->key())),
                .type = reply.type,
                .revision = value->revision(),
                .expires = {.ms = static_cast<int64_t>(value->expires_ms())},
                .modified = {.ms = static_cast<int64_t>(value->modified_ms())}};
    if (value->has_value()) entry.value = view_of(value->value());
    // A key that the script has written itself changes now.
    if (value->key() && entry.value && !entry.modified) entry.modified = cluster.in_ms(0);
    reply.items.push_back(std::move(entry));
    reply.computed.push_back(!value->key());
  }
  return reply;
}

}  // namespace

ScriptReply run_script(Cluster& cluster, Suspend s, const Script& script) {
  if (!script.text) return {.type = Type::kInvalidInput, .reason = "the script is missing"};
  uint32_t extra_ms = 0;
  const auto write_body = [&](auto& builder) {
    std::vector<flatbuffers::Offset<scripts::Parameter>> parameters;
    for (const auto& [name, value] : script.parameters) {
      const auto its_name = bytes_in(builder, name), its_value = bytes_in(builder, value);
      parameters.push_back(scripts::CreateParameter(builder, its_name, its_value));
    }
    // An empty script is valid too.
    const auto text = builder.CreateVector(reinterpret_cast<const uint8_t*>(script.text->data()),
                                           script.text->size());
    return scripts::CreateRun(builder, text, 0, builder.CreateVector(parameters),
                              /*only_compiles=*/false, /*no_wait=*/true, /*may_extend=*/true,
                              extra_ms, /*reports_loss=*/true);
  };
  Clock& clock = *cluster.host.clock;
  const Time last = clock.now() + kAgainFor;
  for (Timestamp age;;) {
    node::Request request;
    request.command.kind = node::kScriptRequest;
    request.command.body = make_body(write_body);
    request.age = age;
    request.caller = script.caller;
    const node::Response response = cluster.call(s, std::move(request), Duration::millis(extra_ms));
    if (const ErrorCode code = response.error.code;
        code == ErrorCode::kDenied || code == ErrorCode::kUnauthenticated)
      return {
          .type = Type::kInvalidInput, .reason = response.error.text, .refusal = response.error};
    if (!response.ok()) {
      const Type type = type_of(response.error, /*writes=*/true);
      // A client would run it again after kRetry.
      return {.type = type == Type::kRetry ? Type::kAborted : type, .reason = response.error.text};
    }
    const auto ran = Body<scripts::Ran>::read(response.body);
    if (!ran) return {.type = Type::kErrored, .reason = "a node's answer is malformed"};
    if ((*ran)->needs_ms() > extra_ms) {
      extra_ms = (*ran)->needs_ms();
      continue;
    }
    if (!(*ran)->conflict() || clock.now() + kPause > last) return reply_of(cluster, **ran);
    age = Timestamp((*ran)->age());
    s.sleep_until(clock.now() + kPause);
  }
}

}  // namespace kahuna::gateway::compat
