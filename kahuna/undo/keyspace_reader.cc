#include "kahuna/undo/keyspace_reader.h"

#include "kahuna/partition/state/keyspaces.h"

namespace kahuna::undo {
namespace {

using keyspace::Shelf;

template <class T>
Result<T> leading_struct(std::string_view bytes) {
  T value{};
  if (bytes.copy(reinterpret_cast<char*>(&value), sizeof value) == sizeof value) return value;
  return fail(ErrorCode::kDamaged, "a record of the keyspace is malformed");
}

}  // namespace

KeyspaceReader::KeyspaceReader(Source& source, std::string_view name)
    : source_(source),
      root_(partition::position_of(std::string(keyspace::kNamePrefix).append(name))) {}

// The other records have 02 in place of the last byte of the root's position, then their name and 01.
std::string KeyspaceReader::start_of(Shelf shelf) const {
  return keyspace::behind(root_) + keyspace::number_part(status_.id) + static_cast<char>(shelf);
}

Result<> KeyspaceReader::open(Suspend s, std::string_view prefix) {
  Cursor all(source_, {{root_, partition::behind_keyspace(start_of(Shelf::kKey))}});
  return all.visit(s, [&](const Record& record) { return index(record, prefix); });
}

Result<> KeyspaceReader::index(const Record& record, std::string_view prefix) {
  const std::string_view position = record.position;
  const auto name = [&] {
    return position.substr(0, position.size() - 1).substr(root_.size() + keyspace::kShelfBytes);
  };
  if (position == root_) {
    ASSIGN_OR_RETURN(const auto root, leading_struct<keyspace::Root>(record.value));
    if (root.is_writing != 0)
      return fail(
          ErrorCode::kInvalid,
          "the keyspace was in the middle of a large deletion or transaction then; choose a "
          "moment some seconds earlier or later, or another backup");
    if (root.is_destroyed == 0) status_ = root.status;
  } else if (position.starts_with(start_of(Shelf::kKey))) {
    ASSIGN_OR_RETURN(const auto mark, leading_struct<keyspace::Mark>(record.value));
    if (std::string key = keyspace::key_in(name()); key.starts_with(prefix))
      live_.emplace(mark.place, std::move(key));
  } else if (position.starts_with(start_of(Shelf::kLease))) {
    ASSIGN_OR_RETURN(const auto lease, leading_struct<keyspace::LeaseRecord>(record.value));
    if (lease.seconds > 0 && record.deadline)
      leases_[static_cast<int64_t>(keyspace::number_in(name()))] = {lease.seconds,
                                                                    *record.deadline};
  }
  return {};
}

const KeyspaceReader::Lease* KeyspaceReader::lease(int64_t id) const {
  const auto found = leases_.find(id);
  return found == leases_.end() ? nullptr : &found->second;
}

Result<> KeyspaceReader::visit(Suspend s, const std::function<Result<>(keyspace::Pair)>& visitor) {
  if (live_.empty()) return {};
  const std::string start = start_of(Shelf::kChange);
  Cursor changes(source_, {{start, keyspace::behind(start)}});
  return changes.visit(s, [&](Record record) -> Result<> {
    ASSIGN_OR_RETURN(const auto mark, leading_struct<keyspace::Mark>(record.value));
    keyspace::Pair pair = mark.pair(record.value.substr(sizeof mark, mark.key_bytes));
    if (!live_.contains({mark.place, pair.key})) return {};
    pair.value = std::move(record.value.erase(0, sizeof mark + mark.key_bytes));
    return visitor(std::move(pair));
  });
}

}  // namespace kahuna::undo
