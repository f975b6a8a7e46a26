#include "kahuna/undo/source.h"

#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::undo {

Record record_of(std::string_view position, const partition::RecordRow& row, LogTime log_time,
                 Time then) {
  Record record{.position = std::string(position),
                .value = std::string(row.value),
                .is_alive = !row.tombstone,
                .type = row.fields.type,
                .lease = row.fields.lease,
                .revision = row.revision,
                .version = row.version};
  if (record.is_alive && row.fields.deadline)
    record.deadline =
        then +
        Duration::millis(static_cast<int64_t>(row.fields.deadline.value() - log_time.value()));
  return record;
}

bool Selection::contains(std::string_view position) const {
  if (position < range.start || (!range.end.empty() && position >= range.end)) return false;
  if (!prefix) return true;
  const std::string name = partition::key_of(position);
  const std::string_view owner = partition::owner_of_page(name);
  const std::string_view key = owner.empty() ? name : owner;
  return !key.empty() && key.starts_with(*prefix) &&
         (!key.starts_with(partition::kReservedPrefix) ||
          partition::split_database(*prefix).database != 0);
}

Result<const Record*> Cursor::peek(Suspend s) {
  while (taken_ == records_.size()) {
    if (is_last_) return nullptr;
    ASSIGN_OR_RETURN(Chunk chunk, source_.read(s, rest_));
    records_ = std::move(chunk.records);
    taken_ = 0;
    is_last_ = chunk.next.empty();
    rest_.range.start = std::move(chunk.next);
  }
  return &records_[taken_];
}

Result<> Cursor::visit(Suspend s, const std::function<Result<>(Record)>& visitor) {
  for (;;) {
    ASSIGN_OR_RETURN(const Record* next, peek(s));
    if (!next) return {};
    if (Record record = take(); record.is_alive) RETURN_IF_ERROR(visitor(std::move(record)));
  }
}

}  // namespace kahuna::undo
