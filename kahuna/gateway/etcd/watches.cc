// The service Watch: one stream with many watches. Its requests are served in order.
#include <algorithm>

#include "kahuna/gateway/etcd/methods.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

using etcdpb::WatchReply;

constexpr int64_t kNoWatch = -1;
constexpr size_t kQueuedRequestsMax = 1024;
constexpr size_t kWatchBytes = 512;  // here and in the hub, beside the keys
// A request for progress waits so long for the stream's watches to reach the present revision.
constexpr Duration kProgressTimeout = Duration::seconds(1), kProgressPause = Duration::millis(5);

// The Go client compares these texts to decide whether it logs in again.
std::string cancel_reason_of(const Failure& failure) {
  const std::string code = failure.code == Code::kPermissionDenied  ? "PermissionDenied"
                           : failure.code == Code::kUnauthenticated ? "Unauthenticated"
                                                                    : "InvalidArgument";
  return "rpc error: code = " + code + " desc = " + failure.text;
}

class WatchStream final : public grpc::Handler, public std::enable_shared_from_this<WatchStream> {
 public:
  explicit WatchStream(CallPtr call)
      : call_(std::move(call)),
        space_(*call_->space),
        hub_(space_.hub),
        idle_alarm_(*call_->context.host.clock, [this] { notify_idle_watches(); }),
        progress_alarm_(*call_->context.host.clock, [this] { report_progress(); }) {}
  ~WatchStream() override {
    for (const auto& [id, watch] : watches_) hub_.remove(*watch);
  }

  void on_message(grpc::Message message) override {
    Outcome<WatchRequest> request = read_watch_request(message.bytes);
    if (!request) return call_->fail(request.error());
    if (request->what == WatchRequest::What::kUnknown) return;
    if (request->what == WatchRequest::What::kCancel && !is_reading_) return cancel(request->id);
    queued_bytes_ += message.bytes.size();
    queued_.push_back(*std::move(request));
    read_revision();
  }
  void on_half_close() override {
    is_half_closed_ = true;
    if (!is_reading_) call_->set_open_ended();
  }
  // Watches that catch up keep the call full, and must not starve the requests.
  bool is_full() const override {
    return queued_.size() >= kQueuedRequestsMax || queued_bytes_ >= kChunkBytes ||
           call_->is_full(16 * kChunkBytes);
  }

 private:
  struct Watch final : Watcher {
    Watch(WatchStream& its_stream, WatchRequest its_request)
        : stream(its_stream), request(std::move(its_request)) {}
    void take(Events events, int64_t through) override {
      stream.send_events(*this, events, through);
    }
    bool is_full() const override { return stream.call_->is_full(); }
    void on_lost(int64_t compacted) override { stream.send_lost(request.id, compacted); }

    WatchStream& stream;
    const WatchRequest request;
    MemoryCharge charge;
    int64_t compacted = 0;  // at its creation; etcd sends no previous pair at that revision
    bool is_idle = true;    // since the last round of notifications
  };

  // A watch from "now" and a request for progress need a revision that is read after they came.
  void read_revision() {
    if (queued_.empty() || std::exchange(is_reading_, true)) return;
    queued_bytes_ = 0;
    space_.read_status_batched([weak = weak_from_this(), requests = std::exchange(queued_, {})](
                                   const Result<Reply>& reply) mutable {
      if (const auto self = weak.lock()) self->serve(requests, reply);
    });
  }

  void serve(std::vector<WatchRequest>& requests, const Result<Reply>& reply) {
    if (!is_served(reply))
      return call_->fail(reply || !is_transient(failure_of(reply)) ? failure_of(reply)
                                                                   : kLeaderChanged);
    for (WatchRequest& request : requests) {
      if (request.what == WatchRequest::What::kCreate)
        create(std::move(request), reply->status);
      else if (request.what == WatchRequest::What::kCancel)
        cancel(request.id);
      else
        await_progress(reply->status.revision);
    }
    is_reading_ = false;
    read_revision();
    if (is_half_closed_) on_half_close();
  }

  // Empty: the user may read the keys. When the node cannot decide, the stream ends so that the
  // client resumes elsewhere.
  std::string denial_of(const keyspace::Keys& keys) {
    const Outcome<> may = call_->authorize(Right::kRead, &keys);
    if (!may && is_transient(may.error())) call_->fail(kLeaderChanged);
    return may ? "" : cancel_reason_of(may.error());
  }

  std::string rejection_of(const WatchRequest& request) {
    const keyspace::Keys& keys = request.keys;
    if (request.start < 0) return failure_of(Refusal::kCompacted).text;
    if (std::max(keys.key.size(), keys.end.size()) > keyspace::kKeyBytesMax + 1)
      return failure_of(Refusal::kTooLarge).text;
    if (!keys.end.empty() && !keys.is_open() && keys.end <= keys.key)
      return "mvcc: watcher range is empty";
    if (request.id != 0 && watches_.contains(request.id))
      return "mvcc: duplicate watch ID provided on the WatchStream";
    return hub_.size() >= Hub::kWatchersMax ? kTooManyRequests.text : denial_of(keys);
  }

  void create(WatchRequest request, const keyspace::Status& status) {
    MemoryCharge charge(call_->charge()->account());
    std::string reason = rejection_of(request);
    if (reason.empty() &&
        !charge.take(kWatchBytes + 3 * (request.keys.key.size() + request.keys.end.size())))
      reason = kTooManyRequests.text;
    if (!reason.empty())
      return send(kNoWatch, status.revision,
                  Writer()
                      .number(WatchReply::kCreated, true)
                      .number(WatchReply::kCanceled, true)
                      .text(WatchReply::kCancelReason, reason)
                      .take());
    if (request.id == 0) {
      while (watches_.contains(next_id_)) ++next_id_;
      request.id = next_id_++;
    }
    if (request.start == 0) request.start = status.revision + 1;
    if (request.wants_progress) idle_alarm_.within(call_->context.options.progress_interval);
    send(request.id, status.revision, Writer().number(WatchReply::kCreated, true).take());
    const auto watch = watches_[request.id] = std::make_shared<Watch>(*this, request);
    watch->compacted = status.compacted;
    watch->charge = std::move(charge);
    hub_.add(watch, std::move(request.keys), request.start, status);
  }

  void cancel(int64_t id, std::string_view reason = {}) {
    const auto ended = watches_.extract(id);
    if (!ended) return;
    hub_.remove(*ended.mapped());
    send(id, space_.known().revision,
         Writer()
             .number(WatchReply::kCanceled, true)
             .text(WatchReply::kCancelReason, reason)
             .take());
  }

  void send_events(Watch& watch, Events events, int64_t through) {
    const WatchRequest& request = watch.request;
    if (const std::string reason = denial_of(request.keys); !reason.empty())
      return cancel(request.id, reason);
    std::string fields;
    int64_t last = 0;
    for (const SharedEvent* event : events) {
      if (event->pair.version == 0 ? request.skips_deletions : request.skips_puts) continue;
      const std::string_view encoded =
          event->encoded(request.wants_previous && event->pair.modified > watch.compacted);
      const bool is_inside = event->pair.modified == last;
      if (!fields.empty() && fields.size() + encoded.size() > kChunkBytes &&
          (!is_inside || request.takes_fragments))
        send(request.id, last,
             std::exchange(fields, {}) + Writer().number(WatchReply::kFragment, is_inside).take());
      fields += encoded;
      last = event->pair.modified;
    }
    if (fields.empty()) return;
    watch.is_idle = false;
    send(request.id, through, fields);
  }

  void send_lost(int64_t id, int64_t compacted) {
    if (compacted == 0) return call_->fail(failure_of(Refusal::kNoKeyspace));
    watches_.erase(id);
    send(id, 0,
         Writer()
             .number(WatchReply::kCanceled, true)
             .number(WatchReply::kCompactRevision, compacted)
             .take());
  }

  void await_progress(int64_t revision) {
    const auto starts_later = [&](const auto& each) {
      return each.second->request.start > revision + 1;
    };
    if (std::ranges::any_of(watches_, starts_later)) return;
    if (progress_wanted_.size() < kQueuedRequestsMax)
      progress_wanted_.emplace_back(revision, call_->context.now() + kProgressTimeout);
    report_progress();
  }

  // A client resumes all watches of the stream behind the revision that this response names.
  void report_progress() {
    const bool is_caught_up =
        !watches_.empty() && std::ranges::all_of(watches_, [this](const auto& each) {
          return hub_.is_caught_up(*each.second);
        });
    std::erase_if(progress_wanted_, [&](const auto& wanted) {
      const bool is_reached = is_caught_up && hub_.through() >= wanted.first;
      if (is_reached) send(kNoWatch, hub_.through());
      return is_reached || watches_.empty() || call_->context.now() >= wanted.second;
    });
    if (!progress_wanted_.empty()) progress_alarm_.within(kProgressPause);
  }

  void notify_idle_watches() {
    for (const auto& [id, watch] : watches_) {
      if (!watch->request.wants_progress) continue;
      idle_alarm_.within(call_->context.options.progress_interval);
      if (std::exchange(watch->is_idle, true) && hub_.is_caught_up(*watch) && !call_->is_full())
        send(id, hub_.through());
    }
  }

  void send(int64_t id, int64_t revision, std::string_view fields = {}) {
    call_->send(space_.header(revision)
                    .append(Writer().number(WatchReply::kWatchId, id).take())
                    .append(fields));
  }

  const CallPtr call_;
  Space& space_;
  Hub& hub_;
  std::map<int64_t, std::shared_ptr<Watch>> watches_;
  int64_t next_id_ = 0;
  std::vector<WatchRequest> queued_;
  size_t queued_bytes_ = 0;
  bool is_reading_ = false, is_half_closed_ = false;
  std::vector<std::pair<int64_t, Time>> progress_wanted_;  // revisions, each with its deadline
  Alarm idle_alarm_, progress_alarm_;
};

}  // namespace

std::shared_ptr<grpc::Handler> watch(CallPtr call) {
  return std::make_shared<WatchStream>(std::move(call));
}

}  // namespace kahuna::gateway::etcd
