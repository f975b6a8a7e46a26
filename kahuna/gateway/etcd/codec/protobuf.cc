#include "kahuna/gateway/etcd/codec/protobuf.h"

#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

namespace kahuna::gateway::etcd {
namespace {

using keyspace::Field;
using protozero::pbf_writer;

std::unexpected<Failure> refused(Refusal refusal) {
  return std::unexpected(failure_of(refusal));
}

Outcome<> read_selection(const Fields& fields, keyspace::Selection& selection) {
  constexpr uint64_t kDescend = 2;
  const auto order = uint64_t(fields.number(5)), target = uint64_t(fields.number(6));
  if (order > kDescend || target > uint64_t(Field::kValue))
    return std::unexpected(Failure{Code::kInvalidArgument, "etcdserver: invalid sort option"});
  selection = {.revision = fields.number(4),
               .limit = fields.number(3),
               .order = Field(target),
               .descending = order == kDescend,
               .keys_only = fields.flag(8),
               .count_only = fields.flag(9),
               .modified_min = fields.number(10),
               .modified_max = fields.number(11),
               .created_min = fields.number(12),
               .created_max = fields.number(13)};
  return {};
}

bool read_compare(const Fields& fields, keyspace::Compare& compare) {
  using Relation = keyspace::Compare::Relation;
  const auto relation = uint64_t(fields.number(1)), target = uint64_t(fields.number(2));
  if (!fields.is_valid() || relation > uint64_t(Relation::kNotEqual) ||
      target >= uint64_t(Field::kLease))
    return false;
  // The operands stand at the numbers 4 to 8, in the order of the targets.
  compare = {{fields.text(3)},
             Field(target + 1),
             Relation(relation),
             fields.number(4 + target),
             fields.text(7)};
  for (const std::string_view end : fields.all(64)) compare.keys.end = end;
  return true;
}

class StepDecoder {
 public:
  Outcome<> read(std::string_view message, Step& step, size_t depth) {
    const Fields fields(message);
    if (!fields.is_valid()) return refused(Refusal::kMalformed);
    if (step.what == Step::What::kTxn) return read_txn(fields, step, depth);
    step.keys.key = fields.bytes(1);
    (step.what == Step::What::kPut ? step.value : step.keys.end) = fields.bytes(2);
    if (step.what == Step::What::kRange) return read_selection(fields, step.selection);
    step.wants_previous = fields.flag(step.what == Step::What::kPut ? 4 : 3);
    if (step.what == Step::What::kDelete) return {};
    step.lease = fields.number(3);
    step.keeps_value = fields.flag(5);
    step.keeps_lease = fields.flag(6);
    return {};
  }

 private:
  Outcome<> read_txn(const Fields& fields, Step& step, size_t depth) {
    const auto compares = fields.all(1), then = fields.all(2), otherwise = fields.all(3);
    steps_ += compares.size() + then.size() + otherwise.size();
    if (steps_ > keyspace::kStepsMax || depth > keyspace::kDepthMax)
      return refused(Refusal::kTooManySteps);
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
      grpc::Number number = 4;
      while (number > 0 && !choice.has_message(number)) --number;
      if (number == 0)
        return refused(choice.is_valid() ? Refusal::kKeyNotFound : Refusal::kMalformed);
      steps.push_back({.what = Step::What(number - 1)});
      if (auto done = read(choice.bytes(number), steps.back(), depth + 1); !done) return done;
    }
    return {};
  }

  size_t steps_ = 0;
};

// Clients send the filters packed or singly. Each known filter takes one byte. `message` is valid protobuf.
bool read_filters(std::string_view message, WatchRequest& request) {
  std::string filters;
  for (protozero::pbf_reader reader(message.data(), message.size()); reader.next(5);) {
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

Outcome<Step> read_step(Step::What what, std::string_view message) {
  Outcome<Step> step(std::in_place);
  step->what = what;
  if (auto done = StepDecoder().read(message, *step, 0); !done)
    step = std::unexpected(done.error());
  return step;
}

Outcome<WatchRequest> read_watch_request(std::string_view message) {
  const Fields choice(message);
  grpc::Number number = 3;
  while (number > 0 && !choice.has_message(number)) --number;
  const Fields fields(choice.bytes(number));
  if (!choice.is_valid() || !fields.is_valid()) return refused(Refusal::kMalformed);
  const auto what = WatchRequest::What(number);
  if (what != WatchRequest::What::kCreate) return WatchRequest{what, fields.number(1)};
  WatchRequest request{.what = what,
                       .id = fields.number(7),
                       .start = fields.number(3),
                       .keys = {fields.text(1), fields.text(2)},
                       .wants_progress = fields.flag(4),
                       .wants_previous = fields.flag(6),
                       .takes_fragments = fields.flag(8)};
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
  to.add_bytes(1, "");
  const size_t start = message.size();
  add_unless_zero(to, 1, header.cluster);
  add_unless_zero(to, 2, header.member);
  add_unless_zero(to, 3, header.revision);
  add_unless_zero(to, 4, header.term);
  message[start - 1] = char(message.size() - start);
}

void add_pair(std::string& message, grpc::Number number, const keyspace::Pair& pair) {
  pbf_writer outer(message);
  pbf_writer to(outer, number);
  to.add_bytes(1, pair.key);
  add_unless_zero(to, 2, pair.created);
  add_unless_zero(to, 3, pair.modified);
  add_unless_zero(to, 4, pair.version);
  if (!pair.value.empty()) to.add_bytes(5, pair.value);
  add_unless_zero(to, 6, pair.lease);
}

void add_step_reply(std::string& message, const Outline& outline,
                    const keyspace::StepReply& reply) {
  pbf_writer to(message);
  const bool deletes = outline.what == Step::What::kDelete;
  add_unless_zero(to, 2, deletes ? reply.count : int64_t(reply.succeeded));
  for (const keyspace::Pair& pair : reply.pairs) add_pair(message, deletes ? 3 : 2, pair);
  if (outline.what == Step::What::kRange) {
    add_unless_zero(to, 3, reply.more);
    add_unless_zero(to, 4, reply.count);
  }
  const std::vector<Outline>& branch = reply.succeeded ? outline.then : outline.otherwise;
  for (size_t i = 0; i < std::min(branch.size(), reply.replies.size()); ++i) {
    pbf_writer choice(to, 3);
    const pbf_writer inner(choice, uint32_t(branch[i].what) + 1);
    add_header(message,
               {.revision = branch[i].what == Step::What::kTxn ? 0 : reply.replies[i].revision});
    add_step_reply(message, branch[i], reply.replies[i]);
  }
}

void add_event(std::string& message, const keyspace::Event& event, bool with_previous) {
  pbf_writer outer(message);
  pbf_writer to(outer, 11);
  add_unless_zero(to, 1, event.pair.version == 0);
  add_pair(message, 2, event.pair);
  if (with_previous && event.previous) add_pair(message, 3, *event.previous);
}

}  // namespace kahuna::gateway::etcd
