#include "kahuna/gateway/etcd/dispatcher.h"

#include "kahuna/gateway/etcd/large_txn.h"
#include "kahuna/gateway/etcd/members.h"
#include "kahuna/gateway/etcd/tokens.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/auth/gate.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr Duration kReviewInterval = Duration::seconds(1);

class Dispatcher final : public grpc::Handler, public std::enable_shared_from_this<Dispatcher> {
 public:
  explicit Dispatcher(CallPtr call)
      : call_(std::move(call)),
        context_(call_->context),
        deadline_(context_.now() + Space::kRequestTimeout) {}
  ~Dispatcher() override { call_->end(); }

  void identify() {
    node::Gate& gate = context_.service.gate();
    const bool has_users = gate.has_users();
    const Method& method = call_->method;
    const bool needs_user = method.right != Right::kNone || method.run == authenticate;
    const bool awaits_users = !has_users && gate.may_have_users() && needs_user;
    const bool awaits_accounts =
        needs_user && method.run != show_status && !context_.directory.is_read();
    const bool needs_secret = has_users || call_->accounts() ||
                              (method.run == authenticate && !gate.directory.users().users.empty());
    if (awaits_users) gate.directory.refresh();
    if (!context_.self || awaits_users || awaits_accounts ||
        (needs_secret && context_.directory.secret().empty())) {
      if (context_.now() >= deadline_) return call_->fail(kNoLeader);
      return context_.later(kRetryPause, signing_in(&Dispatcher::identify));
    }
    if (method.run == authenticate) return admit();
    if (call_->accounts() && find_account(*call_, signing_in(&Dispatcher::admit))) return;
    if (!has_users) return admit();
    call_->caller = caller_of(*call_);
    call_->caller->sign_in(call_->charge()->account(), while_open(&Dispatcher::admit));
  }

  void on_message(grpc::Message message) override {
    call_->counted->received_bytes += message.bytes.size();
    if (message.is_cut || message.bytes.size() > std::max(kRequestBytesMax, long_bytes_max()))
      return call_->fail(failure_of(Refusal::kTooLarge));
    if (message.continues || !parts_.empty()) {
      parts_ += message.bytes;
      if (message.continues) return;
      message.bytes = std::exchange(parts_, {});
    }
    if (!Fields(message.bytes).is_valid()) return call_->fail(failure_of(Refusal::kMalformed));
    if (stream_) return stream_->on_message(std::move(message));
    if (++messages_ == 1) call_->request = std::move(message.bytes);
  }
  void on_half_close() override {
    if (stream_) return stream_->on_half_close();
    if (messages_ != 1 || !parts_.empty())
      return call_->fail({Code::kInvalidArgument, "kahuna: this method takes one request"});
    call_->method.run(*call_);
  }
  bool is_full() const override {
    return call_->is_open() && (!is_admitted_ || (stream_ && stream_->is_full()));
  }
  size_t kept_bytes() const override { return call_->request.size() + parts_.size(); }
  size_t long_bytes_max() const override {
    return takes_large_txn(*call_) ? kLargeTxnMessageBytesMax : 0;
  }
  void on_closing() override {
    if (call_->method.span != Span::kShort) call_->fail(kStopped);
  }

 private:
  Callback<void()> while_open(void (Dispatcher::*step)()) {
    return [weak = weak_from_this(), step] {
      if (const auto self = weak.lock(); self && self->call_->is_open()) (*self.*step)();
    };
  }

  // The connection has a pending sign-in while the callback exists, so its uploads wait.
  Callback<void()> signing_in(void (Dispatcher::*step)()) {
    const CountedPtr<MemoryAccount>& account = call_->charge()->account();
    if (!account || account->is_signed_in()) return while_open(step);
    ++account->pending_sign_ins;
    std::shared_ptr<void> pending(nullptr, [account](void*) { --account->pending_sign_ins; });
    return [pending = std::move(pending), next = while_open(step)]() mutable {
      pending.reset();
      next();
    };
  }

  bool waits_for_events() const {
    return call_->method.open_stream == watch || call_->method.run == observe;
  }

  void admit() {
    // The authorization finds the user.
    const bool has_user = call_->caller && call_->authorize(Right::kNone, nullptr);
    if (has_user && call_->port == 0)
      if (const auto name = context_.directory.keyspace_of(call_->caller->user()); !name.empty())
        call_->space = &context_.space(name);
    // Connections with one token share their Caller, so it cannot be bound to one of them.
    if (has_user)
      if (const Result<> counted = context_.service.connections().set_user(
              call_->charge()->account().get(), call_->caller->user());
          !counted && !call_->method.is_urgent())
        return call_->fail({Code::kResourceExhausted, "kahuna: " + counted.error().text});
    if (context_.is_closing) on_closing();
    if (call_->needs_leader) call_->space->suspect();
    review();
    is_admitted_ = call_->is_open();
    if (is_admitted_ && call_->method.open_stream) stream_ = call_->method.open_stream(call_);
  }

  void review() {
    const Method& method = call_->method;
    if (call_->needs_leader && call_->space->is_leaderless()) return call_->fail(kNoLeader);
    // After "no leader" the Go client closes its watches. After this failure it resumes them at another endpoint.
    if (is_admitted_ && waits_for_events() && call_->space->is_cut_off())
      return call_->fail(kLeaderChanged);
    if (method.right != Right::kNone &&
        !call_->passes(call_->authorize(method.right, call_->kept_keys.get())))
      return;
    if (method.span != Span::kShort &&
        (call_->is_guarded() || call_->needs_leader || waits_for_events()))
      context_.later(kReviewInterval, while_open(&Dispatcher::prepare_review));
  }
  void prepare_review() {
    if (call_->needs_leader) call_->space->suspect();
    call_->caller ? call_->caller->prepare(while_open(&Dispatcher::review)) : review();
  }

  const CallPtr call_;
  ServerContext& context_;
  const Time deadline_;
  std::shared_ptr<grpc::Handler> stream_;
  std::string parts_;  // of a long message
  size_t messages_ = 0;
  bool is_admitted_ = false;
};

}  // namespace

std::shared_ptr<grpc::Handler> dispatch(CallPtr call) {
  auto dispatcher = std::make_shared<Dispatcher>(call);
  if (const std::string_view advice = call->method.advice; advice.empty())
    dispatcher->identify();
  else
    call->fail({Code::kUnimplemented, "kahuna: this method is not served; " + std::string(advice)});
  return dispatcher;
}

}  // namespace kahuna::gateway::etcd
