// KeyValuer/Watch: many watches in one stream, each in a fiber of its own.
#include "kahuna/gateway/compat/watch.h"

#include <map>
#include <utility>

#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/handlers.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Frame;
using compat::Type;

constexpr size_t kWatchesMax =
    1000;  // of a stream, with those that were cancelled and have not noticed

compat::Watch read_watch(const Fields& request) {
  using In = pb::WatchRequest;
  compat::Watch watch{.scope = static_cast<compat::Watch::Scope>(request.small(In::kScopeKind)),
                      .name = request.text(In::kScopeValue),
                      .start = request.optional_text(In::kStartKey),
                      .end = request.optional_text(In::kEndKey),
                      .ephemeral = request.number(In::kDurability) == 0,
                      .keys_only = request.flag(In::kKeysOnly),
                      .partitions = request.numbers(In::kPartitions),
                      .since = {read_moment(request, In::kResumeFromNode)}};
  for (const std::string_view cursor : request.all(In::kResumePartitions))
    watch.since.push_back(read_moment(Fields(cursor), pb::WatchCursor::kTimestampNode));
  return watch;
}

std::string written(int64_t watch, const Frame& frame) {
  Writer out;
  out.number(pb::WatchFrame::kWatchId, watch)
      .number(pb::WatchFrame::kType, static_cast<int64_t>(frame.what))
      .number(pb::WatchFrame::kPartitionId, frame.partition)
      .text(pb::WatchFrame::kKey, frame.key)
      .number(pb::WatchFrame::kKind, frame.deletes);
  if (frame.value) out.message(pb::WatchFrame::kValue, *frame.value);
  return out.number(pb::WatchFrame::kRevision, frame.revision)
      .moment(pb::WatchFrame::kCommitTimestampNode, frame.committed)
      .number(pb::WatchFrame::kLagReason, frame.lag_reason)
      .number(pb::WatchFrame::kRefusal, static_cast<int64_t>(frame.type))
      .numbers(pb::WatchFrame::kPartitions, frame.partitions)
      .take();
}

// One watch of a stream, by the client's number.
class Named final : public compat::Watcher {
 public:
  Named(std::shared_ptr<Responder> responder, int64_t id)
      : responder_(std::move(responder)), id_(id) {}

  void take(const Frame& frame) override {
    responder_->send(Writer().message(pb::WatchResponse::kFrames, written(id_, frame)).take());
  }
  bool is_open() const override { return !is_cancelled && responder_->is_open(); }
  size_t unsent_bytes() const override { return responder_->unsent_bytes(); }

  bool is_cancelled = false;

 private:
  const std::shared_ptr<Responder> responder_;
  const int64_t id_;
};

class Watches final : public Handler, public std::enable_shared_from_this<Watches> {
 public:
  Watches(const Context& context, std::shared_ptr<Responder> responder)
      : fibers_(context.fibers),
        service_(context.service),
        admission_(context.admission),
        responder_(std::move(responder)) {}

  void on_message(Message message) override {
    const Fields request(message.bytes);
    const int64_t id = request.number(pb::WatchRequest::kWatchId);
    if (const auto old = open_.find(id); old != open_.end()) {
      // A second watch of the same id takes the place of the first.
      old->second->is_cancelled = true;
      open_.erase(old);
    }
    if (request.small(pb::WatchRequest::kType) == pb::WatchRequestType::kWatchRequestCancel) return;
    auto watcher = std::make_shared<Named>(responder_, id);
    MemoryCharge charge(responder_->charge->account());
    if (id == 0 || running_ >= kWatchesMax ||
        !charge.take(http::kFiberBytes + http::kRequestCopies * message.bytes.size()))
      return watcher->take({.what = Frame::What::kRefused,
                            .type = id == 0 ? Type::kInvalidInput : Type::kWatchLimit});
    open_[id] = watcher;
    ++running_;
    fibers_.spawn("grpc watch", [self = shared_from_this(), id, watcher, charge = std::move(charge),
                                 watch = read_watch(request)](Suspend s) mutable {
      watch.admission = self->admission_;
      compat::run_watch(s, self->service_, watch, *watcher);
      --self->running_;
      if (!watcher->is_cancelled) self->open_.erase(id);
    });
  }
  void on_half_close() override { responder_->finish(Code::kOk); }
  void on_closing() override { responder_->finish(Code::kOk); }

 private:
  Fibers& fibers_;
  node::FrontendApi& service_;
  const std::shared_ptr<http::Admission> admission_;
  const std::shared_ptr<Responder> responder_;
  std::map<int64_t, std::shared_ptr<Named>> open_;  // by the client's number
  size_t running_ = 0;
};

}  // namespace

std::shared_ptr<Handler> handle_watches(const Context& context,
                                        std::shared_ptr<Responder> responder) {
  responder->open();
  return std::make_shared<Watches>(context, std::move(responder));
}

}  // namespace kahuna::gateway::grpc
