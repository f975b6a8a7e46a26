// The operations of the workloads `rest` and `grpc`. Each runs in a fiber of its Caller and records
// itself in the history.
#pragma once

#include "sim/frontends/http/caller.h"

namespace kahuna::sim::http {

// One arrival of a client host.
struct Arrival {
  Suspend s;
  Caller& caller;
  uint64_t number;
  RandomStream random;
  Route route;

  Result<Message> call(const Method& method, const Fields& request) {
    return caller.call(s, route, method, request);
  }
  // One reply for each item of a request with many. `single` is the method for one item.
  std::vector<Result<Message>> call_many(const Method& many, const Method& single,
                                         const std::vector<Fields>& items);
  ValueId fresh_value() const { return caller.issuer().fresh_value(number); }
  int64_t draw(uint64_t low, uint64_t high) {
    return static_cast<int64_t>(random.between(low, high));
  }

  // For operations of the families in sim/workloads, whose checkers then cover them.
  OperationNumber begin(const Family* family, Function function, const std::string& key,
                        Operation operation = {});
  void end(OperationNumber operation, const Result<Reply>& reply);
};

inline Message durability(bool is_ephemeral) {
  return {"Durability", is_ephemeral ? 0 : kPersistent};
}
inline Fields read_request(const std::string& key) {
  return {{"Key", key}, {"Revision", -1}, {"Durability", kPersistent}};
}
inline Fields write_request(const std::string& key, std::string value) {
  return {{"Key", key}, {"Value", std::move(value)}, {"Durability", kPersistent}};
}
// The write succeeds only if the key is as the reply `found` shows it.
Fields swap_request(const std::string& key, std::string value, const Message& found);
Fields script_request(std::string_view text,
                      const std::vector<std::pair<std::string, std::string>>& parameters);

// transactions.cc. Operation::argument is kIsSession for a session.
inline constexpr int64_t kIsSession = 1;
void run_session(Arrival& arrival);
void run_script(Arrival& arrival);
void run_plain_append(Arrival& arrival);
void run_listing(Arrival& arrival);

// v1.cc
void run_v1_transaction(Arrival& arrival);
void run_v1_append(Arrival& arrival);
void run_v1_listing(Arrival& arrival);

// watches.cc
struct WatchPlan {
  bool has_ids = false;        // server-sent events of /v1/keys, and no frames
  std::optional<size_t> node;  // it stays there; otherwise it moves often
};
void run_watched_write(Arrival& arrival);
// Follows one watch over a few connections. `number` names it in the history.
void run_watch(Arrival& arrival, const WatchPlan& plan, int64_t number);

}  // namespace kahuna::sim::http
