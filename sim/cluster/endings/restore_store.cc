// Writes restored stores to simulated disks, as `kahuna restore` does to real directories.
#include <tuple>

#include "kahuna/backup/restored_state.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/text/encoding.h"
#include "sim/cluster/endings/offline_process.h"
#include "sim/cluster/endings/restore.h"

namespace kahuna::sim {
namespace {

Result<> write_restored_store(OfflineProcess& process, const engine::WriteBatch& rows,
                              const node::Founding& founding) {
  RETURN_IF_ERROR(process.open_engine());
  return process.run([&](Suspend s) -> Result<> {
    OfflineProcess::Parts& parts = process.parts();
    RETURN_IF_ERROR(parts.engine->write(rows));
    RETURN_IF_ERROR(await<Result<>>(s, [&](Done done) { parts.engine->flush(std::move(done)); }));
    ASSIGN_OR_RETURN(parts.journal, journal::Journal::open(
                                        s, process.host(), parts.fibers,
                                        {.segment_bytes = size_t{1} << 20, .batch_bytes_max = 4096},
                                        [](const Error&) {}));
    return parts.identity->found(s, process.host(), founding);
  });
}

// Without deadlines, since a merge converts them to another log time. A lock has some in its value.
auto content_of(std::string_view position, const partition::RecordRow& record) {
  std::string value(record.value);
  if (partition::is_lock(position) && !record.tombstone)
    value = partition::with_deadlines(value, [](LogTime) { return LogTime(); });
  return std::tuple(record.tombstone, record.version, record.revision, value, record.fields.lease,
                    record.fields.type, bool(record.fields.deadline));
}
using RestoredRecords =
    std::map<std::string, decltype(content_of({}, {})), std::less<>>;  // by position

Result<> compare_with_full_backup(RestoredRecords restored, const BackupPages& full) {
  const auto differs = [](const std::string& how, std::string_view position) {
    return fail(ErrorCode::kDamaged,
                "a chain of backups " + how + " " + text::printable(partition::key_of(position)));
  };
  std::erase_if(restored, [](const auto& each) { return std::get<0>(each.second); });
  for (const partition::DumpPage& page : full) {
    ASSIGN_OR_RETURN(const auto records, page.records());
    for (const auto& [position, record] : records) {
      if (record.tombstone) continue;
      const auto found = restored.extract(std::string(position));
      if (!found) return differs("lacks", position);
      if (found.mapped() != content_of(position, record))
        return differs("has another version of", position);
    }
  }
  if (!restored.empty()) return differs("revives", restored.begin()->first);
  return {};
}

}  // namespace

Result<> write_restored_stores(World& world, Cluster& cluster, const std::vector<size_t>& founders,
                               const TakenBackup& backup) {
  std::vector<std::unique_ptr<OfflineProcess>> processes;
  processes.reserve(founders.size());
  for (const size_t node : founders)
    processes.push_back(std::make_unique<OfflineProcess>(world, cluster, node));
  const size_t partitions = world.random("restored-partitions").between(1, 5);
  std::optional<backup::RestoredState> state;
  world.in_turn(cluster.nodes.handle(founders[0]), [&] {
    state.emplace(backup::Target{.directory = {},
                                 .partitions = partitions,
                                 .skipped_numbers = backup.sequences_wait
                                                        ? std::nullopt
                                                        : std::optional(backup.skipped_numbers),
                                 .resets_clock = backup.resets_clock},
                  processes[0]->host());
  });
  CHECK(state.has_value());
  engine::WriteBatch rows;
  RestoredRecords restored;
  const backup::Layers layers(
      [&](std::string_view position) { return restored.contains(position); });
  const auto add = [&](const partition::DumpPage& page, const auto& records, auto read) {
    for (const auto& [position, record] : records)
      restored[std::string(position)] = content_of(position, record);
    return state->add(page, records, read, rows);
  };
  ASSIGN_OR_RETURN(const backup::Chosen chosen, choose_chain(backup.source));
  ASSIGN_OR_RETURN(const Timestamp moment, read_chain(chosen, backup.source.access, layers, add));
  if (moment != backup.at) return fail(ErrorCode::kDamaged, "a restore chooses another moment");
  RETURN_IF_ERROR(compare_with_full_backup(std::move(restored), backup.full));
  state->finish(backup.at, rows);
  node::Founding founding = state->founding();
  for (size_t i = 0; i < founders.size(); ++i) {
    const Nodes::Slot& founder = cluster.nodes[founders[i]];
    RETURN_IF_ERROR(processes[i]->load_identity());
    founding.members.push_back(
        {processes[i]->parts().identity->node(), founder.name, founder.address});
  }
  for (const auto& process : processes)
    RETURN_IF_ERROR(write_restored_store(*process, rows, founding));
  return {};
}

}  // namespace kahuna::sim
