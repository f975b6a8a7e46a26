// One call of an etcd client, as its method sees it: the request, the keyspace, the user's rights
// and the response. It may outlive its connection. Then is_open() is false, and output is dropped.
#pragma once

#include "kahuna/gateway/etcd/context.h"

namespace kahuna::gateway::etcd {

using access::Right;

// A stream adds no message while its client has not taken so much. Long responses are cut to about
// this size.
inline constexpr size_t kChunkBytes = 1 << 20;

class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(ServerContext& its_context, const Method& its_method,
       std::shared_ptr<grpc::Responder> responder);

  // Runs `then(call, reply)` if the keyspace serves the request, and fails the call otherwise.
  // When the keyspace "default" is missing, it is created and the method runs again.
  template <std::invocable<Call&, Reply&> Then>
  void submit(Request operation, Then then, size_t pairs_bytes_max = 0, Duration extra_time = {}) {
    if (space->may_be_full() && adds_data(operation)) return refuse_if_full();
    send_to_keyspace(
        std::move(operation),
        [self = shared_from_this(), then = std::move(then)](Result<Reply> reply) mutable {
          if (self->accepts(reply)) then(*self, *reply);
        },
        pairs_bytes_max, extra_time);
  }
  // Likewise, and answers with the header alone.
  void submit(Request operation);
  // Whether a full keyspace refuses the request.
  static bool adds_data(const Request& operation);

  // Checks against the current users. Null for `keys` means any key of the keyspace.
  Outcome<> authorize(Right right, const keyspace::Keys* keys) const;
  // For the keyspace's accounts, and its leader.
  Outcome<> authorize_management() const;
  // Null unless the keyspace has enabled them.
  const Accounts* accounts() const;
  // False: every client has all rights.
  bool is_guarded() const { return caller || !account.empty() || accounts(); }
  // False: the call has failed for that reason.
  bool passes(const Outcome<>& permission);
  bool may(Right right, const keyspace::Keys& keys) { return passes(authorize(right, &keys)); }
  bool may(const Step& step);
  // For a call that lasts: checks its method's right on these keys, now and each second.
  bool may_keep(keyspace::Keys keys);

  void send(std::string_view message) {
    counted->sent_bytes += message.size();
    responder_->send(message);
  }
  // A part of one long message, in whole fields. The first part has the frame's head and all single
  // fields; each later one has items of the message's only list.
  void send_part(std::string_view part) {
    counted->sent_bytes += part.size();
    responder_->open();
    responder_->response().send(part);
  }
  void finish();
  // See http::Response.
  void set_open_ended() { responder_->response().set_open_ended(); }
  // Sends the header and `fields`, and finishes.
  void reply(int64_t revision, std::string_view fields = {});
  // For a call that has no reply from the leader. Patroni leaves a node that names an outdated
  // term.
  void reply_without_term(std::string_view fields);
  void fail(const Failure& failure);
  // The exchange is over, with a response or without.
  void end();
  const std::shared_ptr<MemoryCharge>& charge() const { return responder_->charge; }
  bool is_open() const { return responder_->is_open(); }
  bool is_full(size_t bytes = kChunkBytes) const { return responder_->unsent_bytes() >= bytes; }

  ServerContext& context;
  const Method& method;
  node::Meter::Operation* counted = nullptr;
  std::string request;     // of a method that takes one message
  Space* space = nullptr;  // set before the method runs
  uint16_t port = 0;       // PortBinding::port
  bool needs_leader = false, is_encrypted = false;
  std::unique_ptr<keyspace::Keys> kept_keys;  // of may_keep()
  Callback<void()> on_end;                    // runs a turn after end(), and must not own the call

  // These are set only with users or accounts. A call has a caller or an account, and not both.
  Address from;
  Certified certified;
  std::string token;
  std::shared_ptr<node::Caller> caller;
  std::string account, account_hash;  // the hash is that which its token has matched

 private:
  void send_to_keyspace(Request operation, node::Keyspaces::Done done, size_t pairs_bytes_max,
                        Duration extra_time) const;
  bool accepts(const Result<Reply>& reply);
  void refuse_if_full();
  Outcome<> authorize_account(Right right, const keyspace::Keys* keys) const;
  void count(node::Ending ending);

  const std::shared_ptr<grpc::Responder> responder_;
  node::Meter::Begun begun_;
};
using CallPtr = std::shared_ptr<Call>;

}  // namespace kahuna::gateway::etcd
