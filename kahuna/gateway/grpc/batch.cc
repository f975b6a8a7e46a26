// Batch streams. All callers in a process of the .NET client share two of them for life, so a
// stream ends with an error only if nothing in it can be understood.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/grpc/handlers.h"
#include "runtime/probe.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

constexpr Number kFrameItems = pb::BatchClientKeyValueRequestFrame::kItems;
constexpr int32_t kFrameType = BatchType::kClientBatchFrame;
constexpr size_t kFrameItemsMax = 256, kFrameBytesMax = size_t{1} << 20;

// Of one stream, before it takes no more.
constexpr size_t kRunningMax = 1024;
constexpr size_t kUnsentMax = size_t{16} << 20;

// In the numbers of keys and of locks.
constexpr int64_t kErrored = 99, kInvalidInput = 100, kRetry = 101;

class Batch final : public Handler, public std::enable_shared_from_this<Batch> {
 public:
  Batch(const Context& context, std::shared_ptr<Responder> responder, const Service& service)
      : scheduler_(context.scheduler),
        fibers_(context.fibers),
        operations_(context.operations),
        responder_(std::move(responder)),
        service_(service),
        replies_(responder_->charge->account()) {}

  void on_message(Message message) override {
    const Fields envelope(message.bytes, message.is_cut);
    if (message.is_cut) return refuse_long(envelope);
    if (!envelope.is_valid()) {
      // The request cannot be identified, so its caller would wait for ever.
      return responder_->finish(Code::kCancelled, "a request is not a protobuf message");
    }
    const bool is_frame = envelope.small(Envelope::kType) == kFrameType;
    if (!is_frame && try_run(envelope)) return;
    takes_frames_ |= is_frame;
    if (is_frame && !Fields(envelope.bytes(Envelope::kFrame)).is_valid()) return;
    backlog_ = is_frame ? envelope.text(Envelope::kFrame)
                        : Writer().message(kFrameItems, message.bytes).take();
    unstarted_ = backlog_;
    resume();
  }
  void resume() override {
    while (!unstarted_.empty() && responder_->is_open()) {
      std::string_view rest = unstarted_;
      const auto item = take_next(rest, kFrameItems);
      if (item && (is_busy() || !try_run(Fields(*item)))) return;
      unstarted_ = rest;
    }
    unstarted_ = {};
    std::string().swap(backlog_);
    end_if_idle();
  }
  size_t kept_bytes() const override { return backlog_.size(); }
  void on_half_close() override {
    is_closing_ = true;
    end_if_idle();
  }
  void on_closing() override { on_half_close(); }
  bool is_full() const override { return !unstarted_.empty() || is_busy(); }

 private:
  bool is_busy() const {
    return running_ + waiting_.size() >= kRunningMax || responder_->unsent_bytes() > kUnsentMax;
  }
  const Method* find(int32_t type) const {
    const auto found = std::ranges::find_if(
        service_.methods, [&](const Method& method) { return method.in_batch.type == type; });
    return type != 0 && found != service_.methods.end() ? &*found : nullptr;
  }

  // False: the request waits for the memory that earlier ones of this stream hold.
  bool try_run(const Fields& envelope) {
    const Method* method = find(envelope.small(Envelope::kType));
    if (!method) return true;  // Kahuna for .NET does not answer either
    const std::string_view payload = envelope.bytes(method->in_batch.payload);
    const size_t items =
        payload.size() > 2 * size_t{Fields::kNumberMax} && method->in_batch.result == 0
            ? memory_of_items(Fields(payload))
            : 0;
    auto charge = std::make_shared<MemoryCharge>(replies_.account());
    const Result<> taken =
        charge->take(http::kFiberBytes + http::kRequestCopies * payload.size() + items);
    if (!taken) {
      const bool is_too_large = taken.error().code == ErrorCode::kTooLarge;
      if (!is_too_large && (running_ > 0 || !waiting_.empty() || responder_->unsent_bytes() > 0)) {
        SOMETIMES(grpc_batch_waits_for_memory);
        return false;
      }
      send_reply(*method, envelope.small(Envelope::kRequestId),
                 only_result(*method, is_too_large ? kInvalidInput : kRetry));
      return true;
    }
    charge->set_abandoned_check([responder = responder_] { return !responder->is_open(); });
    ++running_;
    fibers_.spawn(
        "grpc batch", [self = shared_from_this(), method, id = envelope.small(Envelope::kRequestId),
                       bytes = std::string(payload), charge = std::move(charge)](Suspend s) {
          s.set_charge(charge);
          const Fields request(bytes);
          std::string reply = request.is_valid() ? method->run(s, *self->operations_, request)
                                                 : only_result(*method, kInvalidInput);
          if (reply.size() > Responder::kReplyBytesMax) reply = only_result(*method, kErrored);
          charge->set(0);
          --self->running_;
          self->send_reply(*method, id, reply);
        });
    return true;
  }
  // Its first bytes identify the request. The others in the stream continue.
  void refuse_long(const Fields& beginning) {
    const Method* method = find(beginning.small(Envelope::kType));
    if (!method) return responder_->finish(Code::kCancelled, "a request has more than 4 MiB");
    send_reply(*method, beginning.small(Envelope::kRequestId), only_result(*method, kInvalidInput));
  }
  static std::string only_result(const Method& method, int64_t type) {
    if (method.in_batch.result != 0) return Writer().number(method.in_batch.result, type).take();
    const std::string item =
        Writer().number(pb::TrySetManyKeyValueResponseItem::kType, type).take();
    return Writer().message(pb::TrySetManyKeyValueResponse::kItems, item).take();
  }

  void send_reply(const Method& method, int32_t id, std::string_view reply) {
    Writer envelope;
    envelope.number(Envelope::kType, method.in_batch.type)
        .number(Envelope::kRequestId, id)
        .message(method.in_batch.payload, reply);
    if (takes_frames_) {
      replies_.add(envelope.size());
      waiting_.push_back(envelope.take());
      if (waiting_.size() == 1)
        scheduler_.defer([self = shared_from_this()] { self->send_waiting(); });
    } else {
      responder_->send(envelope.take());
    }
    end_if_idle();
  }
  // The replies of one turn, together.
  void send_waiting() {
    Writer frame;
    size_t items = 0;
    const auto send = [&] {
      if (items == 0) return;
      responder_->send(Writer()
                           .number(Envelope::kType, kFrameType)
                           .message(Envelope::kFrame, frame.take())
                           .take());
      frame = {};
      items = 0;
    };
    for (std::string& each : waiting_) {
      const std::string envelope = std::move(each);
      replies_.set(replies_.bytes() - envelope.size());
      if (items == kFrameItemsMax || frame.size() + envelope.size() > kFrameBytesMax) send();
      if (envelope.size() > kFrameBytesMax) {
        responder_->send(envelope);
        continue;
      }
      frame.message(kFrameItems, envelope);
      ++items;
    }
    send();
    waiting_.clear();
    resume();
  }
  void end_if_idle() {
    if (is_closing_ && running_ == 0 && waiting_.empty() && unstarted_.empty())
      responder_->finish(Code::kOk);
  }

  Scheduler& scheduler_;
  Fibers& fibers_;
  const std::shared_ptr<compat::Operations> operations_;
  const std::shared_ptr<Responder> responder_;
  const Service& service_;
  MemoryCharge replies_;        // for waiting_
  std::string backlog_;         // the items of a frame, as long as some have not started
  std::string_view unstarted_;  // in backlog_
  size_t running_ = 0;
  std::vector<std::string> waiting_;  // replies for the next frames
  bool takes_frames_ = false;         // the client has sent one
  bool is_closing_ = false;
};

}  // namespace

std::shared_ptr<Handler> handle_batch(const Context& context, std::shared_ptr<Responder> responder,
                                      const Service& service) {
  // Clients wait for the headers before they send, and for this one before they send frames.
  responder->open({{"kahuna-batch-frames", "1"}});
  return std::make_shared<Batch>(context, std::move(responder), service);
}

}  // namespace kahuna::gateway::grpc
