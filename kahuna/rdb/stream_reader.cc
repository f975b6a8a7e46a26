// The part of ValueReader for streams: nodes of entries, the counters, and the consumer groups.
#include <algorithm>

#include "kahuna/rdb/value_reader.h"

namespace kahuna::rdb {
namespace {

using collections::StreamId;

constexpr std::string_view kBadStream = "a stream is malformed";

StreamId fixed_id(Input& in) {
  return {in.big(8), in.big(8)};
}

StreamId variable_id(Input& in) {
  return {in.length(), in.length()};
}

}  // namespace

void ValueReader::read_stream(Encoding encoding) {
  repeat([&] {
    const std::string base = text();
    in_.require(base.size() == sizeof(StreamId), kBadStream);
    Input id(base);
    unpack(Packing::kListpack, [&](Packed& packed) { read_stream_node(fixed_id(id), packed); });
  });
  in_.require(in_.length() == stream_entries_ || has_skipped_, kBadStream);
  collections::WholeStream stream;
  stream.history = {.last_id = variable_id(in_), .entries_added = stream_entries_};
  if (encoding >= Encoding::kStreamWithCounts) {
    variable_id(in_);  // of the first entry
    stream.history.max_deleted_id = variable_id(in_);
    stream.history.entries_added = in_.length();
  }
  repeat([&] { stream.groups.push_back(read_group(encoding)); });
  if (encoding >= Encoding::kStreamWithProducers) skip_producers();
  if (in_.is_good()) sink_.on_stream(std::move(stream));
}

// A node begins with its counts, and with names of fields that its entries can share.
void ValueReader::read_stream_node(StreamId base, Packed& packed) {
  const uint64_t live = packed.number(), deleted = packed.number();
  std::vector<std::string> names;
  in_.repeat(packed.number(), [&] { names.push_back(text_in(packed)); });
  in_.require(packed.number() == 0, kBadStream);
  in_.repeat(live + deleted, [&] {
    reserve(sizeof(collections::StreamEntry));
    const uint64_t flags = packed.number();
    const bool shares_names = (flags & kEntryHasNodeFields) != 0;
    collections::StreamEntry entry{{base.ms + packed.number(), base.sequence + packed.number()},
                                   {}};
    in_.repeat(shares_names ? names.size() : packed.number(), [&] {
      if (shares_names) reserve(names[entry.fields.size() / 2].size());
      entry.fields.push_back(shares_names ? names[entry.fields.size() / 2] : text_in(packed));
      entry.fields.push_back(text_in(packed));
    });
    packed.number();  // for reading backwards
    if ((flags & kEntryIsDeleted) != 0 || !in_.is_good()) return;
    ++stream_entries_;
    sink_.on_entry(std::move(entry));
  });
}

collections::WholeGroup ValueReader::read_group(Encoding encoding) {
  reserve(sizeof(collections::WholeGroup));
  collections::WholeGroup group{.name = text(), .last_id = variable_id(in_)};
  if (encoding >= Encoding::kStreamWithCounts)
    group.entries_read = static_cast<int64_t>(in_.length());
  repeat([&] {
    reserve(sizeof(collections::PendingEntry));
    const StreamId id = fixed_id(in_);
    in_.require(group.pending.empty() || group.pending.back().id < id, kBadStream);
    group.pending.push_back({id, "", static_cast<int64_t>(in_.little(8)), in_.length()});
  });
  std::vector<bool> is_owned(group.pending.size());
  repeat([&] {
    collections::StreamConsumer consumer{text(), static_cast<int64_t>(in_.little(8))};
    consumer.active_ms = encoding >= Encoding::kStreamWithActivity
                             ? static_cast<int64_t>(in_.little(8))
                             : consumer.seen_ms;
    read_owned(group, consumer.name, is_owned);
    group.consumers.push_back(std::move(consumer));
  });
  // XNACK leaves an entry without a consumer, and Redis lists it under the empty name.
  if (encoding >= Encoding::kStreamWithReleases && read_owned(group, "", is_owned) > 0 &&
      std::ranges::none_of(group.consumers, [](const auto& each) { return each.name.empty(); }))
    group.consumers.emplace_back();
  in_.require(std::ranges::count(is_owned, false) == 0, kBadStream);
  return group;
}

uint64_t ValueReader::read_owned(collections::WholeGroup& group, std::string_view consumer,
                                 std::vector<bool>& is_owned) {
  // A longer name is refused later, and need not be copied whole for each entry.
  consumer = consumer.substr(0, collections::kStreamNameBytesMax + 1);
  const uint64_t count = in_.length();
  in_.repeat(count, [&] {
    reserve(consumer.size());
    const StreamId id = fixed_id(in_);
    const auto found =
        std::ranges::lower_bound(group.pending, id, {}, &collections::PendingEntry::id);
    const auto index = static_cast<size_t>(found - group.pending.begin());
    in_.require(found != group.pending.end() && found->id == id && !is_owned[index], kBadStream);
    if (!in_.is_good()) return;
    is_owned[index] = true;
    found->consumer = consumer;
  });
  return count;
}

// The state of XADD's option IDMP, which Kahuna does not serve.
void ValueReader::skip_producers() {
  in_.length(), in_.length();  // limits
  repeat([&] {
    text();
    repeat([&] { text(), variable_id(in_); });
  });
  in_.length(), in_.length();  // counters
}

}  // namespace kahuna::rdb
