#include "kahuna/keyspace/messages.h"

#include "kahuna/keyspace/uploads.h"
#include "schemas/body.h"
#include "schemas/keyspace_generated.h"
#include "schemas/tables.h"

namespace kahuna::keyspace {
namespace {

using Builder = flatbuffers::FlatBufferBuilder;
using flatbuffers::Offset;

template <class Item, class Write>
auto list_in(Builder& b, const std::vector<Item>& items, Write write) {
  std::vector<decltype(write(b, items[0]))> written;
  for (const Item& item : items) written.push_back(write(b, item));
  return items.empty() ? decltype(b.CreateVector(written))() : b.CreateVector(written);
}

Offset<tables::Pair> pair_in(Builder& b, const Pair& pair) {
  const auto key = bytes_in(b, pair.key), value = bytes_in(b, pair.value);
  return tables::CreatePair(b, key, value, pair.created, pair.modified, pair.version, pair.lease);
}

Pair pair_in_table(const tables::Pair& t) {
  return {text_of(t.key()), text_of(t.value()), t.created(), t.modified(), t.version(), t.lease()};
}

Offset<tables::Compare> compare_in(Builder& b, const Compare& c) {
  const auto key = bytes_in(b, c.keys.key), end = bytes_in(b, c.keys.end),
             value = bytes_in(b, c.value);
  return tables::CreateCompare(b, key, end, uint8_t(c.field), uint8_t(c.relation), c.number, value);
}

void flatten(Builder& b, const Step& step, std::vector<Offset<tables::Step>>& list) {
  const auto key = bytes_in(b, step.keys.key), end = bytes_in(b, step.keys.end),
             value = bytes_in(b, step.value);
  const auto compares = list_in(b, step.compares, compare_in);
  const Selection& s = step.selection;
  list.push_back(tables::CreateStep(
      b, uint8_t(step.what), key, end, value, step.lease, step.wants_previous, step.keeps_value,
      step.keeps_lease, s.revision, s.limit, uint8_t(s.order), s.descending, s.keys_only,
      s.count_only, s.modified_min, s.modified_max, s.created_min, s.created_max, compares,
      step.then.size(), step.otherwise.size()));
  for (const Step& inner : step.then) flatten(b, inner, list);
  for (const Step& inner : step.otherwise) flatten(b, inner, list);
}

void flatten(Builder& b, const StepReply& reply, std::vector<Offset<tables::StepReply>>& list) {
  list.push_back(tables::CreateStepReply(b, reply.revision, list_in(b, reply.pairs, pair_in),
                                         reply.count, reply.selected, reply.more, reply.succeeded,
                                         reply.replies.size()));
  for (const StepReply& inner : reply.replies) flatten(b, inner, list);
}

// Reads the tree of steps from their list.
class StepReader {
 public:
  StepReader(const tables::Request& request, size_t bytes)
      : list_(request.steps()), bytes_left_(int64_t(bytes)) {}

  bool read(Step& step, size_t depth = 0) {
    if (!list_ || next_ == list_->size() || depth > kDepthMax) return false;
    const tables::Step& t = *list_->Get(next_++);
    step = {Step::What(t.what()),
            {copy(t.key()), copy(t.end())},
            copy(t.value()),
            t.lease(),
            t.wants_previous(),
            t.keeps_value(),
            t.keeps_lease(),
            {t.revision(), t.limit(), Field(t.order()), t.descending(), t.keys_only(),
             t.count_only(), t.modified_min(), t.modified_max(), t.created_min(), t.created_max()}};
    for (const tables::Compare* c : all(t.compares()))
      step.compares.push_back({{copy(c->key()), copy(c->end())},
                               Field(c->field()),
                               Compare::Relation(c->relation()),
                               c->number(),
                               copy(c->value())});
    while (step.then.size() < t.then())
      if (!read(step.then.emplace_back(), depth + 1)) return false;
    while (step.otherwise.size() < t.otherwise())
      if (!read(step.otherwise.emplace_back(), depth + 1)) return false;
    return bytes_left_ >= 0;
  }

 private:
  // Tables may share bytes, so a small body could stand for gigabytes.
  std::string copy(const flatbuffers::Vector<uint8_t>* bytes) {
    bytes_left_ -= int64_t(view_of(bytes).size());
    return bytes_left_ < 0 ? std::string() : text_of(bytes);
  }

  const flatbuffers::Vector<Offset<tables::Step>>* list_;
  uint32_t next_ = 0;
  int64_t bytes_left_;
};

bool unflatten(const tables::Reply& from, uint32_t& next, StepReply& reply, size_t depth) {
  if (!from.steps() || next == from.steps()->size() || depth > kDepthMax) return false;
  const tables::StepReply& t = *from.steps()->Get(next++);
  reply = {t.revision(), {}, t.count(), t.selected(), t.more(), t.succeeded()};
  for (const tables::Pair* pair : all(t.pairs())) reply.pairs.push_back(pair_in_table(*pair));
  while (reply.replies.size() < t.replies())
    if (!unflatten(from, next, reply.replies.emplace_back(), depth + 1)) return false;
  return true;
}

// An uploaded transaction and its reply have more tables than Body::read() accepts.
template <class Table>
std::optional<Body<Table>> read_body(std::string_view bytes) {
  if (bytes.size() < Body<Table>::kTablesMax) return Body<Table>::read(bytes);
  const bool is_aligned = reinterpret_cast<uintptr_t>(bytes.data()) % sizeof(int64_t) == 0;
  const std::string copy(is_aligned ? std::string_view() : bytes);
  flatbuffers::Verifier verifier(
      reinterpret_cast<const uint8_t*>(is_aligned ? bytes.data() : copy.data()), bytes.size(),
      /*max_depth=*/8, kUploadStepsMax + 2);
  if (!verifier.VerifyBuffer<Table>(nullptr)) return std::nullopt;
  return Body<Table>::read_again(bytes);
}

template <class Table>
std::string finished(Builder& b, Offset<Table> root) {
  b.Finish(root);
  return {reinterpret_cast<const char*>(b.GetBufferPointer()), b.GetSize()};
}

}  // namespace

std::string encode(const Request& request) {
  Builder b;
  std::vector<Offset<tables::Step>> list;
  flatten(b, request.step, list);
  const auto steps = b.CreateVector(list);
  const auto leases = list_in(b, request.leases, [](Builder&, int64_t id) { return id; });
  const auto loaded = list_in(b, request.loaded, [](Builder& to, const Loaded& each) {
    return tables::CreateLoaded(to, pair_in(to, each.pair), each.order);
  });
  return finished(b,
                  tables::CreateRequest(b, uint8_t(request.what), steps, request.revision, leases,
                                        request.seconds, bytes_in(b, request.cursor), loaded));
}

std::optional<Request> decode_request(std::string_view body) {
  const auto table = read_body<tables::Request>(body);
  if (!table) return std::nullopt;
  const tables::Request& t = **table;
  Request request{.what = Request::What(t.what()),
                  .revision = t.revision(),
                  .seconds = t.seconds(),
                  .cursor = text_of(t.cursor())};
  if (!StepReader(t, body.size()).read(request.step)) return std::nullopt;
  size_t bytes = 0;
  for (const tables::Loaded* each : all(t.loaded())) {
    if (!each->pair()) return std::nullopt;
    bytes += view_of(each->pair()->key()).size() + view_of(each->pair()->value()).size();
    if (bytes > body.size()) return std::nullopt;
    request.loaded.push_back({pair_in_table(*each->pair()), each->order()});
  }
  if (t.leases() && t.leases()->size() > 0) {
    // The verifier does not look at the alignment of a vector's numbers.
    request.leases.resize(t.leases()->size());
    std::memcpy(request.leases.data(), t.leases()->Data(), request.leases.size() * sizeof(int64_t));
  }
  return request;
}

std::string encode(const Reply& reply) {
  Builder b;
  std::vector<Offset<tables::StepReply>> list;
  flatten(b, reply.step, list);
  const auto steps = b.CreateVector(list);
  const auto leases = list_in(b, reply.leases, [](Builder& to, const Lease& lease) {
    return tables::CreateLease(to, lease.id, lease.granted_seconds, lease.left_seconds);
  });
  const auto events = list_in(b, reply.events, [](Builder& to, const Event& event) {
    const auto pair = pair_in(to, event.pair);
    return tables::CreateEvent(to, pair, event.previous ? pair_in(to, *event.previous) : 0);
  });
  const Status& s = reply.status;
  return finished(
      b, tables::CreateReply(b, uint8_t(reply.refusal), s.id, s.revision, s.compacted, s.term,
                             s.keys, s.bytes, s.history_seconds, steps, leases, events,
                             reply.through, bytes_in(b, reply.cursor), reply.restored));
}

std::optional<Reply> decode_reply(std::string_view body) {
  const auto table = read_body<tables::Reply>(body);
  if (!table) return std::nullopt;
  const tables::Reply& t = **table;
  Reply reply{.refusal = Refusal(t.refusal()),
              .status = {t.id(), t.revision(), t.compacted(), t.term(), t.keys(), t.bytes(),
                         t.history_seconds()},
              .through = t.through(),
              .cursor = text_of(t.cursor()),
              .restored = t.restored()};
  uint32_t next = 0;
  if (!unflatten(t, next, reply.step, 0)) return std::nullopt;
  for (const tables::Lease* lease : all(t.leases()))
    reply.leases.push_back({lease->id(), lease->granted_seconds(), lease->left_seconds()});
  for (const tables::Event* event : all(t.events())) {
    if (!event->pair()) return std::nullopt;
    reply.events.push_back({pair_in_table(*event->pair())});
    if (event->previous()) reply.events.back().previous = pair_in_table(*event->previous());
  }
  return reply;
}

}  // namespace kahuna::keyspace
