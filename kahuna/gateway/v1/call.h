// One call of a method, on its fiber. A method reads `in`, uses `client`, and fills `out`.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/client/watch.h"
#include "kahuna/gateway/v1/channel.h"
#include "kahuna/gateway/v1/node_client.h"
#include "runtime/fiber.h"

namespace kahuna::gateway::v1 {

// A response stops growing here. One more value then still fits the 4 MiB that clients of gRPC take.
inline constexpr size_t kResponseBytesFull = size_t{2} << 20;
// Of a call that returns empty-handed afterwards.
inline constexpr int64_t kPollWaitMsMax = 60'000;

struct Call {
  Suspend s;
  Backend& backend;
  Channel& channel;
  NodeClient& client;
  const Input& in;
  Output out;
  // Frees the bytes of a long request. `in` must not be read afterwards.
  Callback<void()> drop_request;

  // Calls a function of kahuna/client, which takes the client, these arguments and a callback.
  template <class T, class Function, class... Arguments>
  Result<T> ask(Function function, Arguments&&... arguments) {
    return await<Result<T>>(s, [&](auto done) {
      function(client, std::forward<Arguments>(arguments)..., std::move(done));
    });
  }

  // Runs start(item, done) for all items at once. The results are in their order.
  template <class T, class Items, class Start>
  std::vector<Result<T>> ask_each(const Items& items, Start start) {
    struct Results {
      std::vector<Result<T>> all;
      size_t left;
      Callback<void()> wake;
    };
    const auto results =
        std::make_shared<Results>(std::vector<Result<T>>(items.size()), items.size(), s.waker());
    for (size_t i = 0; i < items.size(); ++i)
      start(items[i], [results, i](Result<T> result) {
        results->all[i] = std::move(result);
        if (--results->left == 0) results->wake();
      });
    while (results->left > 0) s.park();
    return std::move(results->all);
  }

  // Whether the next item belongs into another response.
  bool is_full() const;
  Time now() const { return backend.host.clock->now(); }
  // Prepares for a wait, and returns its end. That leaves time to answer before the client's deadline.
  Time begin_wait(Duration wait);
  // Sends `out`, and empties it.
  void send();
};

// A result that arrives by a callback, for a wait that a cancellation can end.
template <class T>
class Awaited {
 public:
  explicit Awaited(Call& call) : call_(call) { slot_->wake = call.s.waker(); }

  // It may be copied. Only its first call counts.
  auto callback() {
    return [slot = slot_](Result<T> result) {
      if (slot->result) return;
      slot->result.emplace(std::move(result));
      slot->wake();
    };
  }
  // False: the call was cancelled first.
  bool arrives() {
    call_.channel.on_cancel = call_.s.waker();
    while (!slot_->result && !call_.channel.is_cancelled()) call_.s.park();
    return slot_->result.has_value();
  }
  // Waits, also after a cancellation.
  Result<T> take() {
    while (!slot_->result) call_.s.park();
    return std::move(*slot_->result);
  }

 private:
  struct Slot {
    std::optional<Result<T>> result;
    Callback<void()> wake;
  };
  Call& call_;
  const std::shared_ptr<Slot> slot_ = std::make_shared<Slot>();
};

std::unexpected<Error> cancelled();

// Fills a message of the type Entry.
Output& describe(Output& entry, std::string_view key, const client::Value& value, Duration ttl = {},
                 uint64_t lease = 0);
// Adds to the field `events`.
void add_event(Output& out, client::Event::What what, std::string_view key,
               const client::Value& value, bool is_value_omitted);
// The field `lease`.
Result<uint64_t> lease_in(const Input& in);
Outcome lease_ended(uint64_t lease);

struct Method {
  std::string_view name;  // such as "Keys/Get"
  Outcome (*run)(Call& call);
  bool may_wait = false;  // for as long as its client likes
  bool needs_cluster = true;
  bool takes_long_requests = false;  // as long as the largest transaction
  bool is_urgent = false;            // as in node::Caller
};
std::span<const Method> key_methods();
std::span<const Method> watch_methods();
std::span<const Method> lease_methods();
std::span<const Method> lock_methods();
std::span<const Method> sequence_methods();
std::span<const Method> transaction_methods();
std::span<const Method> script_methods();
std::span<const Method> cluster_methods();

}  // namespace kahuna::gateway::v1
