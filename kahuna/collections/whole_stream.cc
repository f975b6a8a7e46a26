#include "kahuna/collections/whole_stream.h"

#include <charconv>
#include <map>
#include <set>

#include "kahuna/collections/stream_groups.h"

namespace kahuna::collections {
namespace {

using ReservePart = std::function<Result<>(size_t)>;

bool read_id_part(std::string_view text, uint64_t& number) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  if (text.starts_with('+')) text.remove_prefix(1);
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end();
}

std::unexpected<Error> contradiction(const std::string& what) {
  return fail(ErrorCode::kInvalid, "the stream has " + what);
}

std::vector<std::string_view> fields_of(const StreamEntry& entry) {
  return {entry.fields.begin(), entry.fields.end()};
}

Result<> check_whole_group(const WholeGroup& group) {
  RETURN_IF_ERROR(check_stream_name(group.name));
  std::set<std::string_view> names;
  for (const StreamConsumer& consumer : group.consumers) {
    RETURN_IF_ERROR(check_stream_name(consumer.name));
    if (!names.insert(consumer.name).second) return contradiction("a consumer twice");
  }
  std::set<StreamId> ids;
  for (const PendingEntry& entry : group.pending) {
    if (!names.contains(entry.consumer)) return contradiction("a pending entry without a consumer");
    if (!ids.insert(entry.id).second) return contradiction("a pending entry twice");
  }
  return {};
}

Result<WholeGroup> read_whole_group(StreamGroups& groups, const StreamGroups::Group& group,
                                    const ReservePart& reserve) {
  WholeGroup whole{
      .name = group.name, .last_id = group.last_id, .entries_read = group.entries_read};
  if (reserve) RETURN_IF_ERROR(reserve(group.name.size()));
  const auto add_consumer = [&](const StreamConsumer& consumer) -> Result<bool> {
    if (reserve) RETURN_IF_ERROR(reserve(consumer.name.size()));
    whole.consumers.push_back(consumer);
    return true;
  };
  const auto add_pending = [&](const PendingEntry& entry) -> Result<bool> {
    if (reserve) RETURN_IF_ERROR(reserve(entry.consumer.size()));
    whole.pending.push_back(entry);
    return true;
  };
  RETURN_IF_ERROR(groups.visit_consumers(group, add_consumer));
  RETURN_IF_ERROR(groups.visit_pending(group, nullptr, {}, add_pending));
  return whole;
}

Result<> write_whole_group(StreamGroups groups, const WholeGroup& whole) {
  StreamGroups::Group group{whole.name, whole.last_id, whole.entries_read};
  RETURN_IF_ERROR(groups.put(group));
  std::map<std::string_view, StreamGroups::Consumer> consumers;
  for (const StreamConsumer& each : whole.consumers) {
    consumers[each.name] = {each};
    RETURN_IF_ERROR(groups.put_consumer(group, consumers[each.name]));
  }
  for (const PendingEntry& entry : whole.pending)
    RETURN_IF_ERROR(groups.put_pending(group, consumers.at(entry.consumer), entry));
  return {};
}

}  // namespace

std::optional<StreamId> StreamId::read(std::string_view text, uint64_t sequence) {
  StreamId id{.sequence = sequence};
  const size_t dash = text.find('-');
  if (!read_id_part(text.substr(0, dash), id.ms) ||
      (dash != std::string_view::npos && !read_id_part(text.substr(dash + 1), id.sequence)))
    return std::nullopt;
  return id;
}

std::string StreamId::text() const {
  return std::to_string(ms) + "-" + std::to_string(sequence);
}

std::optional<StreamId> StreamId::next() const {
  if (*this == max()) return std::nullopt;
  return StreamId{sequence == UINT64_MAX ? ms + 1 : ms, sequence + 1};
}

std::optional<StreamId> StreamId::previous() const {
  if (*this == StreamId()) return std::nullopt;
  return StreamId{sequence == 0 ? ms - 1 : ms, sequence - 1};
}

Result<WholeStream> read_stream(Storage& storage, std::string_view key, std::string_view value,
                                const ReservePart& reserve) {
  ASSIGN_OR_RETURN(Stream stream, Stream::open(storage, key, value));
  WholeStream whole{.history = stream.history()};
  StreamGroups groups(stream);
  const auto add_entry = [&](StreamId id, Stream::Fields fields) -> Result<bool> {
    if (reserve)
      for (const std::string_view text : fields) RETURN_IF_ERROR(reserve(text.size()));
    whole.entries.push_back({id, {fields.begin(), fields.end()}});
    return true;
  };
  const auto add_group = [&](const StreamGroups::Group& group) -> Result<bool> {
    ASSIGN_OR_RETURN(whole.groups.emplace_back(), read_whole_group(groups, group, reserve));
    return true;
  };
  RETURN_IF_ERROR(stream.visit({}, Direction::kForward, add_entry));
  RETURN_IF_ERROR(groups.visit(add_group));
  return whole;
}

Result<> check_stream(const WholeStream& whole) {
  StreamId last;
  for (const StreamEntry& entry : whole.entries) {
    if (entry.id <= last) return contradiction("ids that do not rise");
    if (entry.fields.empty() || entry.fields.size() % 2 != 0)
      return contradiction("an entry that does not consist of pairs");
    RETURN_IF_ERROR(Stream::check_fields(fields_of(entry)));
    last = entry.id;
  }
  if (last > whole.history.last_id) return contradiction("an entry above its last id");
  std::set<std::string_view> names;
  for (const WholeGroup& group : whole.groups) {
    if (!names.insert(group.name).second) return contradiction("a group twice");
    RETURN_IF_ERROR(check_whole_group(group));
  }
  return {};
}

Result<std::string> write_stream(Storage& storage, std::string_view key, const WholeStream& whole,
                                 std::string_view earlier) {
  RETURN_IF_ERROR(check_stream(whole));
  ASSIGN_OR_RETURN(Stream stream, Stream::open(storage, key, earlier));
  if (const StreamId last = stream.history().last_id;
      whole.entries.empty() ? whole.history.last_id < last : whole.entries.front().id <= last)
    return contradiction("ids that do not rise");
  for (const StreamEntry& entry : whole.entries)
    RETURN_IF_ERROR(stream.append(entry.id, fields_of(entry)));
  stream.set_history(whole.history);
  for (const WholeGroup& group : whole.groups)
    RETURN_IF_ERROR(write_whole_group(StreamGroups(stream), group));
  return stream.save();
}

}  // namespace kahuna::collections
