#include "kahuna/node/replica/state/load_meter.h"

#include "kahuna/partition/format/rows.h"

namespace kahuna::node {

std::optional<Shape> LoadMeter::report(Group& group, engine::Engine& engine, bool always) {
  const raft::Replica& replica = group.replica;
  Load& load = group.load.own_;
  // The engine's estimate is best after a flush.
  const auto mark = engine.flushed().find(group.id);
  const Index flushed = mark == engine.flushed().end() ? Index() : mark->second.index;
  const auto bytes = [&] {
    const engine::RowRange records = partition::rows_of(group.state.descriptor()).front();
    return engine.approximate_bytes(records.first, records.second) + group.state.unsaved_bytes();
  };
  // A compaction may shrink an idle partition. So a large one is measured again now and then.
  constexpr uint32_t kReportsBetweenLooks = 10;
  const bool has_shrunk = load.reported_bytes > partition::kValueBytesMax &&
                          ++load.reports % kReportsBetweenLooks == 0 &&
                          bytes() < load.reported_bytes / 4 * 3;
  const Ephemeral* store = group.leadership->ephemeral->store.get();
  const uint64_t ephemeral_bytes = store ? store->bytes() : 0;
  if (has_shrunk || load.reported_applied != group.applied() || load.reported_flushed != flushed) {
    load.reported_bytes = bytes();
  } else if (!always && load.reported_requests == load.requests &&
             load.reported_ephemeral_bytes == ephemeral_bytes) {
    return std::nullopt;
  }
  load.reported_applied = group.applied();
  load.reported_flushed = flushed;
  load.reported_requests = load.requests;
  load.reported_ephemeral_bytes = ephemeral_bytes;
  return Shape{group.state.descriptor(), replica.term(),    group.applied(),
               replica.configuration(),  replica.settled(), group.state.is_frozen(),
               load.reported_bytes,      load.requests,     ephemeral_bytes};
}

}  // namespace kahuna::node
