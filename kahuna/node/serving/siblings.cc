#include "kahuna/node/serving/siblings.h"

#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {

// The way to one other loop, and the receiver of the responses to its requests.
class Siblings::Sibling final : public Responder {
 public:
  Sibling(Host& host, size_t loop, std::shared_ptr<LoopEntry> entry, size_t bytes_max)
      : from_(host.loops->self()), bytes_max_(bytes_max), outlet_(host, loop, std::move(entry)) {}

  SiblingBatch& batch() {
    SiblingBatch& batch = outlet_.batch();
    batch.from = from_;
    return batch;
  }
  void answer(uint64_t token, Response&& response) override {
    SiblingBatch& next = batch();
    next.response_bytes += memory_of(response) / 2;
    next.responses.emplace_back(token, std::move(response));
  }
  Result<> admit_answer(size_t bytes) const override {
    // A result that was read already is in memory anyway.
    const SiblingBatch* next = outlet_.waiting();
    if (bytes > 0 || !next || next->response_bytes < bytes_max_) return {};
    SOMETIMES(loop_reads_no_more_in_this_turn);
    return fail(ErrorCode::kOverloaded, "more is read at a time than this node answers");
  }

 private:
  const size_t from_, bytes_max_;
  Outlet<SiblingBatch, LoopEntry> outlet_;
};

Siblings::Siblings(Host& host, const Options& options, SharedParts& shared, Shard& shard,
                   Service& service)
    : bytes_max_(options.loop_frame_bytes_max),
      shard_(shard),
      service_(service),
      entry_(*shared.entries[service.loop()]),
      siblings_(shared.entries.size()) {
  service.links().loops = this;
  entry_.receive = [this](SiblingBatch& batch) { receive(batch); };
  for (size_t loop = 0; loop < siblings_.size(); ++loop)
    if (loop != service.loop())
      siblings_[loop] = make_counted<Sibling>(host, loop, shared.entries[loop], bytes_max_);
}

Siblings::~Siblings() {
  entry_.receive = nullptr;
}

Result<> Siblings::send(size_t loop, NodeId via, Token token, Request&& request) {
  SiblingBatch& batch = siblings_[loop]->batch();
  const partition::Command& command = request.command;
  const size_t bytes = command.value.size() + command.body.size() +
                       (command.conditions.if_value ? command.conditions.if_value->size() : 0);
  if (bytes > 0 && batch.request_bytes > 0 && batch.request_bytes + bytes > bytes_max_) {
    SOMETIMES(loop_is_not_given_a_request);
    return fail(ErrorCode::kOverloaded,
                "the event loop of the partition has more to write than it takes at a time");
  }
  batch.request_bytes += bytes;
  request.caller.reset();  // it belongs to this loop, which has checked its rights
  batch.requests.emplace_back(via, token, std::move(request));
  return {};
}

void Siblings::deliver(NodeId peer, const wire::PeerBatch& batch, ByteView bytes) {
  const uint64_t concerned = shard_.loops_of(batch);
  for (size_t loop = 0; loop < siblings_.size(); ++loop) {
    if (!siblings_[loop] || (concerned >> loop & 1) == 0) continue;
    SOMETIMES(peer_has_another_number_of_loops);
    siblings_[loop]->batch().frames.add(peer, as_text(bytes), bytes_max_);
  }
  shard_.receive(peer, batch);
}

void Siblings::receive(SiblingBatch& batch) {
  for (const PeerFrame& frame : batch.frames)
    shard_.receive(frame.peer, *flatbuffers::GetRoot<wire::PeerBatch>(frame.bytes.data()));
  for (auto& [token, response] : batch.responses)
    service_.on_loop_response(token, std::move(response));
  for (SiblingBatch::Sent& sent : batch.requests)
    service_.on_loop_request(sent.via, sent.request, siblings_[batch.from], sent.token);
}

}  // namespace kahuna::node
