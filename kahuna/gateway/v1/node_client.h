// The C++ client's interface over the router of this node, for one call. Lives on the call's fiber.
//
//   NCL1 with a request id, the call's n-th write has the n-th operation id that the request yields.
//       So a retry at any node repeats the ids, gets the recorded replies, and takes the same course;
//   NCL2 each attempt of each request is authorized as one of the native protocol;
//   NCL3 nothing more is sent once the call's client has gone, or the node stops.
#pragma once

#include <memory>
#include <optional>

#include "kahuna/client/client.h"
#include "kahuna/gateway/v1/message.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router.h"
#include "runtime/fiber.h"

namespace kahuna::gateway::v1 {

// The state that the calls of one loop share.
struct Backend {
  // Both outlive it.
  Backend(Host& its_host, node::FrontendApi& its_service);

  // kUnavailable while the node starts or stops.
  Result<> check_serving() const;

  Host& host;
  node::FrontendApi& service;
  node::Router router;
  node::OperationIds ids;
  RandomStream random;
};

// The first operation id of a request with the field request_id; nothing if that is empty. It depends
// on the whole request, so another request with the same id is another operation.
Result<std::optional<OperationId>> operation_of(std::string_view method, const Input& request,
                                                Pacer* pacer = nullptr);

class NodeClient final : public client::Client {
 public:
  // Requests wait out leader changes for so long.
  static constexpr Duration kTimeout = Duration::seconds(10);

  struct Settings {
    std::shared_ptr<node::Caller> caller;  // null: the node has no users
    std::shared_ptr<MemoryCharge>
        charge;  // null: requests are sent also for a client that has gone
    Time deadline = Time::max();
    std::optional<OperationId> operation;
    bool ephemeral = false;
    // The place of its writes in a queue: from the header kahuna-age, or of a write that timed out.
    Timestamp age = {};
    // The client id of its writes. A leader knows the holder of a lock by it. 0: any.
    uint64_t lock_owner = 0;
    bool takes_stored_form = false;  // of Redis' collections and large strings
  };
  NodeClient(Backend& backend, Settings its_settings);

  void ask(client::Request request, Callback<void(Result<client::Reply>)> done) override;
  // With a request id, each retry draws the same numbers.
  uint64_t draw() override;
  Watermark watermark() const override { return backend_.service.view().watermark(); }
  // Whether the last response was a refusal that is stored under the request id.
  bool has_stored_refusal() const { return has_stored_refusal_; }
  // Later writes are ordered after that timestamp.
  void observe(Timestamp time) { observed_ = std::max(observed_, time); }
  // Takes the latest request for a lock out of the lock's queue, and sends nothing more.
  void withdraw();
  // Waits until every request has its reply. By NCL3, a call that ends earlier may lose requests.
  void await_replies(Suspend s);

  void set(std::string_view key, std::string_view value, client::SetOptions options,
           Callback<void(Result<client::WriteReply>)> done) override;

  // The methods of kahuna.v1 need none of these.
  using Timeout = std::optional<Duration>;
  template <class T>
  using Done = Callback<void(Result<T>)>;
  void remove(std::string_view, Timeout, Done<client::WriteReply>) override { unused(); }
  void get(std::string_view, Timeout, Done<std::optional<client::Value>>) override { unused(); }
  void exists(std::string_view, Timeout, Done<client::ExistsReply>) override { unused(); }
  void scan(std::string_view, std::string_view, uint32_t, Timeout, Done<client::Page>) override {
    unused();
  }
  void members(std::string_view, Timeout, Done<client::WriteReply>) override { unused(); }
  void status(const Address&, Done<std::string>) override { unused(); }
  void scrub(const Address&, std::string_view, Done<std::string>) override { unused(); }
  void move_leader(PartitionId, std::string_view, Done<void>) override { unused(); }
  void close() override { unused(); }
  std::vector<Address> known_nodes() const override { return {}; }

  Settings settings;

 private:
  [[noreturn]] static void unused();
  void complete_later(Done<client::Reply> done, Result<client::Reply> reply);

  Backend& backend_;
  bool has_stored_refusal_ = false;
  Timestamp observed_;
  uint64_t draws_ = 0;
  size_t open_requests_ = 0;
  Callback<void()> on_idle_;
  bool is_asking_ = false;
  std::unique_ptr<node::Request> withdrawal_;
};

}  // namespace kahuna::gateway::v1
