#include "kahuna/collections/stream_groups.h"

#include <vector>

#include "kahuna/collections/encoding.h"

namespace kahuna::collections {
namespace {

using Group = StreamGroups::Group;
using Consumer = StreamGroups::Consumer;

template <class... Numbers>
std::string varints(Numbers... numbers) {
  std::string out;
  (append_varint(out, static_cast<uint64_t>(numbers)), ...);
  return out;
}

template <class... Numbers>
bool take_varints(std::string_view& in, Numbers&... numbers) {
  uint64_t bits = 0;
  return ((take_varint(in, bits) && (numbers = static_cast<Numbers>(bits), true)) && ...);
}

// No varint is the prefix of another, so each of these prefixes is one range of keys.
std::string groups_prefix() {
  return varints(0);
}
std::string consumers_prefix(const Group& group) {
  return varints(group.number, 'c');
}
std::string pending_prefix(const Group& group) {
  return varints(group.number, 'p');
}
std::string owned_prefix(const Group& group, uint64_t consumer) {
  return varints(group.number, 'o', consumer);
}

Result<Group> read_group(std::string_view name, std::string_view payload) {
  Group group{.name = std::string(name)};
  if (!take_varints(payload, group.number, group.last_id.ms, group.last_id.sequence,
                    group.entries_read))
    return damaged();
  return group;
}

Result<Consumer> read_consumer(std::string_view name, std::string_view payload) {
  Consumer consumer{{.name = std::string(name)}};
  if (!take_varints(payload, consumer.number, consumer.seen_ms, consumer.active_ms))
    return damaged();
  return consumer;
}

Result<PendingEntry> read_pending(StreamId id, std::string_view payload) {
  PendingEntry entry{.id = id};
  uint64_t owner = 0;
  if (!take_varints(payload, owner, entry.delivered_ms, entry.deliveries)) return damaged();
  entry.consumer = payload;
  return entry;
}

}  // namespace

Result<> check_stream_name(std::string_view name) {
  if (name.size() <= kStreamNameBytesMax) return {};
  return fail(ErrorCode::kTooLarge,
              "the name of a group or a consumer is too long: " + std::to_string(name.size()) +
                  " bytes, at most " + std::to_string(kStreamNameBytesMax));
}

Result<StreamGroups::Ranks> StreamGroups::ranks_of(std::string prefix) {
  ASSIGN_OR_RETURN(const Tree::Found first, tree().find(prefix));
  ++prefix.back();  // the last byte of a varint is below 0x80
  ASSIGN_OR_RETURN(const Tree::Found end, tree().find(prefix));
  if (end.rank < first.rank) return damaged();
  return Ranks{first.rank, end.rank - first.rank};
}

Result<uint64_t> StreamGroups::count_prefix(const std::string& prefix) {
  ASSIGN_OR_RETURN(const Ranks ranks, ranks_of(prefix));
  return ranks.count;
}

Result<uint64_t> StreamGroups::erase_prefix(const std::string& prefix) {
  ASSIGN_OR_RETURN(const Ranks ranks, ranks_of(prefix));
  RETURN_IF_ERROR(tree().erase_at(ranks.first, ranks.count));
  return ranks.count;
}

Result<> StreamGroups::walk_prefix(const std::string& prefix, std::string_view from,
                                   const Tree::Visit& visit) {
  const std::string first = prefix + std::string(from);
  return tree().walk({.key = first}, Direction::kForward, [&](const Entry& entry) -> Result<bool> {
    if (!entry.key.starts_with(prefix)) return false;
    RETURN_IF_ERROR(stream_.pages_.storage().spend(work_of_bytes(entry.payload.size())));
    return visit({entry.key.substr(prefix.size()), entry.payload});
  });
}

Result<std::optional<Group>> StreamGroups::find(std::string_view name) {
  ASSIGN_OR_RETURN(const Tree::Found found, tree().find(groups_prefix().append(name)));
  if (!found.payload) return std::nullopt;
  ASSIGN_OR_RETURN(Group group, read_group(name, *found.payload));
  return group;
}

Result<uint64_t> StreamGroups::count() {
  return count_prefix(groups_prefix());
}

Result<> StreamGroups::visit(const Visit<Group>& visit) {
  return walk_prefix(groups_prefix(), {}, [&](const Entry& entry) -> Result<bool> {
    ASSIGN_OR_RETURN(const Group group, read_group(entry.key, entry.payload));
    return visit(group);
  });
}

Result<> StreamGroups::put(Group& group) {
  RETURN_IF_ERROR(check_stream_name(group.name));
  if (group.number == 0) group.number = ++stream_.summary_.numbers;
  return tree().put(
      {groups_prefix() + group.name,
       varints(group.number, group.last_id.ms, group.last_id.sequence, group.entries_read)});
}

Result<> StreamGroups::reposition(Group& group) {
  ++stream_.summary_.version.signals;
  return put(group);
}

Result<> StreamGroups::erase(const Group& group) {
  ++stream_.summary_.version.signals;
  RETURN_IF_ERROR(erase_prefix(varints(group.number)));
  return tree().erase(groups_prefix() + group.name);
}

Result<std::optional<Consumer>> StreamGroups::find_consumer(const Group& group,
                                                            std::string_view name) {
  ASSIGN_OR_RETURN(const Tree::Found found, tree().find(consumers_prefix(group).append(name)));
  if (!found.payload) return std::nullopt;
  ASSIGN_OR_RETURN(Consumer consumer, read_consumer(name, *found.payload));
  return consumer;
}

Result<uint64_t> StreamGroups::count_consumers(const Group& group) {
  return count_prefix(consumers_prefix(group));
}

Result<> StreamGroups::visit_consumers(const Group& group, const Visit<Consumer>& visit) {
  return walk_prefix(consumers_prefix(group), {}, [&](const Entry& entry) -> Result<bool> {
    ASSIGN_OR_RETURN(const Consumer consumer, read_consumer(entry.key, entry.payload));
    return visit(consumer);
  });
}

Result<> StreamGroups::put_consumer(const Group& group, Consumer& consumer) {
  RETURN_IF_ERROR(check_stream_name(consumer.name));
  if (consumer.number == 0) consumer.number = ++stream_.summary_.numbers;
  return tree().put({consumers_prefix(group) + consumer.name,
                     varints(consumer.number, consumer.seen_ms, consumer.active_ms)});
}

Result<uint64_t> StreamGroups::erase_consumer(const Group& group, const Consumer& consumer) {
  const std::string owned = owned_prefix(group, consumer.number);
  std::vector<std::string> keys;
  RETURN_IF_ERROR(walk_prefix(owned, {}, [&](const Entry& entry) {
    keys.push_back(pending_prefix(group).append(entry.key));
    return true;
  }));
  for (const std::string& key : keys) RETURN_IF_ERROR(tree().erase(key));
  RETURN_IF_ERROR(tree().erase(consumers_prefix(group) + consumer.name));
  return erase_prefix(owned);
}

Result<std::optional<PendingEntry>> StreamGroups::find_pending(const Group& group, StreamId id) {
  ASSIGN_OR_RETURN(const Tree::Found found, tree().find(pending_prefix(group) + id_key(id)));
  if (!found.payload) return std::nullopt;
  ASSIGN_OR_RETURN(PendingEntry entry, read_pending(id, *found.payload));
  return entry;
}

Result<uint64_t> StreamGroups::count_pending(const Group& group, const Consumer* owner) {
  return count_prefix(owner ? owned_prefix(group, owner->number) : pending_prefix(group));
}

Result<> StreamGroups::visit_pending(const Group& group, const Consumer* owner, IdRange range,
                                     const Visit<PendingEntry>& visit) {
  const std::string prefix = owner ? owned_prefix(group, owner->number) : pending_prefix(group);
  return walk_prefix(prefix, id_key(range.first), [&](Entry entry) -> Result<bool> {
    StreamId id;
    if (!take_id_key(entry.key, id)) return damaged();
    if (id > range.last) return false;
    if (owner) {
      ASSIGN_OR_RETURN(const Tree::Found found, tree().find(pending_prefix(group) + id_key(id)));
      entry.payload = found.payload.value_or("");
    }
    ASSIGN_OR_RETURN(const PendingEntry pending, read_pending(id, entry.payload));
    return visit(pending);
  });
}

Result<IdRange> StreamGroups::pending_range(const Group& group) {
  const std::string prefix = pending_prefix(group);
  const auto read_id = [&](uint64_t rank, StreamId& id) {
    return tree().walk({.rank = rank}, Direction::kForward, [&](Entry entry) -> Result<bool> {
      std::string_view skipped;
      if (!take_bytes(entry.key, prefix.size(), skipped) || !take_id_key(entry.key, id))
        return damaged();
      return false;
    });
  };
  ASSIGN_OR_RETURN(const Ranks ranks, ranks_of(prefix));
  IdRange range;
  RETURN_IF_ERROR(read_id(ranks.first, range.first));
  RETURN_IF_ERROR(read_id(ranks.first + ranks.count - 1, range.last));
  return range;
}

Result<uint64_t> StreamGroups::owner_of(const Group& group, StreamId id) {
  ASSIGN_OR_RETURN(Tree::Found found, tree().find(pending_prefix(group) + id_key(id)));
  uint64_t owner = 0;
  if (found.payload && !take_varint(*found.payload, owner)) return damaged();
  return owner;
}

Result<> StreamGroups::put_pending(const Group& group, const Consumer& owner,
                                   const PendingEntry& entry) {
  ASSIGN_OR_RETURN(const uint64_t before, owner_of(group, entry.id));
  const std::string id = id_key(entry.id);
  if (before != owner.number) {
    if (before != 0) RETURN_IF_ERROR(tree().erase(owned_prefix(group, before) + id));
    RETURN_IF_ERROR(tree().put({.key = owned_prefix(group, owner.number) + id}));
  }
  return tree().put({pending_prefix(group) + id,
                     varints(owner.number, entry.delivered_ms, entry.deliveries) + owner.name});
}

Result<bool> StreamGroups::erase_pending(const Group& group, StreamId id) {
  ASSIGN_OR_RETURN(const uint64_t owner, owner_of(group, id));
  if (owner == 0) return false;
  RETURN_IF_ERROR(tree().erase(owned_prefix(group, owner) + id_key(id)));
  RETURN_IF_ERROR(tree().erase(pending_prefix(group) + id_key(id)));
  return true;
}

}  // namespace kahuna::collections
