// Reads a chain of backups. Each read verifies the whole chain before it returns a record.
#pragma once

#include "kahuna/backup/restore.h"
#include "kahuna/undo/source.h"

namespace kahuna::undo {

struct BackupChunk {
  Chunk chunk;  // its deadlines count from Time() at `moment`
  Timestamp moment;
};
// Returns about `bytes_max` of memory at most, and one record at least. Blocks.
Result<BackupChunk> read_backup_chunk(const backup::Chosen& chosen, const backup::Access& access,
                                      Selection selection, size_t bytes_max);

class BackupSource final : public Source {
 public:
  static constexpr size_t kChunkBytes = size_t{512} << 20;

  // `host` outlives it. `now` is the cluster's present time.
  BackupSource(Host& host, backup::Chosen chosen, backup::Access access, Timestamp now)
      : host_(host),
        chosen_(std::move(chosen)),
        access_(std::move(access)),
        began_at_(now),
        began_(host.clock->now()) {}

  Result<Chunk> read(Suspend s, const Selection& selection) override;
  Timestamp moment() const override { return chosen_.moment; }

 private:
  Host& host_;
  backup::Chosen chosen_;
  const backup::Access access_;
  const Timestamp began_at_;
  const Time began_;
};

}  // namespace kahuna::undo
