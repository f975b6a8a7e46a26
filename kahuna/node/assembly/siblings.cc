#include "kahuna/node/assembly/siblings.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// SIB2. `own` bytes of one client are to join the `all` of a batch.
bool has_room(size_t all, size_t own, size_t bytes_max) {
  constexpr size_t kSmallShare = 512;
  return all < bytes_max || (all < 2 * bytes_max && own <= bytes_max / kSmallShare);
}

// SIB3. The charge of its request covers a small response.
size_t transit_bytes(size_t memory) {
  constexpr size_t kSmallBytes = 1024;
  return memory > kSmallBytes ? memory : 0;
}

// Requests and responses are large, and a list that grows moves them all. So a new list begins with
// room for as many as the last one had, which `length` remembers.
template <class Item, class... Parts>
void append_item(std::vector<Item>& list, size_t& length, Parts&&... parts) {
  constexpr size_t kReservedMax = 64;
  if (list.empty()) list.reserve(std::bit_ceil(std::min(length, kReservedMax)));
  list.emplace_back(std::forward<Parts>(parts)...);
  length = list.size();
}

}  // namespace

// The way to one other loop.
class Siblings::Sibling final : public Counted {
 public:
  Sibling(Host& host, size_t loop, const SharedParts& shared,
          std::shared_ptr<MemoryBudget::Totals> transit)
      : from_(host.loops->self()),
        transit_(std::move(transit)),
        outlet_(host, loop, shared.entries[loop]) {}

  SiblingBatch& batch() {
    SiblingBatch& batch = outlet_.batch();
    batch.from = from_;
    return batch;
  }
  void request(NodeId via, Token token, Request&& sent, const void* client) {
    append_item(batch().requests, requests_, via, token, std::move(sent), client);
  }
  void respond(Token token, Response&& response) {
    SiblingBatch& next = batch();
    const size_t memory = memory_of(response);
    next.response_bytes += memory / 2;
    next.response_charge.add(transit_, transit_bytes(memory));
    append_item(next.responses, responses_, token, std::move(response));
  }
  // Of this loop's responses to all others.
  size_t bytes_in_transit() const { return transit_->used; }
  size_t response_bytes() const {
    const SiblingBatch* next = outlet_.waiting();
    return next ? next->response_bytes : 0;
  }

 private:
  const size_t from_;
  const std::shared_ptr<MemoryBudget::Totals> transit_;
  Outlet<SiblingBatch, LoopEntry> outlet_;
  size_t requests_ = 0, responses_ = 0;  // in the latest batch that had any
};

// Receives the responses to the requests that one client of another loop has sent in a row.
class Siblings::Client final : public Responder {
 public:
  Client(CountedPtr<Sibling> sibling, size_t bytes_max, size_t transit_max)
      : sibling_(std::move(sibling)), bytes_max_(bytes_max), transit_max_(transit_max) {}

  void answer(uint64_t token, Response&& response) override {
    sibling_->respond(token, std::move(response));
  }
  Result<> admit_answer(size_t bytes) const override {
    read_bytes_ += bytes / 2;
    if (has_room(sibling_->response_bytes(), read_bytes_, bytes_max_) &&
        (transit_bytes(bytes) == 0 ||
         has_room(sibling_->bytes_in_transit(), read_bytes_, transit_max_)))
      return {};
    SOMETIMES(loop_reads_no_more_in_this_turn);
    return fail(ErrorCode::kOverloaded, "too many reads are in flight on this node");
  }

 private:
  const CountedPtr<Sibling> sibling_;
  const size_t bytes_max_, transit_max_;
  mutable size_t read_bytes_ = 0;
};

Siblings::Siblings(Host& host, const SharedOptions& options, SharedParts& shared, Shard& shard,
                   Service& service)
    : bytes_max_(options.loop_frame_bytes_max),
      transit_max_(service.budget()->capacity() / 4 / shared.entries.size()),
      shard_(shard),
      service_(service),
      entry_(*shared.entries[service.view().loop()]),
      siblings_(shared.entries.size()) {
  service.links().loops = this;
  entry_.receive = [this](SiblingBatch& batch) { receive(batch); };
  const auto transit = std::make_shared<MemoryBudget::Totals>();
  for (size_t loop = 0; loop < siblings_.size(); ++loop)
    if (loop != service.view().loop())
      siblings_[loop] = make_counted<Sibling>(host, loop, shared, transit);
}

Siblings::~Siblings() {
  entry_.receive = nullptr;
}

Result<> Siblings::send(size_t loop, NodeId via, Token token, Request&& request,
                        const void* client) {
  SiblingBatch& batch = siblings_[loop]->batch();
  const partition::Command& command = request.command;
  const size_t bytes = command.value.size() + command.body.size() +
                       (command.conditions.if_value ? command.conditions.if_value->size() : 0);
  if (bytes > 0 && !has_room(batch.request_bytes, bytes, bytes_max_)) {
    SOMETIMES(loop_is_not_given_a_request);
    return fail(ErrorCode::kOverloaded, "the write queue of the partition's event loop is full");
  }
  batch.request_bytes += bytes;
  request.caller.reset();  // it belongs to this loop, which has checked its rights
  siblings_[loop]->request(via, token, std::move(request), client);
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
  for (auto& [token, response] : batch.responses) {
    batch.response_charge.release(transit_bytes(memory_of(response)));
    service_.on_loop_response(token, std::move(response));
  }
  CountedPtr<Client> client;
  const void* previous = nullptr;
  for (SiblingBatch::Sent& sent : batch.requests) {
    if (!sent.client || sent.client != previous)
      client = make_counted<Client>(siblings_[batch.from], bytes_max_, transit_max_);
    previous = sent.client;
    service_.on_loop_request(sent.via, sent.request, client, sent.token);
  }
}

}  // namespace kahuna::node
