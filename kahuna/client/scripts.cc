#include "kahuna/client/scripts.h"

#include <memory>

#include "kahuna/client/conflict_retries.h"
#include "kahuna/script/text.h"
#include "kahuna/txn/lost_result.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/scripts_generated.h"
#include "schemas/tables.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kScript = uint8_t(wire::RequestKind::Script);

std::string body_of(const Script& script, bool with_text, bool only_compiles,
                    uint32_t extra_ms = 0) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<scripts::Parameter>> parameters;
    for (const auto& [name, value] : script.parameters) {
      const auto its_name = bytes_in(builder, name), its_value = bytes_in(builder, value);
      parameters.push_back(scripts::CreateParameter(builder, its_name, its_value));
    }
    const auto text = with_text ? bytes_in(builder, script.text) : 0;
    const auto hash = bytes_in(builder, script.hash);
    return scripts::CreateRun(builder, text, hash, builder.CreateVector(parameters), only_compiles,
                              /*no_wait=*/false, /*may_extend=*/true, extra_ms,
                              /*reports_loss=*/true);
  });
}

Reason cause_of(const scripts::Ran& ran) {
  if (ran.conflict()) return Reason::kConflict;
  if (ScriptOutcome::Kind(ran.kind()) != ScriptOutcome::Kind::kErrored) return Reason::kNone;
  return Reason{ran.cause()} == Reason::kSyntax ? Reason::kSyntax : Reason::kScriptFailed;
}

ScriptOutcome outcome_of(const scripts::Ran& ran, const Reply& reply) {
  ScriptOutcome outcome{.kind = ScriptOutcome::Kind(ran.kind()),
                        .reason = std::string(view_of(ran.reason())),
                        .can_succeed = ran.conflict() || ran.timed_out(),
                        .replayed = reply.replayed,
                        .forgotten = ran.forgotten(),
                        .warning = reply.value,
                        .cause = cause_of(ran)};
  if (ran.has_thrown()) outcome.thrown = view_of(ran.thrown());
  for (const scripts::Value* value : all(ran.values())) {
    ScriptOutcome::Item item{.revision = value->revision(),
                             .expires_ms = static_cast<int64_t>(value->expires_ms()),
                             .modified_ms = static_cast<int64_t>(value->modified_ms())};
    if (value->key()) item.key = view_of(value->key());
    if (value->has_value()) item.value = view_of(value->value());
    outcome.items.push_back(std::move(item));
  }
  return outcome;
}

struct Running : std::enable_shared_from_this<Running> {
  Host& host;
  Client& client;
  Script script;
  Callback<void(Result<ScriptOutcome>)> done;
  ConflictRetries retries;
  std::string key;  // selects the node to call
  Timestamp age;
  uint32_t extra_ms = 0;
  bool with_text;

  Running(Host& h, Client& c, Script s, Callback<void(Result<ScriptOutcome>)> d)
      : host(h),
        client(c),
        script(std::move(s)),
        done(std::move(d)),
        retries(h, c, script.timeout),
        with_text(script.hash.empty()) {
    std::vector<kahuna::script::Parameter> parameters;
    for (const auto& [name, value] : script.parameters) parameters.push_back({name, value});
    key = kahuna::script::first_key(script.text, parameters);
  }

  void begin() {
    const Duration left = std::max(retries.left(), Duration::millis(1));
    Request request{.kind = kScript,
                    .writes = true,
                    .key = key,
                    .body = body_of(script, with_text, /*only_compiles=*/false, extra_ms),
                    .timeout = Duration::millis(1),
                    .waits = left,  // it may compute or sleep: all of its time counts as waiting
                    .age = age};
    client.ask(std::move(request), [self = shared_from_this()](Result<Reply> reply) {
      self->on_reply(std::move(reply));
    });
  }
  void on_reply(Result<Reply> reply) {
    if (!reply) {
      // That node has not seen the text yet, or does not have it any more.
      if (reply.error().code == ErrorCode::kNotFound && !with_text && !script.text.empty()) {
        with_text = true;
        return begin();
      }
      return done(fail(std::move(reply.error())));
    }
    const auto ran = Body<scripts::Ran>::read(reply->body);
    if (!ran) return done(fail(ErrorCode::kVersion, "the server's answer is malformed"));
    if ((*ran)->needs_ms() > extra_ms) {
      extra_ms = (*ran)->needs_ms();
      retries.extend(Duration::millis(extra_ms));
      return begin();
    }
    if ((*ran)->forgotten() && !script.accepts_lost_result && outcome_of(**ran, *reply).ok())
      return done(fail(txn::lost_result()));
    if (!(*ran)->conflict() || !script.again) return done(outcome_of(**ran, *reply));
    const auto next = retries.next();
    if (!next) return done(outcome_of(**ran, *reply));
    age = Timestamp((*ran)->age());
    host.clock->call_at(*next, [self = shared_from_this(), alive = client.alive()] {
      if (!alive.expired()) self->begin();
    });
  }
};

}  // namespace

void run_script(Host& host, Client& client, Script script,
                Callback<void(Result<ScriptOutcome>)> done) {
  std::make_shared<Running>(host, client, std::move(script), std::move(done))->begin();
}

void prepare_script(Client& client, std::string_view text, std::optional<Duration> timeout,
                    Callback<void(Result<std::string>)> done,
                    Callback<void(const std::string&)> on_warning) {
  const Script script{.text = std::string(text)};
  Request request{.kind = kScript,
                  .key = kahuna::script::first_key(text, {}),
                  .body = body_of(script, /*with_text=*/true, /*only_compiles=*/true),
                  .timeout = timeout};
  client.ask(std::move(request), [done = std::move(done),
                                  on_warning = std::move(on_warning)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    const auto ran = Body<scripts::Ran>::read(reply->body);
    if (!ran) return done(fail(ErrorCode::kVersion, "the server's answer is malformed"));
    if (!(*ran)->hash())
      return done(fail(ErrorCode::kInvalid, cause_of(**ran), text_of((*ran)->reason())));
    if (on_warning && !reply->value.empty()) on_warning(reply->value);
    done(std::string(view_of((*ran)->hash())));
  });
}

}  // namespace kahuna::client
