// A client makes one call after the other on names of its own, and compares each reply with a
// model. It lives on the stack of its fiber, and its calls are not in the history.
//
//   HM1 an error that faults can cause abandons the comparison, and so does its timeout;
//   HM2 from then on calls return empty replies at once, and nothing is compared.
#pragma once

#include <fmt/core.h>

#include <type_traits>

#include "sim/frontends/http/operations.h"
#include "sim/history/json.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::http {

class Comparison {
 public:
  explicit Comparison(Arrival& its);

  // `method` is like "Keys/Get". A final refusal has its Connect code in the field "error".
  // "aborted" abandons the comparison, unless `may_abort`.
  Message v1(std::string_view method, const Fields& request, bool may_abort = false);
  // Closes the connection soon after it has sent the request.
  void send_v1_and_hang_up(std::string_view method, const Fields& request);
  // Some writes get a request id, and some of those are repeated after their answer.
  Message write_v1(std::string_view method, Fields request);
  // Numbers the operations of a session.
  Message compat(const Method& method, Fields request);
  void reuse_operation_id() { --operations_; }
  // Sends the request to `node`. Null: the comparison has stopped.
  std::shared_ptr<Exchange> start(Exchange request, uint16_t port = kHttpPort);
  // False: the exchange has ended, or stays silent.
  bool await_more(Exchange& exchange);
  // The status is 0 without a whole response.
  Exchange fetch(Exchange request, uint16_t port = kHttpPort);
  // Null unless the status is 200.
  Json get_json(const std::string& path);
  void move() { node = arrival.random.below(arrival.caller.issuer().endpoints().size()); }
  // Later requests present this certificate.
  void reconnect(std::shared_ptr<const tls::Context> tls);
  uint64_t connects() const { return connects_; }

  bool going();
  void abandon() { has_stopped_ = true; }
  void expect(bool holds, std::string_view expectation);
  template <class T>
  void expect_equal(const T& actual, const std::type_identity_t<T>& expected,
                    std::string_view what) {
    if (actual != expected)
      expect(false, fmt::format("{} is '{}', not '{}'", what, expected, actual));
  }
  // An empty `error` expects success. Returns whether the call has succeeded.
  bool expect_error(const Message& reply, const std::string& error);
  // Outlasts the comparison. Two of them are equal, or differ by more than it lasts.
  int64_t draw_ttl_ms() { return 60'000 * arrival.draw(1, 3); }
  void expect_left(int64_t left_ms, int64_t ttl_ms);

  bool chance(uint64_t one_in) { return arrival.random.chance(1, one_in); }
  WorkloadState& state() const { return arrival.caller.issuer().state(); }
  Duration elapsed() const;  // by the fastest clock

  Arrival& arrival;
  const std::string name;  // no other comparison's name begins with it
  size_t node = 0;
  Duration timeout = Duration::seconds(25);
  bool keeps_route = false;  // all calls of compat() reach one node

 private:
  Exchange v1_request(std::string_view method, const Fields& request) const;

  const Duration begun_;
  bool has_stopped_ = false;
  uint64_t connects_ = 0;
  int64_t operations_ = 0;
  std::string calls_;  // for the report
  std::shared_ptr<const tls::Context> tls_;
  std::map<std::pair<size_t, uint16_t>, std::unique_ptr<Connection>> connections_;
};

inline constexpr Duration kSessionTimeout = Duration::seconds(3);
// Returns the fields that name the session, the coordinator key first.
Fields begin_session(Comparison& test, Fields options);
Fields joined(Fields first, const Fields& second);
// Null if the object has no such member.
const Json& member(const Json& object, std::string_view name);

// compare_services.cc
void compare_abandoned_waits(Comparison& test);
void compare_holds(Comparison& test);
void compare_pages(Comparison& test);
// compare_keys.cc
void compare_keys(Comparison& test);
void compare_session(Comparison& test);
void compare_rival_sessions(Comparison& test);
// Each in the file of its name.
void compare_numbers(Comparison& test);
void compare_session_locks(Comparison& test);
void compare_transactions(Comparison& test);
// compare_rights.cc. Both need a run with TLS, and accounts need etcd's port.
void compare_rights(Comparison& test);
void compare_accounts(Comparison& test);

}  // namespace kahuna::sim::http
