#include "kahuna/undo/backup_source.h"

#include <algorithm>
#include <map>

#include "kahuna/backup/take.h"
#include "kahuna/client/keys.h"

namespace kahuna::undo {

Result<BackupChunk> read_backup_chunk(const backup::Chosen& chosen, const backup::Access& access,
                                      Selection selection, size_t bytes_max) {
  std::map<std::string, Record, std::less<>> found;
  BackupChunk result;
  size_t bytes = 0;
  const auto bytes_of = [](const Record& record) {
    return (2 * (sizeof record + record.position.size())) + record.value.size();
  };
  const auto add = [&](const partition::DumpPage& page, const partition::DumpPage::Records& rows,
                       backup::PageTime read) -> Result<> {
    for (const auto& [position, row] : rows) {
      if (!selection.contains(position)) continue;
      Record record =
          record_of(position, row, page.log_time, Time() + Duration::millis(read.late_ms));
      bytes += bytes_of(record);
      found.emplace(position, std::move(record));
      // The range only shrinks, so an older backup cannot add a record whose successor was dropped.
      while (bytes > bytes_max && found.size() > 1) {
        const auto last = found.extract(std::prev(found.end()));
        bytes -= bytes_of(last.mapped());
        result.chunk.next = selection.range.end = last.key();
      }
    }
    return {};
  };
  const auto has = [&](std::string_view position) -> Result<bool> {
    return found.contains(position);
  };
  ASSIGN_OR_RETURN(result.moment, backup::read_chain(chosen, access, backup::Layers(has), add));
  result.chunk.records.reserve(found.size());
  for (auto& [position, record] : found) result.chunk.records.push_back(std::move(record));
  return result;
}

Result<Chunk> BackupSource::read(Suspend s, const Selection& selection) {
  const auto work = [chosen = chosen_, access = access_, selection] {
    return read_backup_chunk(chosen, access, selection, kChunkBytes);
  };
  ASSIGN_OR_RETURN(BackupChunk found, backup::off_loop(s, host_, work));
  chosen_.moment = found.moment;
  // A backup of another cluster may be dated in this one's future.
  const auto age_ms =
      static_cast<int64_t>(client::millis_of(began_at_) - client::millis_of(found.moment));
  const Time then = began_ - Duration::millis(std::max<int64_t>(age_ms, 0));
  for (Record& record : found.chunk.records)
    if (record.deadline) record.deadline = then + (*record.deadline - Time());
  return std::move(found.chunk);
}

}  // namespace kahuna::undo
