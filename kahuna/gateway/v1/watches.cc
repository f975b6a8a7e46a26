// Keys/Watch and Keys/Poll. A stream is a series of polls, so a slow client holds one batch at most.
#include <array>

#include "kahuna/client/keys.h"
#include "kahuna/gateway/v1/call.h"

namespace kahuna::gateway::v1 {
namespace {

struct EventBatch {
  std::vector<client::Event> events;
  std::string token;
};

// In the form of client::WatchOptions::from.
Result<std::string> watch_start(Call& call) {
  const Input& in = call.in;
  ASSIGN_OR_RETURN(const auto version, in.bounded("after_version", 2));
  std::string token = in.text("token");
  if (!token.empty() && !token.starts_with('w'))
    return fail(ErrorCode::kInvalid, "the token is not from a watch");
  // A client that resumes may repeat its first request with the token added.
  if (!token.empty() || !version) return token;
  if (Timestamp(*version) > call.backend.service.view().marks().version) {
    ASSIGN_OR_RETURN(const Timestamp now, call.ask<Timestamp>(client::timestamp, std::nullopt));
    if (Timestamp(*version - 1) > now)
      return fail(ErrorCode::kInvalid,
                  "after_version lies in the future; give the version of a list or a write");
  }
  return std::to_string(*version);
}

Result<EventBatch> next_batch(Call& call, std::string from, Duration wait) {
  Awaited<EventBatch> batch(call);
  std::optional<client::Watch> watch;
  const auto end = [&watch, deliver = batch.callback()](Result<EventBatch> result) {
    deliver(std::move(result));
    watch.reset();
  };
  const auto on_error = [end](Error error) { end(fail(std::move(error))); };
  // A Watch gets its first answer at once, and waits only for the second.
  auto on_events = [end, waits = wait > Duration()](const std::vector<client::Event>& events,
                                                    const std::string& token) mutable {
    if (!events.empty() || !std::exchange(waits, false)) end(EventBatch{events, token});
  };
  watch.emplace(call.client, call.in.text("key"),
                client::WatchOptions{.prefix = call.in.flag("prefix"),
                                     .from = std::move(from),
                                     .tokens = false,
                                     .idle = wait,
                                     .on_outage = on_error},
                std::move(on_events), on_error);
  return batch.arrives() ? batch.take() : cancelled();
}

Outcome watch_failed(Error error) {
  if (error.code == ErrorCode::kTooOld) return refuse(Code::kOutOfRange, std::move(error.text));
  return fail(std::move(error));
}

void add_change(Call& call, client::Event& event) {
  add_event(call.out, event.what, event.key,
            {.value = std::move(event.value), .revision = event.revision, .version = event.version},
            event.is_value_omitted);
}

Outcome poll_keys(Call& call) {
  ASSIGN_OR_RETURN(std::string from, watch_start(call));
  ASSIGN_OR_RETURN(const auto wait, call.in.millis("wait_ms", 0, kPollWaitMsMax));
  const Time until = call.begin_wait(wait.value_or(Duration()));
  for (;;) {
    Result<EventBatch> batch = next_batch(call, std::move(from), until - call.now());
    if (!batch) return watch_failed(std::move(batch.error()));
    from = std::move(batch->token);
    if (batch->events.empty() && until - call.now() >= Duration::millis(1)) continue;
    for (client::Event& event : batch->events) add_change(call, event);
    call.out.text("token", from);
    return {};
  }
}

Outcome watch_keys(Call& call) {
  constexpr Duration kIdle = Duration::seconds(15), kUnsentInterval = Duration::millis(20);
  ASSIGN_OR_RETURN(std::string from, watch_start(call));
  call.begin_wait(kIdle);
  call.client.settings.deadline = Time::max();  // the transport ends the stream
  for (Duration wait;; wait = kIdle) {
    Result<EventBatch> batch = next_batch(call, std::move(from), wait);
    if (!batch) return watch_failed(std::move(batch.error()));
    for (client::Event& event : batch->events) {
      if (call.is_full()) call.send();
      add_change(call, event);
    }
    from = std::move(batch->token);
    call.out.text("token", from);
    call.send();
    batch = {};
    while (!call.channel.is_cancelled() &&
           call.channel.response().unsent_bytes() > kResponseBytesFull)
      call.s.sleep_until(call.now() + kUnsentInterval);
  }
}

}  // namespace

void add_event(Output& out, client::Event::What what, std::string_view key,
               const client::Value& value, bool is_value_omitted) {
  Output event = out.inner("events"), entry = event.inner("entry");
  event.number("type", int64_t(what) + 1).add("entry", describe(entry, key, value));
  if (is_value_omitted) event.flag("value_omitted", true);
  out.add("events", event);
}

std::span<const Method> watch_methods() {
  static constexpr std::array kMethods{Method{"Keys/Watch", watch_keys, /*may_wait=*/true},
                                       Method{"Keys/Poll", poll_keys, /*may_wait=*/true}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
