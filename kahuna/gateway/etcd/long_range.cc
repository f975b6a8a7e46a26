#include "kahuna/gateway/etcd/long_range.h"

#include <set>

#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/keyspace/pages.h"
#include "net/codec/grpc/frames.h"
#include "runtime/probe.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

class LongRange : public std::enable_shared_from_this<LongRange> {
 public:
  LongRange(Call& call, Step step, const Reply& first)
      : call_(call.shared_from_this()),
        keys_(std::move(step.keys)),
        selection_(step.selection),
        status_(first.status),
        deletes_(step.what == Step::What::kDelete),
        reads_newest_(!deletes_ && selection_.revision <= 0),
        is_local_(!deletes_ && Fields(call.request).flag(etcdpb::Range::kSerializable)),
        sorted_(Order{selection_.order, selection_.descending}),
        memory_(call.charge()->account()) {
    if (selection_.revision <= 0) selection_.revision = status_.revision - (deletes_ ? 1 : 0);
  }

  void measure() { read(next_page(), &LongRange::on_measured); }

 private:
  struct SortedPair {
    keyspace::Pair pair;
    size_t bytes;  // in the response
  };
  struct Order {
    keyspace::Field field;
    bool descending;
    bool operator()(const SortedPair& a, const SortedPair& b) const {
      const int order = keyspace::compare(field, a.pair, b.pair);
      return descending ? order > 0 : order < 0;
    }
  };

  bool is_sorted() const {
    return selection_.order != keyspace::Field::kKey || selection_.descending;
  }
  bool is_chunked() const { return call_->method.run == stream_range; }

  Request next_page() const {
    Request page{.step = {.keys = keys_, .selection = selection_}, .cursor = cursor_};
    if (selection_.limit > 0 && !is_sorted()) {
      page.step.selection.limit -= taken_;
      page.step.selection.count_only = taken_ == selection_.limit;
    }
    return page;
  }

  Request next_sorted_keys() {
    Request keys{.step = {.what = Step::What::kTxn}};
    for (size_t bytes = 0; !sorted_.empty() && bytes < kChunkBytes / 2 &&
                           keys.step.then.size() < keyspace::kBranchStepsMax;) {
      auto first = sorted_.extract(sorted_.begin());
      bytes += first.value().bytes;
      keys.step.then.push_back(
          {.keys = {std::move(first.value().pair.key)},
           .selection = {.revision = selection_.revision, .keys_only = selection_.keys_only}});
    }
    return keys;
  }

  void read(const Request& request, void (LongRange::*then)(Reply&)) {
    if (!call_->is_open()) return give_up(kLeaderChanged);
    call_->charge()->set(0);  // of the earlier pages
    auto on_reply = [self = shared_from_this(), request, then](Result<Reply> reply) {
      if (is_served(reply) && reply->status.id == self->status_.id) return (*self.*then)(*reply);
      if (std::exchange(self->is_local_, false)) return self->read(request, then);
      // A client that reads the newest revision must not get a compaction error.
      const bool is_overtaken =
          is_served(reply) || (self->reads_newest_ && is_refused(reply, Refusal::kCompacted));
      self->give_up(is_overtaken ? kLeaderChanged : failure_of(reply));
    };
    // A local read fails at once or not at all.
    call_->context.keyspaces.send(call_->space->name, request, std::move(on_reply),
                                  is_local_ ? kRetryPause * 10 : Space::kRequestTimeout,
                                  call_->charge(), {.is_local = is_local_, .is_one_page = true});
  }

  void give_up(const Failure& failure) { call_->fail(deletes_ ? kTimedOut : failure); }
  void continue_after(Duration pause, void (LongRange::*step)()) {
    call_->context.later(pause, [self = shared_from_this(), step] { (*self.*step)(); });
  }

  void add(std::string& part, keyspace::Pair& pair) const {
    std::string value;  // the leader sends it for the order
    if (selection_.keys_only) value.swap(pair.value);
    add_pair(part, deletes_ ? etcdpb::DeleteReply::kPrevKvs : etcdpb::RangeReply::kKvs, pair);
    if (selection_.keys_only) value.swap(pair.value);
  }

  // --- the first pass ---

  void on_measured(Reply& page) {
    count_ += page.step.count;
    selected_ += page.step.selected;
    std::string encoded;
    for (keyspace::Pair& pair : page.step.pairs) {
      encoded.clear();
      add(encoded, pair);
      left_bytes_ += encoded.size();
      ++taken_;
      if (is_sorted()) sort_in({std::move(pair), encoded.size()});
    }
    if (const Result<> fits = memory_.admit(0); !fits && is_sorted())
      return give_up(failure_of(fits.error()));
    constexpr size_t kResponseBytesMax = (size_t{2} << 30) - 1024;  // of any protobuf message
    if (left_bytes_ > kResponseBytesMax && !is_chunked())
      return give_up(failure_of(Refusal::kTooLarge));
    cursor_ = std::move(page.cursor);
    cursor_.empty() ? begin_response() : continue_after({}, &LongRange::measure);
  }

  void sort_in(SortedPair next) {
    const auto memory_for = [](const SortedPair& each) {
      constexpr size_t kNodeBytes = 64;
      return kNodeBytes + sizeof each + each.pair.key.size() + each.pair.value.size();
    };
    if (selection_.order != keyspace::Field::kValue) std::string().swap(next.pair.value);
    memory_.add(memory_for(next));
    sorted_.insert(std::move(next));
    if (selection_.limit <= 0 || taken_ <= selection_.limit) return;
    const auto last = sorted_.extract(std::prev(sorted_.end()));
    memory_.set(memory_.bytes() - memory_for(last.value()));
    left_bytes_ -= last.value().bytes;
    --taken_;
  }

  // --- the second pass ---

  void begin_response() {
    totals_ = call_->space->header(status_.revision);
    add_step_reply(totals_,
                   Outline(Step{.what = deletes_ ? Step::What::kDelete : Step::What::kRange}),
                   {.count = count_, .more = selected_ > taken_});
    taken_ = 0;
    if (!is_chunked() && call_->is_open())
      call_->send_part(grpc::frame_head(totals_.size() + left_bytes_) + totals_);
    send_next();
  }

  void send_next() {
    constexpr Duration kFullPause = Duration::millis(2);
    if (left_bytes_ == 0) {
      if (is_chunked()) send_chunk(totals_);
      return call_->finish();
    }
    if (call_->is_open() && call_->is_full())
      return continue_after(kFullPause, &LongRange::send_next);
    read(is_sorted() ? next_sorted_keys() : next_page(), &LongRange::on_read);
  }

  void on_read(Reply& page) {
    std::string part;
    for (keyspace::Pair& pair : page.step.pairs) add(part, pair);
    for (keyspace::StepReply& inner : page.step.replies)
      for (keyspace::Pair& pair : inner.pairs) add(part, pair);
    taken_ += std::ssize(page.step.pairs);
    cursor_ = std::move(page.cursor);
    // An import adds keys to a past revision.
    const bool is_last = cursor_.empty() && sorted_.empty();
    if (!call_->is_open() || part.size() > left_bytes_ || (is_last && part.size() < left_bytes_))
      return give_up(kLeaderChanged);
    left_bytes_ -= part.size();
    if (!part.empty()) is_chunked() ? send_chunk(part) : call_->send_part(part);
    left_bytes_ == 0 ? send_next() : continue_after({}, &LongRange::send_next);
  }

  void send_chunk(std::string_view fields) {
    call_->send(Writer().message(etcdpb::RangeChunk::kRangeResponse, fields).take());
  }

  const CallPtr call_;
  const keyspace::Keys keys_;
  keyspace::Selection selection_;
  const keyspace::Status status_;
  const bool deletes_, reads_newest_;
  bool is_local_;
  std::string cursor_;
  int64_t count_ = 0, selected_ = 0;         // as in StepReply
  int64_t taken_ = 0;                        // pairs of this pass
  size_t left_bytes_ = 0;                    // of the pairs that are measured and not sent
  std::string totals_;                       // the response without its pairs
  std::multiset<SortedPair, Order> sorted_;  // equal pairs keep the order of their keys
  MemoryCharge memory_;                      // of sorted_
};

}  // namespace

size_t joined_bytes_max(const Call& call) {
  return FAULT_POINT(etcd_range_is_long) ? 1 : call.context.service.budget()->capacity() / 16;
}

void send_long_range(Call& call, Step::What what, const Reply& reply) {
  std::make_shared<LongRange>(call, *read_step(what, call.request), reply)->measure();
}

}  // namespace kahuna::gateway::etcd
