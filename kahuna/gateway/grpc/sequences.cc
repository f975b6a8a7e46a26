// Sequencer. All sequences are persistent, and a request must say so.
#include "kahuna/gateway/grpc/method.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Operations;
using compat::SequenceReply;
using compat::SequenceType;

const SequenceReply kNotPersistent{.type = SequenceType::kInvalidInput, .revision = -1};

std::string written(const compat::Sequence& sequence) {
  return Writer()
      .text(1, sequence.name)
      .number(2, sequence.current)
      .number(3, sequence.initial)
      .number(4, sequence.increment)
      .optional_number(5, sequence.max)
      .number(6, sequence.revision)
      .number(7, 1)
      .moment(8, sequence.created)
      .moment(11, sequence.updated)
      .take();
}

std::string written(const SequenceReply& result) {
  Writer reply;
  reply.number(2, static_cast<int64_t>(result.type));
  if (result.sequence) reply.message(3, written(*result.sequence));
  return reply.number(4, result.revision).take();
}

std::string written_values(const std::string& name, const SequenceReply& result) {
  Writer reply;
  reply.number(2, static_cast<int64_t>(result.type));
  if (result.type != SequenceType::kSuccess) return reply.take();
  return reply
      .message(3, Writer()
                      .text(1, name)
                      .number(2, result.start)
                      .number(3, result.end)
                      .number(4, result.count)
                      .number(5, result.revision)
                      .take())
      .take();
}

std::string create(Suspend s, Operations& operations, const Fields& request) {
  if (!request.flag(5)) return written(kNotPersistent);
  SequenceReply result = operations.create_sequence(s, {.name = request.text(1),
                                                        .initial = request.number(2),
                                                        .increment = request.number(3),
                                                        .max = request.optional_number(4)});
  result.sequence.reset();
  return written(result);
}

std::string change(Suspend s, Operations& operations, const Fields& request) {
  if (!request.flag(9)) return written(kNotPersistent);
  return written(operations.change_sequence(s, {.name = request.text(1),
                                                .current = request.optional_number(2),
                                                .initial = request.optional_number(4),
                                                .increment = request.optional_number(3),
                                                .max = request.optional_number(5),
                                                .block_size = request.optional_number(7),
                                                .removes_max = request.flag(6),
                                                .removes_block_size = request.flag(8)}));
}

std::string get_sequence(Suspend s, Operations& operations, const Fields& request) {
  if (!request.flag(2)) return written(kNotPersistent);
  return written(operations.get_sequence(s, request.text(1)));
}

std::string remove_sequence(Suspend s, Operations& operations, const Fields& request) {
  if (!request.flag(2)) return written(kNotPersistent);
  SequenceReply result = operations.delete_sequence(s, request.text(1));
  result.sequence.reset();
  return written(result);
}

std::string next(Suspend s, Operations& operations, const Fields& request) {
  const std::string name = request.text(1);
  if (!request.flag(3)) return written_values(name, kNotPersistent);
  return written_values(name, operations.take(s, name, 1, request.text(2)));
}

std::string reserve(Suspend s, Operations& operations, const Fields& request) {
  const std::string name = request.text(1);
  if (!request.flag(4)) return written_values(name, kNotPersistent);
  return written_values(name, operations.take(s, name, request.small(2), request.text(3)));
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
