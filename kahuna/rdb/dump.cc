#include "kahuna/rdb/dump.h"

#include <algorithm>
#include <bit>
#include <map>

#include "kahuna/collections/encoding.h"
#include "kahuna/rdb/format.h"
#include "kahuna/rdb/input.h"

namespace kahuna::rdb {
namespace {

using collections::add_big_endian;
using collections::add_little_endian;
using collections::StreamEntry;
using collections::StreamId;

constexpr uint64_t kPlainDumpVersion = 9, kStreamDumpVersion = 10, kExpiringDumpVersion = 12;

void put_length(std::string& out, uint64_t length) {
  if (length < 0x40) return add_big_endian(out, length, 1);
  if (length < 0x4000) return add_big_endian(out, 0x4000 | length, 2);
  out += length <= UINT32_MAX ? '\x80' : '\x81';
  add_big_endian(out, length, length <= UINT32_MAX ? 4 : 8);
}

void put_text(std::string& out, std::string_view text) {
  put_length(out, text.size());
  out += text;
}

void put_fixed_id(std::string& out, StreamId id) {
  add_big_endian(out, id.ms, 8);
  add_big_endian(out, id.sequence, 8);
}

void put_variable_id(std::string& out, StreamId id) {
  put_length(out, id.ms);
  put_length(out, id.sequence);
}

std::string with_trailer(std::string out, uint64_t version) {
  add_little_endian(out, version, kVersionBytes);
  add_little_endian(out, checksum_of(out), kChecksumBytes);
  return out;
}

class ListpackWriter {
 public:
  void add(uint64_t number) {
    const size_t begin = body_.size();
    if (number >= 0x80) body_ += '\xf4';
    add_little_endian(body_, number, number >= 0x80 ? 8 : 1);
    end_entry(body_.size() - begin);
  }
  void add(std::string_view text) {
    const size_t begin = body_.size();
    body_ += static_cast<char>(text.size() < 0x40 ? 0x80 | text.size() : 0xf0);
    if (text.size() >= 0x40) add_little_endian(body_, text.size(), 4);
    body_ += text;
    end_entry(body_.size() - begin);
  }
  void put_into(std::string& out) const {
    const size_t size = kListpackHeadBytes + body_.size() + 1;
    put_length(out, size);
    add_little_endian(out, size, 4);
    add_little_endian(out, std::min<uint64_t>(count_, UINT16_MAX), 2);
    out.append(body_).push_back(static_cast<char>(kPackedEnd));
  }

 private:
  void end_entry(size_t size) {
    int shift = size < 128 ? 0 : size < 16'383 ? 7 : size < 2'097'151 ? 14 : 21;
    body_ += static_cast<char>(size >> shift);
    for (shift -= 7; shift >= 0; shift -= 7) body_ += static_cast<char>((size >> shift) | 0x80);
    ++count_;
  }

  std::string body_;
  uint64_t count_ = 0;
};

// By Redis' default limits of a node.
std::vector<std::span<const StreamEntry>> nodes_of(std::span<const StreamEntry> entries) {
  constexpr size_t kEntriesMax = 100, kBytesMax = 4096;
  std::vector<std::span<const StreamEntry>> nodes;
  for (size_t count = 0; !entries.empty(); entries = entries.subspan(std::exchange(count, 0))) {
    for (size_t bytes = 0; count < std::min(entries.size(), kEntriesMax) && bytes < kBytesMax;
         ++count)
      for (const std::string& text : entries[count].fields) bytes += text.size();
    nodes.push_back(entries.first(count));
  }
  return nodes;
}

bool has_same_names(const StreamEntry& one, const StreamEntry& other) {
  if (one.fields.size() != other.fields.size()) return false;
  for (size_t i = 0; i < one.fields.size(); i += 2)
    if (one.fields[i] != other.fields[i]) return false;
  return true;
}

void put_node(std::string& out, std::span<const StreamEntry> entries) {
  const StreamEntry& first = entries.front();
  ListpackWriter node;
  for (const size_t count : {entries.size(), size_t{0}, first.fields.size() / 2}) node.add(count);
  for (size_t i = 0; i < first.fields.size(); i += 2) node.add(first.fields[i]);
  node.add(uint64_t{0});
  for (const StreamEntry& entry : entries) {
    const bool shares_names = has_same_names(entry, first);
    const size_t pairs = entry.fields.size() / 2;
    node.add(shares_names ? kEntryHasNodeFields : 0);
    node.add(entry.id.ms - first.id.ms);
    node.add(entry.id.sequence - first.id.sequence);
    if (!shares_names) node.add(pairs);
    for (size_t i = 0; i < entry.fields.size(); ++i)
      if (!shares_names || i % 2 == 1) node.add(entry.fields[i]);
    node.add(shares_names ? 3 + pairs : 4 + (2 * pairs));  // the parts above
  }
  put_length(out, sizeof(StreamId));
  put_fixed_id(out, first.id);
  node.put_into(out);
}

void put_group(std::string& out, const collections::WholeGroup& group) {
  put_text(out, group.name);
  put_variable_id(out, group.last_id);
  put_length(out, static_cast<uint64_t>(group.entries_read));
  put_length(out, group.pending.size());
  std::map<std::string_view, std::vector<StreamId>> owned;
  for (const collections::PendingEntry& entry : group.pending) {
    put_fixed_id(out, entry.id);
    add_little_endian(out, static_cast<uint64_t>(entry.delivered_ms), 8);
    put_length(out, entry.deliveries);
    owned[entry.consumer].push_back(entry.id);
  }
  put_length(out, group.consumers.size());
  for (const collections::StreamConsumer& consumer : group.consumers) {
    put_text(out, consumer.name);
    add_little_endian(out, static_cast<uint64_t>(consumer.seen_ms), 8);
    put_length(out, owned[consumer.name].size());
    for (const StreamId id : owned[consumer.name]) put_fixed_id(out, id);
  }
}

Encoding plain_encoding(collections::Type type) {
  switch (type) {
    case collections::Type::kHash: return Encoding::kHash;
    case collections::Type::kList: return Encoding::kList;
    case collections::Type::kSet: return Encoding::kSet;
    case collections::Type::kSortedSet: return Encoding::kSortedSet;
    default: return Encoding::kString;
  }
}

// Redis stores each deadline as its distance from the earliest one, plus 1.
void put_expiring_hash(std::string& out, std::span<const collections::Item> fields) {
  int64_t earliest_ms = INT64_MAX;
  for (const collections::Item& field : fields)
    if (field.expires_ms != 0) earliest_ms = std::min(earliest_ms, field.expires_ms);
  add_little_endian(out, static_cast<uint64_t>(earliest_ms), 8);
  put_length(out, fields.size());
  for (const collections::Item& field : fields) {
    put_length(out, field.expires_ms == 0 ? 0 : field.expires_ms - earliest_ms + 1);
    put_text(out, field.name);
    put_text(out, field.value);
  }
}

void put_items(std::string& out, Encoding encoding, std::span<const collections::Item> items) {
  if (encoding == Encoding::kExpiringHash) return put_expiring_hash(out, items);
  if (encoding != Encoding::kString) put_length(out, items.size());
  for (const collections::Item& item : items) {
    put_text(out, item.name);
    if (encoding == Encoding::kHash || encoding == Encoding::kValkeyExpiringHash)
      put_text(out, item.value);
    if (encoding == Encoding::kValkeyExpiringHash)
      add_little_endian(out, item.expires_ms == 0 ? UINT64_MAX : item.expires_ms, 8);
    if (encoding == Encoding::kSortedSet)
      add_little_endian(out, std::bit_cast<uint64_t>(item.score), 8);
  }
}

void put_stream(std::string& out, const collections::WholeStream& stream) {
  const auto nodes = nodes_of(stream.entries);
  put_length(out, nodes.size());
  for (const auto node : nodes) put_node(out, node);
  put_length(out, stream.entries.size());
  put_variable_id(out, stream.history.last_id);
  put_variable_id(out, stream.entries.empty() ? StreamId() : stream.entries.front().id);
  put_variable_id(out, stream.history.max_deleted_id);
  put_length(out, stream.history.entries_added);
  put_length(out, stream.groups.size());
  for (const collections::WholeGroup& group : stream.groups) put_group(out, group);
}

Encoding encoding_of(collections::Type type, std::span<const collections::Item> items,
                     Dialect dialect) {
  if (type == collections::Type::kStream) return Encoding::kStreamWithCounts;
  if (std::ranges::none_of(items, &collections::Item::expires_ms)) return plain_encoding(type);
  return dialect == Dialect::kValkey ? Encoding::kValkeyExpiringHash : Encoding::kExpiringHash;
}

}  // namespace

void put_number(std::string& out, uint64_t number) {
  put_length(out, number);
}

Encoding put_key(std::string& out, std::string_view name, const WholeValue& value,
                 Dialect dialect) {
  const Encoding encoding = encoding_of(value.type, value.items, dialect);
  out += static_cast<char>(encoding);
  put_text(out, name);
  value.type == collections::Type::kStream ? put_stream(out, value.stream)
                                           : put_items(out, encoding, value.items);
  return encoding;
}

std::string write_dump(collections::Type type, std::span<const collections::Item> items) {
  const Encoding encoding = encoding_of(type, items, Dialect::kRedis);
  std::string out(1, static_cast<char>(encoding));
  put_items(out, encoding, items);
  return with_trailer(std::move(out), encoding == Encoding::kExpiringHash ? kExpiringDumpVersion
                                                                          : kPlainDumpVersion);
}

std::string write_dump(const collections::WholeStream& stream) {
  std::string out(1, static_cast<char>(Encoding::kStreamWithCounts));
  put_stream(out, stream);
  return with_trailer(std::move(out), kStreamDumpVersion);
}

Result<std::string> dump_of(collections::Storage& storage, std::string_view key, std::string value,
                            const std::function<Result<>(size_t)>& reserve) {
  ASSIGN_OR_RETURN(const WholeValue whole, read_whole(storage, key, std::move(value), reserve));
  return whole.type == collections::Type::kStream ? write_dump(whole.stream)
                                                  : write_dump(whole.type, whole.items);
}

}  // namespace kahuna::rdb
