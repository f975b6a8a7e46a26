#include "kahuna/gateway/native/native.h"

#include "kahuna/gateway/native/lock_waits.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/admission/demand.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/auth/boundaries.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/auth/rights.h"
#include "kahuna/node/transport/wire_requests.h"
#include "runtime/actor.h"
#include "runtime/check.h"
#include "runtime/memory_refusals.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::gateway {
namespace {

struct QueuedRequest {
  uint64_t id = 0;  // of Responder::begin()
  bool is_small = false;
  std::unique_ptr<node::Request> request;
};

// The state that all connections of the frontend share.
struct Shared {
  Host& host;
  node::FrontendApi& service;
  TableWriter builder;
  std::vector<std::unique_ptr<node::Request>> spare;  // so that their strings keep their memory
  uint64_t links = 0;                                 // from other nodes, so far
  Lifetime lifetime;

  // The service itself refuses requests before it opens.
  bool checks_rights(const node::Request& request) const {
    if (node::KeyspaceGuard::guards(request.kind())) return true;
    const node::Gate& gate = service.gate();
    return service.view().is_open() ? gate.may_have_users() : gate.has_users();
  }
  void recycle(QueuedRequest& queued) {
    constexpr size_t kSpareMax = 64;
    if (queued.is_small && spare.size() < kSpareMax) spare.push_back(std::move(queued.request));
  }
};
constexpr size_t kSpareBytesMax = 4096;

// Sends the responses of one client. They may arrive after its connection is gone.
class Responder final : public node::Responder {
 public:
  Responder(Shared& shared, codec::FrameConnection& connection, bool forwards,
            Callback<void()> close)
      : shared_(shared),
        connection_(&connection),
        forwards_(forwards),
        close_(std::move(close)),
        charge_(connection.account()) {}

  // Charges for a request of that size until its response. Returns the id for the service.
  Result<uint64_t> begin(const wire::Request& request, size_t payload_bytes) {
    const size_t bytes = kRequestBytes + kPayloadCopies * payload_bytes;
    bool is_overdraft = false;
    if (charge_.account())
      if (Result<> admitted = charge_.account()->admit(bytes); !admitted) {
        is_overdraft = may_overdraw(request, payload_bytes);
        if (!is_overdraft)  // its frame counts too
          return fail(refusal_for_request(std::move(admitted.error()), charge_.account(),
                                          bytes + payload_bytes));
        ++overdrafts_;
      }
    charge_.add(bytes);
    if (free_.empty()) {
      free_.push_back(pending_.size());
      pending_.emplace_back();
    }
    const uint64_t slot = free_.back();
    free_.pop_back();
    pending_[slot] = {request.id(), bytes, is_overdraft, forwards_};
    return slot;
  }
  void answer(uint64_t slot, node::Response&& response) override {
    const Pending ended = pending_[slot];
    charge_.set(charge_.bytes() - ended.bytes);
    overdrafts_ -= ended.is_overdraft ? 1 : 0;
    free_.push_back(slot);
    if (free_.size() == pending_.size() && free_.size() > kKeptSlots) {
      decltype(pending_)().swap(pending_);
      decltype(free_)().swap(free_);
    }
    lock_waits_.on_answer(slot);
    if (caller && response.route) node::hide_boundaries(*caller, response.route->partition);
    if (Result<> shown = node::check_values(response); !shown && !ended.takes_stored_form)
      response = {.error = std::move(shown.error()), .route = std::move(response.route)};
    send(ended.client_id, response);
    if (connection_) end_if_answered();
  }
  void send(uint64_t id, const node::Response& response) {
    if (!connection_) return;
    const ByteView bytes =
        encode(response, id, shared_.service.view().watermark(), shared_.builder);
    // A client that does not even read the responses to its writes must not fill our memory.
    if (!connection_->send(codec::FrameKind::kResponse, bytes)) close_();
  }
  // An idle client needs a new watermark before its next write.
  void answer_ping() {
    const uint64_t watermark =
        flatbuffers::EndianScalar(shared_.service.view().watermark().value());
    if (!connection_->send(codec::FrameKind::kPong, std::as_bytes(std::span(&watermark, 1))))
      close_();
  }
  Result<> admit_answer(size_t bytes) const override {
    if (!connection_) return {};
    if (connection_->unsent_bytes() >= shared_.service.frontend_options().answer_bytes_max)
      return fail(ErrorCode::kOverloaded,
                  "this connection has too many unread responses; read less at a time");
    // The request's own charge covers a small response.
    return charge_.account() && bytes > kRequestBytes ? charge_.account()->admit(bytes)
                                                      : Result<>();
  }
  bool is_there() const override { return connection_ != nullptr && !has_withdrawn_; }
  bool is_abandoned() const override { return connection_ == nullptr; }
  bool is_counted() const override { return !forwards_; }
  const MemoryAccount* account() const override { return charge_.account().get(); }
  void on_request(uint64_t id, const node::Request& request) {
    lock_waits_.on_request(id, request);
    pending_[id].takes_stored_form |= request.inspects;
    has_watched_ |= request.kind() == node::kWatchRequest;
    ++queued_;
  }
  size_t unanswered() const { return pending_.size() - free_.size(); }
  // The request has left the mailbox.
  void on_dequeued() {
    if (--queued_ == 0 && input_ended_) withdraw_waits();
  }
  void on_input_end() {
    input_ended_ = true;
    // A watch may be silent for long. A client that is gone answers this frame with a reset.
    if (has_watched_ && unanswered() > 0 && !connection_->send(codec::FrameKind::kPong, {}))
      close_();
    if (queued_ == 0) withdraw_waits();
    end_if_answered();
  }
  void close() { close_(); }
  void cut() {
    connection_ = nullptr;
    withdraw_waits();
  }

  std::shared_ptr<node::Caller> caller;  // null: no request has needed rights

 private:
  static constexpr size_t kRequestBytes = 1024, kPayloadCopies = 3, kKeptSlots = 256;
  struct Pending {
    uint64_t client_id = 0;
    size_t bytes = 0;
    bool is_overdraft = false;
    bool takes_stored_form = false;  // another node does, and so do export and import
  };

  // A client whose other requests fill its account must still renew and release its locks.
  [[gnu::cold]] bool may_overdraw(const wire::Request& sent, size_t payload_bytes) const {
    constexpr size_t kOverdraftsMax = 256;
    if (overdrafts_ >= kOverdraftsMax || payload_bytes > kSpareBytesMax ||
        !charge_.account()->is_signed_in())
      return false;
    node::Request request;
    read_request(sent, {}, request);
    return node::is_urgent(request);
  }

  void end_if_answered() {
    if (input_ended_ && unanswered() == 0) connection_->end_writing();
  }
  void withdraw_waits() {
    has_withdrawn_ = true;
    if (lock_waits_.empty()) return;
    // Runs in a later turn, because the node may be ending.
    shared_.host.scheduler->post(shared_.lifetime.guard(
        [waits = std::exchange(lock_waits_, {}), &service = shared_.service]() mutable {
          waits.withdraw_all(service);
        }));
  }

  Shared& shared_;
  codec::FrameConnection* connection_;  // null once it is gone
  const bool forwards_;
  Callback<void()> close_;
  LockWaits lock_waits_;
  size_t queued_ = 0;  // requests in the mailbox
  size_t overdrafts_ = 0;
  bool input_ended_ = false, has_withdrawn_ = false, has_watched_ = false;
  MemoryCharge charge_;  // for the requests that have no response yet
  std::vector<Pending> pending_;
  std::vector<uint64_t> free_;  // slots of pending_
};

// One client.
class Client final : public Actor<QueuedRequest> {
 public:
  Client(Shared& shared, CountedPtr<Responder> responder, std::shared_ptr<node::Caller> caller)
      : shared_(shared), responder_(std::move(responder)), caller_(std::move(caller)) {}

  Result<> receive(Suspend s, QueuedRequest queued) override {
    if (caller_ && shared_.checks_rights(*queued.request)) {
      if (!responder_->caller) responder_->caller = caller_;
      caller_->prepare(s);
      node::send_as(caller_, shared_.service, std::move(*queued.request), responder_, queued.id);
    } else {
      shared_.service.ask(std::move(*queued.request), responder_, queued.id);
    }
    responder_->on_dequeued();
    shared_.recycle(queued);
    return {};
  }

 private:
  Shared& shared_;
  const CountedPtr<Responder> responder_;
  const std::shared_ptr<node::Caller> caller_;  // null: another node
};

class Session final : public node::NativeFrontend::Session {
 public:
  Session(ActorSystem& actors, Shared& shared, codec::FrameConnection& connection, bool forwards,
          const access::Credentials& credentials, Callback<void()> close)
      : shared_(shared),
        forwards_(forwards),
        account_(connection.account()),
        responder_(make_counted<Responder>(shared, connection, forwards, std::move(close))) {
    const ActorOptions options{.mailbox_capacity = shared.service.frontend_options().requests_max,
                               .max_restarts = 0};
    std::shared_ptr<node::Caller> caller;
    if (!forwards)
      caller = std::make_shared<node::Caller>(shared.service.gate(), "native", connection.peer(),
                                              connection.certified(), credentials);
    caller_ = caller;
    if (forwards) {
      link_bits_ = (++shared.links * kLoopsMax + shared.service.view().loop()) << 32;
    } else {
      listed_ = shared.service.connections().open(account_, "native", connection.peer(),
                                                  [this] { responder_->close(); });
      caller->bind(account_);
    }
    sign_in();
    client_ = actors.spawn<QueuedRequest>("client", options, [this, caller] {
      return std::make_unique<Client>(shared_, responder_, caller);
    });
    if (!forwards)
      connection.allow_half_close([responder = responder_] { responder->on_input_end(); });
  }
  ~Session() override {
    responder_->cut();
    client_.stop();
  }

  Result<> on_frame(codec::FrameKind kind, ByteView payload, Time began) override {
    if (kind == codec::FrameKind::kPing) {
      responder_->answer_ping();
      return {};
    }
    const wire::Request* request =
        kind == codec::FrameKind::kRequest ? node::decode_request(payload) : nullptr;
    if (!request || (request->forwarded() && !forwards_))
      return fail(ErrorCode::kInvalid, "clients may not send this request");
    sign_in();
    const Result<uint64_t> id = responder_->begin(*request, payload.size());
    if (!id) {
      responder_->send(request->id(), {.error = id.error()});
      return {};
    }
    QueuedRequest queued{*id, payload.size() <= kSpareBytesMax, nullptr};
    if (!shared_.spare.empty()) {
      queued.request = std::move(shared_.spare.back());
      shared_.spare.pop_back();
    } else {
      queued.request = std::make_unique<node::Request>();
    }
    read_request(*request, began, *queued.request);
    // Each node numbers its connections by itself.
    if (uint64_t& connection = queued.request->client.connection; connection != 0)
      connection |= link_bits_;
    responder_->on_request(queued.id, *queued.request);
    // The actor gives turns to clients with many requests, and suspends for a sign-in.
    if (responder_->unanswered() == 1 && !(caller_ && shared_.checks_rights(*queued.request))) {
      responder_->on_dequeued();
      shared_.service.ask(std::move(*queued.request), responder_, queued.id);
      shared_.recycle(queued);
    } else if (auto taken = client_.tell(std::move(queued)); !taken) {
      SOMETIMES(mailbox_of_a_client_is_full);
      responder_->on_dequeued();
      responder_->answer(*id, node::Response{.error = std::move(taken.error())});
    }
    return {};
  }

 private:
  // Again for each request until it succeeds, because the node may not know the user at first.
  void sign_in() {
    if (!caller_ || account_->is_signed_in() || account_->pending_sign_ins > 0) return;
    shared_.service.gate().has_users() ? caller_->sign_in(account_) : account_->sign_in();
  }

  Shared& shared_;
  const bool forwards_;
  const CountedPtr<MemoryAccount> account_;  // null: another node
  std::shared_ptr<node::Caller> caller_;     // likewise
  const CountedPtr<Responder> responder_;
  ActorRef<QueuedRequest> client_;
  uint64_t link_bits_ = 0;
  std::shared_ptr<void> listed_;
};

class NativeFrontend final : public node::NativeFrontend {
 public:
  NativeFrontend(Host& host, Fibers& fibers, node::FrontendApi& service)
      : shared_{host, service}, actors_(fibers, [](const std::string&, const Error&) {
          UNREACHABLE("a bad request gets an error response, and never fails the actor");
        }) {}

  std::unique_ptr<Session> open(codec::FrameConnection& connection, bool forwards,
                                const access::Credentials& credentials,
                                Callback<void()> close) override {
    return std::make_unique<gateway::Session>(actors_, shared_, connection, forwards, credentials,
                                              std::move(close));
  }

 private:
  Shared shared_;
  ActorSystem actors_;
};

}  // namespace

std::unique_ptr<node::NativeFrontend> open_native(Host& host, Fibers& fibers,
                                                  node::FrontendApi& service) {
  return std::make_unique<NativeFrontend>(host, fibers, service);
}

}  // namespace kahuna::gateway
