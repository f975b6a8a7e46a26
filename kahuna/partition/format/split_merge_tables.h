// Converts descriptors to and from the tables of schemas/split_merge.fbs.
#pragma once

#include "kahuna/partition/format/types.h"
#include "schemas/body.h"
#include "schemas/split_merge_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {

inline flatbuffers::Offset<split_merge::Range> range_in(flatbuffers::FlatBufferBuilder& builder,
                                                        const Descriptor& descriptor) {
  const auto start = bytes_in(builder, descriptor.start);
  const auto end = bytes_in(builder, descriptor.end);
  return split_merge::CreateRange(builder, descriptor.id.value(), descriptor.generation, start,
                                  end);
}

inline Descriptor descriptor_of(const split_merge::Range& range) {
  return {PartitionId(range.id()), range.generation(), text_of(range.start()),
          text_of(range.end())};
}

}  // namespace kahuna::partition
