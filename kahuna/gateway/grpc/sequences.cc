// Sequencer. All sequences are persistent, and a request must say so.
#include "kahuna/gateway/grpc/method.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Operations;
using compat::SequenceReply;
using compat::SequenceType;

const SequenceReply kNotPersistent{.type = SequenceType::kInvalidInput, .revision = -1};

std::string written(const compat::Sequence& sequence) {
  return Writer()
      .text(pb::SequenceEntry::kName, sequence.name)
      .number(pb::SequenceEntry::kCurrentValue, sequence.current)
      .number(pb::SequenceEntry::kInitialValue, sequence.initial)
      .number(pb::SequenceEntry::kIncrement, sequence.increment)
      .optional_number(pb::SequenceEntry::kMaxValue, sequence.max)
      .number(pb::SequenceEntry::kRevision, sequence.revision)
      .number(pb::SequenceEntry::kDurability, 1)
      .moment(pb::SequenceEntry::kCreatedAtNode, sequence.created)
      .moment(pb::SequenceEntry::kUpdatedAtNode, sequence.updated)
      .take();
}

std::string written(const SequenceReply& result) {
  Writer reply;
  reply.number(pb::SequenceResponse::kType, static_cast<int64_t>(result.type));
  if (result.sequence) reply.message(pb::SequenceResponse::kSequence, written(*result.sequence));
  return reply.number(pb::SequenceResponse::kRevision, result.revision).take();
}

std::string written_values(const std::string& name, const SequenceReply& result) {
  Writer reply;
  reply.number(pb::SequenceAllocationResponse::kType, static_cast<int64_t>(result.type));
  if (result.type != SequenceType::kSuccess) return reply.take();
  return reply
      .message(pb::SequenceAllocationResponse::kAllocation,
               Writer()
                   .text(pb::SequenceAllocation::kName, name)
                   .number(pb::SequenceAllocation::kStart, result.start)
                   .number(pb::SequenceAllocation::kEnd, result.end)
                   .number(pb::SequenceAllocation::kCount, result.count)
                   .number(pb::SequenceAllocation::kRevision, result.revision)
                   .take())
      .take();
}

std::string create(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::CreateSequenceRequest;
  if (!request.flag(In::kDurability)) return written(kNotPersistent);
  SequenceReply result =
      operations.create_sequence(s, {.name = request.text(In::kName),
                                     .initial = request.number(In::kInitialValue),
                                     .increment = request.number(In::kIncrement),
                                     .max = request.optional_number(In::kMaxValue)});
  result.sequence.reset();
  return written(result);
}

std::string change(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::UpdateSequenceRequest;
  if (!request.flag(In::kDurability)) return written(kNotPersistent);
  return written(
      operations.change_sequence(s, {.name = request.text(In::kName),
                                     .current = request.optional_number(In::kCurrentValue),
                                     .initial = request.optional_number(In::kInitialValue),
                                     .increment = request.optional_number(In::kIncrement),
                                     .max = request.optional_number(In::kMaxValue),
                                     .block_size = request.optional_number(In::kBlockSize),
                                     .removes_max = request.flag(In::kRemoveMaxValue),
                                     .removes_block_size = request.flag(In::kRemoveBlockSize)}));
}

std::string get_sequence(Suspend s, Operations& operations, const Fields& request) {
  if (!request.flag(pb::GetSequenceRequest::kDurability)) return written(kNotPersistent);
  return written(operations.get_sequence(s, request.text(pb::GetSequenceRequest::kName)));
}

std::string remove_sequence(Suspend s, Operations& operations, const Fields& request) {
  if (!request.flag(pb::DeleteSequenceRequest::kDurability)) return written(kNotPersistent);
  SequenceReply result =
      operations.delete_sequence(s, request.text(pb::DeleteSequenceRequest::kName));
  result.sequence.reset();
  return written(result);
}

std::string next(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::NextSequenceRequest;
  const std::string name = request.text(In::kName);
  if (!request.flag(In::kDurability)) return written_values(name, kNotPersistent);
  return written_values(name, operations.take(s, name, 1, request.text(In::kIdempotencyKey)));
}

std::string reserve(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::ReserveSequenceRangeRequest;
  const std::string name = request.text(In::kName);
  if (!request.flag(In::kDurability)) return written_values(name, kNotPersistent);
  return written_values(
      name, operations.take(s, name, request.small(In::kCount), request.text(In::kIdempotencyKey)));
}

constexpr Method kSequenceMethods[] = {
    {"CreateSequence", create},    {"UpdateSequence", change},
    {"GetSequence", get_sequence}, {"DeleteSequence", remove_sequence},
    {"NextSequenceValue", next},   {"ReserveSequenceRange", reserve},
};

}  // namespace

std::span<const Method> sequence_methods() {
  return kSequenceMethods;
}

}  // namespace kahuna::gateway::grpc
