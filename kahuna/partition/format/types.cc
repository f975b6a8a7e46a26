#include "kahuna/partition/format/types.h"

#include "kahuna/partition/format/split_merge_tables.h"

namespace kahuna::partition {

std::string encode_merges(const Merges& merges) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<split_merge::Range>> absorbed;
    for (const Descriptor& each : merges.absorbed) absorbed.push_back(range_in(builder, each));
    const auto ranges = builder.CreateVector(absorbed);
    std::vector<flatbuffers::Offset<split_merge::Shift>> shifts;
    shifts.reserve(merges.shifts.by_start.size());
    for (const auto& [start, by_ms] : merges.shifts.by_start)
      shifts.push_back(split_merge::CreateShift(builder, bytes_in(builder, start), by_ms));
    return split_merge::CreateMerges(builder, merges.frozen_for, ranges,
                                     shifts.empty() ? 0 : builder.CreateVector(shifts));
  });
}

std::optional<Merges> decode_merges(std::string_view bytes) {
  const auto body = Body<split_merge::Merges>::read(bytes);
  if (!body) return std::nullopt;
  Merges merges{.frozen_for = (*body)->frozen_for()};
  for (const split_merge::Range* each : all((*body)->absorbed()))
    merges.absorbed.push_back(descriptor_of(*each));
  for (const split_merge::Shift* each : all((*body)->shifts()))
    merges.shifts.by_start[text_of(each->start())] = each->by_ms();
  return merges;
}

std::string encode_descriptor(const Descriptor& descriptor) {
  return make_body([&](auto& builder) { return range_in(builder, descriptor); });
}

std::optional<Descriptor> decode_descriptor(std::string_view bytes) {
  const auto body = Body<split_merge::Range>::read(bytes);
  return body ? std::optional(descriptor_of(**body)) : std::nullopt;
}

Descriptor whole_spaces(Descriptor descriptor) {
  descriptor.start = next_space_start(descriptor.start);
  descriptor.end = next_space_start(descriptor.end);
  return descriptor;
}

}  // namespace kahuna::partition
