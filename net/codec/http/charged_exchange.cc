#include "net/codec/http/charged_exchange.h"

#include <algorithm>
#include <utility>

#include "runtime/deadline.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::gateway::http {
namespace {

// The objects of a request, beside its head and body.
constexpr size_t kExchangeBytes = 2048, kHeaderBytes = 2 * sizeof(Header);
// A buffer that grows by doubling takes up to twice its bytes.
constexpr size_t kBufferCopies = 2;
// A request up to this size is ranked by itself, so the replies that its connection has yet to take
// slow it down (CE2) and do not refuse it.
constexpr size_t kSmallRequestBytes = 8192;
constexpr Duration kRoomInterval = Duration::millis(10);

size_t memory_of(const Head& head) {
  size_t bytes = kExchangeBytes + head.path.size() + head.query.size();
  for (const Header& header : head.headers)
    bytes += kHeaderBytes + header.name.size() + header.value.size();
  return bytes;
}

class ChargedExchange final : public Exchange {
 public:
  ChargedExchange(const ServerContext& context, Head head, std::shared_ptr<Response> response)
      : context_(context),
        response_(std::move(response)),
        running_(head.charge),
        input_(running_->account()),
        waiting_(context.waiting_account),
        head_bytes_(memory_of(head)),
        is_grpc_(head["content-type"].starts_with("application/grpc")) {
    if (const auto timeout = context.timeout_of(head)) {
      const Deadline deadline(context.clock.now(), *timeout);
      answers_by_ = deadline.end_of_wait();
      running_->set_deadline(deadline.end());
    }
    context.note_client(head);
    if (grow(head_bytes_)) site_exchange_ = context.site.open(std::move(head), response_);
  }

  void on_body(ByteView bytes) override {
    if (!site_exchange_ || !grow(kBufferCopies * bytes.size())) return;
    site_exchange_->on_body(bytes);
    recount();
  }
  void on_end() override {
    runs_by_ = std::min(context_.clock.now() + context_.limits.memory_timeout, answers_by_);
    if (site_exchange_) run();
  }
  void on_taken() override {
    if (!site_exchange_) return;
    if (runs_by_ == Time()) recount();
    site_exchange_->on_taken();
  }
  void on_closing() override {
    if (site_exchange_) site_exchange_->on_closing();
  }
  std::optional<size_t> kept_bytes() const override {
    return site_exchange_ ? site_exchange_->kept_bytes() : std::nullopt;
  }

 private:
  bool grow(size_t more) {
    const size_t total = input_.bytes() + more;
    const Result<> grown = total <= kSmallRequestBytes ? input_.hold(total) : input_.take(more);
    if (!grown) refuse(grown.error());
    return grown.has_value();
  }
  // A stream has consumed some of its body.
  void recount() { input_.set(head_bytes_ + kBufferCopies * kept_bytes().value_or(0)); }

  void run() {
    const size_t more = context_.limits.running_bytes + kRequestCopies * kept_bytes().value_or(0);
    const Result<> taken = input_.admit(more + waiting_.bytes());
    if (taken) {
      input_.add(waiting_.bytes());
      waiting_.set(0);
      running_->add(more);
      // A stream of gRPC may keep messages after its first reply.
      if (!is_grpc_) {
        running_->add(input_.bytes() - head_bytes_);
        input_.set(head_bytes_);
      }
      return site_exchange_->on_end();
    }
    if (taken.error().code != ErrorCode::kOverloaded || context_.clock.now() >= runs_by_)
      return refuse(taken.error());
    if (const Result<> moved = move_to_waiting_account(); !moved) return refuse(moved.error());
    SOMETIMES(http_request_waits_for_memory);
    timer_.start_after(std::min(kRoomInterval, runs_by_ - context_.clock.now()), [this] { run(); });
  }

  Result<> move_to_waiting_account() {
    const size_t bytes = input_.bytes();
    if (!waiting_.account() || bytes == 0 || bytes > kSmallRequestBytes ||
        !input_.account()->is_signed_in())
      return {};
    waiting_.account()->sign_in();
    input_.set(0);
    return waiting_.hold(bytes);
  }

  void refuse(const Error& error) {
    SOMETIMES(http_request_refused_for_memory);
    context_.refuse(*response_, is_grpc_, error);
    site_exchange_.reset();
    input_.set(0);
    waiting_.set(0);
  }

  const ServerContext context_;
  const std::shared_ptr<Response> response_;
  const std::shared_ptr<MemoryCharge> running_;  // Head::charge
  MemoryCharge input_, waiting_;
  const size_t head_bytes_;
  const bool is_grpc_;
  std::unique_ptr<Exchange> site_exchange_;  // null: the request was refused
  Time runs_by_;                             // 0: the request is not whole yet
  Time answers_by_ = Time::max();            // by the client's timeout
  Timer timer_{context_.clock};
};

}  // namespace

std::unique_ptr<Exchange> open_charged(const ServerContext& context, Head head,
                                       std::shared_ptr<Response> response) {
  return std::make_unique<ChargedExchange>(context, std::move(head), std::move(response));
}

Result<> charge_items(MemoryCharge& running, size_t more) {
  const bool is_small = more <= kSmallRequestBytes && running.hold(running.bytes() + more);
  return is_small ? Result<>() : running.take(more);
}

}  // namespace kahuna::gateway::http
