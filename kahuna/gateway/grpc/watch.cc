// KeyValuer/Watch: many watches in one stream, each in a fiber of its own.
#include "kahuna/gateway/compat/watch.h"

#include <map>
#include <utility>

#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/handlers.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Frame;
using compat::Type;

constexpr size_t kWatchesMax =
    1000;  // of a stream, with those that were cancelled and have not noticed

compat::Watch read_watch(const Fields& request) {
  compat::Watch watch{.scope = static_cast<compat::Watch::Scope>(request.small(3)),
                      .name = request.text(4),
                      .start = request.optional_text(5),
                      .end = request.optional_text(6),
                      .ephemeral = request.number(7) == 0,
                      .keys_only = request.flag(8),
                      .partitions = request.numbers(10),
                      .since = {read_moment(request, 11)}};
  for (const std::string_view cursor : request.all(14))
    watch.since.push_back(read_moment(Fields(cursor), 2));
  return watch;
}

std::string written(int64_t watch, const Frame& frame) {
  Writer out;
  out.number(1, watch)
      .number(2, static_cast<int64_t>(frame.what))
      .number(3, frame.partition)
      .text(4, frame.key)
      .number(5, frame.deletes);
  if (frame.value) out.message(6, *frame.value);
  return out.number(7, frame.revision)
      .moment(11, frame.committed)
      .number(20, frame.lag_reason)
      .number(21, static_cast<int64_t>(frame.type))
      .numbers(22, frame.partitions)
      .take();
}

// One watch of a stream, by the client's number.
class Named final : public compat::Watcher {
 public:
  Named(std::shared_ptr<Responder> responder, int64_t id)
      : responder_(std::move(responder)), id_(id) {}

  void take(const Frame& frame) override {
    responder_->send(Writer().message(1, written(id_, frame)).take());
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
    const int64_t id = request.number(2);
    constexpr int32_t kCancel = 1;
    if (const auto old = open_.find(id); old != open_.end()) {
      // A second watch of the same id takes the place of the first.
      old->second->is_cancelled = true;
      open_.erase(old);
    }
    if (request.small(1) == kCancel) return;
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
