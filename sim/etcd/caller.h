// A client of etcd on one client host. It sends each request once, and records all in the history and its transcript.
//
// Destroying it drops its connections and its callbacks. Its open calls then stay unknown.
#pragma once

#include "sim/etcd/connection.h"
#include "sim/etcd/transcript.h"
#include "sim/workloads/family.h"

namespace kahuna::sim::etcd {

class Caller {
 public:
  using Done = std::function<void(const Call&)>;

  Caller(Issuer& issuer, Duration timeout, RandomStream random);
  // From now on it talks to this node only. Otherwise it draws a node for each request.
  void stay_with(size_t node) { node_ = node; }
  void send_next_to(std::string host) { next_host_ = std::move(host); }
  // From now on call() does nothing. Watches go on.
  void stop() { is_stopped_ = true; }
  bool is_stopped() const { return is_stopped_; }

  // `done` may be empty.
  void call(Request request, uint64_t arrival, Done done = {});
  // Sends a request that the history does not record. `path` is below /v3/.
  void ask(std::string_view path, std::string body,
           std::function<void(std::string_view reply)> on_reply);
  // The watch lasts `span` at most, or until `on_notice` returns false. `on_end` follows in any case.
  void watch(Watch watch, Duration span, std::function<bool(const Notice&)> on_notice,
             std::function<void()> on_end);
  // Records the leaders of an election for `span`.
  void observe(const std::string& name, Duration span);
  void after(Duration wait, std::function<void()> task);

  Transcript& transcript() { return transcript_; }
  Moment moment();
  int64_t revision() const { return revision_; }  // the highest that it has seen

 private:
  void post(Connection::Post post);
  void end(Call& call, Connection::End how, std::string_view body);
  void note_failure(const Call& call, Connection::End how);

  Issuer& issuer_;
  Transcript& transcript_;
  const Duration timeout_;
  RandomStream random_;
  std::optional<size_t> node_;
  std::string next_host_;  // of the next request; empty: drawn
  std::vector<std::unique_ptr<Connection>> connections_;
  int64_t revision_ = 1;
  bool is_stopped_ = false;
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

// The entry of a request in the History. Its key is that of the keyspace, so splits aim there.
Operation operation_of(const Request& request, uint64_t arrival, History& history);

}  // namespace kahuna::sim::etcd
