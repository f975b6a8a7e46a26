#include "kahuna/gateway/etcd/codec/protobuf.h"

#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

using keyspace::Field;
using protozero::pbf_writer;

std::unexpected<Failure> refused(Refusal refusal) {
  return std::unexpected(failure_of(refusal));
}

Outcome<> read_selection(const Fields& fields, keyspace::Selection& selection) {
  constexpr uint64_t kDescend = etcdpb::RangeSortOrder::kDescend;
  const auto order = uint64_t(fields.number(etcdpb::Range::kSortOrder)),
             target = uint64_t(fields.number(etcdpb::Range::kSortTarget));
  if (order > kDescend || target > uint64_t(Field::kValue))
    return std::unexpected(Failure{Code::kInvalidArgument, "etcdserver: invalid sort option"});
  selection = {.revision = fields.number(etcdpb::Range::kRevision),
               .limit = fields.number(etcdpb::Range::kLimit),
               .order = Field(target),
               .descending = order == kDescend,
               .keys_only = fields.flag(etcdpb::Range::kKeysOnly),
               .count_only = fields.flag(etcdpb::Range::kCountOnly),
               .modified_min = fields.number(etcdpb::Range::kMinModRevision),
               .modified_max = fields.number(etcdpb::Range::kMaxModRevision),
               .created_min = fields.number(etcdpb::Range::kMinCreateRevision),
               .created_max = fields.number(etcdpb::Range::kMaxCreateRevision)};
  return {};
}

bool read_compare(const Fields& fields, keyspace::Compare& compare) {
  using In = etcdpb::Compare;
  using Relation = keyspace::Compare::Relation;
  const auto relation = uint64_t(fields.number(In::kResult)),
             target = uint64_t(fields.number(In::kTarget));
  if (!fields.is_valid() || relation > uint64_t(Relation::kNotEqual) ||
      target >= uint64_t(Field::kLease))
    return false;
  // The operands have consecutive numbers, in the order of the targets.
  compare = {{fields.text(In::kKey)},
             Field(target + 1),
             Relation(relation),
             fields.number(In::kVersion + target),
             fields.text(In::kValue)};
  for (const std::string_view end : fields.all(In::kRangeEnd)) compare.keys.end = end;
  return true;
}

class StepDecoder {
 public:
  explicit StepDecoder(size_t steps_max) : steps_max_(steps_max) {}

  Outcome<> read(std::string_view message, Step& step, size_t depth) {
    const Fields fields(message);
    if (!fields.is_valid()) return refused(Refusal::kMalformed);
    if (step.what == Step::What::kTxn) return read_txn(fields, step, depth);
    if (step.what == Step::What::kRange) {
      step.keys.key = fields.bytes(etcdpb::Range::kKey);
      step.keys.end = fields.bytes(etcdpb::Range::kRangeEnd);
      return read_selection(fields, step.selection);
    }
    if (step.what == Step::What::kDelete) {
      step.keys.key = fields.bytes(etcdpb::Delete::kKey);
      step.keys.end = fields.bytes(etcdpb::Delete::kRangeEnd);
      step.wants_previous = fields.flag(etcdpb::Delete::kPrevKv);
      return {};
    }
    step.keys.key = fields.bytes(etcdpb::Put::kKey);
    step.value = fields.bytes(etcdpb::Put::kValue);
    step.wants_previous = fields.flag(etcdpb::Put::kPrevKv);
    step.lease = fields.number(etcdpb::Put::kLease);
    step.keeps_value = fields.flag(etcdpb::Put::kIgnoreValue);
    step.keeps_lease = fields.flag(etcdpb::Put::kIgnoreLease);
    return {};
  }

 private:
  Outcome<> read_txn(const Fields& fields, Step& step, size_t depth) {
    if (fields.count() > steps_max_) return refused(Refusal::kTooManySteps);
    const auto compares = fields.all(etcdpb::Txn::kCompare),
               then = fields.all(etcdpb::Txn::kSuccess),
               otherwise = fields.all(etcdpb::Txn::kFailure);
    steps_ += compares.size() + then.size() + otherwise.size();
    if (steps_ > steps_max_ || depth > keyspace::kDepthMax) return refused(Refusal::kTooManySteps);
    for (const std::string_view each : compares)
      if (!read_compare(Fields(each), step.compares.emplace_back()))
        return refused(Refusal::kMalformed);
    if (auto done = read_branch(then, step.then, depth); !done) return done;
    return read_branch(otherwise, step.otherwise, depth);
  }

  Outcome<> read_branch(const std::vector<std::string_view>& messages, std::vector<Step>& steps,
                        size_t depth) {
    for (const std::string_view each : messages) {
      const Fields choice(each);
      grpc::Number number = etcdpb::Step::kRequestTxn;
      while (number > 0 && !choice.has_message(number)) --number;
      if (number == 0)
        return refused(choice.is_valid() ? Refusal::kKeyNotFound : Refusal::kMalformed);
      steps.push_back({.what = Step::What(number - 1)});
      if (auto done = read(choice.bytes(number), steps.back(), depth + 1); !done) return done;
    }
    return {};
  }

  size_t steps_max_, steps_ = 0;
};

// Clients send the filters packed or singly. Each known filter takes one byte. `message` is valid protobuf.
bool read_filters(std::string_view message, WatchRequest& request) {
  std::string filters;
  for (protozero::pbf_reader reader(message.data(), message.size());
       reader.next(etcdpb::Create::kFilters);) {
    if (reader.has_wire_type(protozero::pbf_wire_type::varint))
      filters += char(std::min<uint64_t>(reader.get_uint64(), 2));
    else if (reader.has_wire_type(protozero::pbf_wire_type::length_delimited))
      filters += reader.get_bytes();
    else
      return false;
  }
  request.skips_puts = filters.contains('\0');
  request.skips_deletions = filters.contains('\1');
  return filters.find_first_not_of(std::string_view("\0\1", 2)) == std::string::npos;
}

void add_unless_zero(pbf_writer& to, grpc::Number number, uint64_t value) {
  if (value != 0) to.add_uint64(number, value);
}

}  // namespace

Outcome<Step> read_step(Step::What what, std::string_view message, size_t steps_max) {
  Outcome<Step> step(std::in_place);
  step->what = what;
  if (auto done = StepDecoder(steps_max).read(message, *step, 0); !done)
    step = std::unexpected(done.error());
  return step;
}

Outcome<WatchRequest> read_watch_request(std::string_view message) {
  const Fields choice(message);
  grpc::Number number = etcdpb::Watch::kProgressRequest;
  while (number > 0 && !choice.has_message(number)) --number;
  const Fields fields(choice.bytes(number));
  if (!choice.is_valid() || !fields.is_valid()) return refused(Refusal::kMalformed);
  const auto what = WatchRequest::What(number);
  if (what != WatchRequest::What::kCreate)
    return WatchRequest{what, fields.number(etcdpb::Cancel::kWatchId)};
  WatchRequest request{
      .what = what,
      .id = fields.number(etcdpb::Create::kWatchId),
      .start = fields.number(etcdpb::Create::kStartRevision),
      .keys = {fields.text(etcdpb::Create::kKey), fields.text(etcdpb::Create::kRangeEnd)},
      .wants_progress = fields.flag(etcdpb::Create::kProgressNotify),
      .wants_previous = fields.flag(etcdpb::Create::kPrevKv),
      .takes_fragments = fields.flag(etcdpb::Create::kFragment)};
  if (request.keys.key.empty()) request.keys.key.push_back('\0');
  if (!read_filters(choice.bytes(number), request)) return refused(Refusal::kMalformed);
  return request;
}

Outline::Outline(const Step& step) : what(step.what) {
  for (const Step& inner : step.then) then.emplace_back(inner);
  for (const Step& inner : step.otherwise) otherwise.emplace_back(inner);
}

void add_header(std::string& message, const Header& header) {
  // A nested writer would drop an empty header. Four numbers take less than 128 bytes, so the length is one byte.
  pbf_writer to(message);
  to.add_bytes(etcdpb::Done::kHeader, "");
  const size_t start = message.size();
  add_unless_zero(to, etcdpb::Header::kClusterId, header.cluster);
  add_unless_zero(to, etcdpb::Header::kMemberId, header.member);
  add_unless_zero(to, etcdpb::Header::kRevision, header.revision);
  add_unless_zero(to, etcdpb::Header::kRaftTerm, header.term);
  message[start - 1] = char(message.size() - start);
}

void add_pair(std::string& message, grpc::Number number, const keyspace::Pair& pair) {
  pbf_writer outer(message);
  pbf_writer to(outer, number);
  to.add_bytes(etcdpb::Pair::kKey, pair.key);
  add_unless_zero(to, etcdpb::Pair::kCreateRevision, pair.created);
  add_unless_zero(to, etcdpb::Pair::kModRevision, pair.modified);
  add_unless_zero(to, etcdpb::Pair::kVersion, pair.version);
  if (!pair.value.empty()) to.add_bytes(etcdpb::Pair::kValue, pair.value);
  add_unless_zero(to, etcdpb::Pair::kLease, pair.lease);
}

void add_step_reply(std::string& message, const Outline& outline,
                    const keyspace::StepReply& reply) {
  pbf_writer to(message);
  const bool deletes = outline.what == Step::What::kDelete;
  if (deletes)
    add_unless_zero(to, etcdpb::DeleteReply::kDeleted, reply.count);
  else
    add_unless_zero(to, etcdpb::TxnReply::kSucceeded, reply.succeeded);
  static_assert(etcdpb::RangeReply::kKvs == etcdpb::PutReply::kPrevKv);
  for (const keyspace::Pair& pair : reply.pairs)
    add_pair(message, deletes ? etcdpb::DeleteReply::kPrevKvs : etcdpb::RangeReply::kKvs, pair);
  if (outline.what == Step::What::kRange) {
    add_unless_zero(to, etcdpb::RangeReply::kMore, reply.more);
    add_unless_zero(to, etcdpb::RangeReply::kCount, reply.count);
  }
  const std::vector<Outline>& branch = reply.succeeded ? outline.then : outline.otherwise;
  for (size_t i = 0; i < std::min(branch.size(), reply.replies.size()); ++i) {
    pbf_writer choice(to, etcdpb::TxnReply::kResponses);
    const pbf_writer inner(choice, etcdpb::StepReply::kResponseRange + uint32_t(branch[i].what));
    add_header(message,
               {.revision = branch[i].what == Step::What::kTxn ? 0 : reply.replies[i].revision});
    add_step_reply(message, branch[i], reply.replies[i]);
  }
}

void add_event(std::string& message, const keyspace::Event& event, bool with_previous) {
  pbf_writer outer(message);
  pbf_writer to(outer, etcdpb::WatchReply::kEvents);
  add_unless_zero(to, etcdpb::Event::kType, event.pair.version == 0);
  add_pair(message, etcdpb::Event::kKv, event.pair);
  if (with_previous && event.previous) add_pair(message, etcdpb::Event::kPrevKv, *event.previous);
}

}  // namespace kahuna::gateway::etcd
