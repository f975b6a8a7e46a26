#include "kahuna/node/engine_salvage.h"

#include <utility>

#include "kahuna/engine/retries.h"
#include "kahuna/node/engine_damage.h"
#include "kahuna/partition/format/rows.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr const char* kMoved =
    "engine.moved";  // beside the note: nothing of the old engine is in its place any more

std::string old_dir(const std::string& dir) {
  return dir + ".old";
}

Result<bool> exists(Suspend suspend, Disk& disk, const std::string& path) {
  auto file = open(suspend, disk, path, {});
  if (file) return true;
  if (file.error().code == ErrorCode::kNotFound) return false;
  return fail(std::move(file.error()));
}

// G1.
Result<> move_aside(Suspend suspend, Disk& disk, const std::string& dir) {
  ASSIGN_OR_RETURN(bool moved, exists(suspend, disk, kMoved));
  if (moved) return {};
  auto names = list(suspend, disk, dir);
  if (!names && names.error().code != ErrorCode::kNotFound) return fail(std::move(names.error()));
  if (names) {
    RETURN_IF_ERROR(make_dir(suspend, disk, old_dir(dir)));
    RETURN_IF_ERROR(sync_dir(suspend, disk, ""));
    for (const std::string& name : *names)
      RETURN_IF_ERROR(rename(suspend, disk, dir + "/" + name, old_dir(dir) + "/" + name));
    RETURN_IF_ERROR(sync_dir(suspend, disk, old_dir(dir)));
    RETURN_IF_ERROR(sync_dir(suspend, disk, dir));
  }
  auto marker = open(suspend, disk, kMoved, {.create = true, .write = true});
  if (!marker) return fail(std::move(marker.error()));
  marker->reset();
  return sync_dir(suspend, disk, "");
}

class Copy {
 public:
  Copy(Suspend suspend, Clock& clock, engine::Engine& from, engine::Engine& to, size_t batch_bytes)
      : suspend_(suspend), clock_(clock), from_(from), to_(to), batch_bytes_(batch_bytes) {}

  // False: some row of the partition does not read well, and nothing of it is kept. Errors are
  // those of `to`, and those of `from` that are no damage.
  Result<bool> copy(const partition::Descriptor& descriptor) {
    auto mark = from_.applied().find(descriptor.id);
    if (mark == from_.applied().end()) return false;
    std::string install;
    auto installing = from_.get(partition::make_install_row(descriptor.id), install);
    if (!installing && installing.error().code != ErrorCode::kDamaged)
      return fail(std::move(installing.error()));
    if (const auto row = installing && *installing ? partition::read_install_value(install) : std::nullopt;
        row && row->vacant) {
      batch_.put(partition::make_install_row(descriptor.id), install);
      batch_.set_applied({descriptor.id, mark->second});
      partition::put_descriptor(descriptor, batch_);
      RETURN_IF_ERROR(write());
      return true;
    }
    bool whole = installing && !*installing;
    const auto ranges = partition::rows_of(descriptor);
    for (const engine::RowRange& range : ranges) {
      if (!whole) break;
      ASSIGN_OR_RETURN(whole, copy_range(range));
    }
    const bool begun = std::exchange(rows_written_, false);
    if (whole) {
      batch_.set_applied({descriptor.id, mark->second});
    } else {
      batch_.clear();
      if (begun) leave(descriptor, mark->second, ranges);
    }
    RETURN_IF_ERROR(write());
    return whole;
  }

  // All that was written is durable.
  Result<> flush() { return engine::flush_with_retries(suspend_, clock_, to_); }

 private:
  // Rows of the partition were written to the new engine before damage was met. They go again, but
  // no state may come in their place that is older: the engine would not miss what they superseded
  // there (E7). Of a partition of which nothing was written any state may come that its log goes on
  // from: what was promised besides is in the log.
  void leave(const partition::Descriptor& descriptor, raft::LogPosition position,
             const std::vector<engine::RowRange>& ranges) {
    SOMETIMES(engine_salvage_leaves_a_partition_half_copied);
    for (const auto& [first, last] : ranges) batch_.remove_range(first, last);
    std::string value;
    partition::make_install_value({0, position, 0, {}}, value);
    batch_.put(partition::make_install_row(descriptor.id), value);
    if (descriptor.generation > 1) partition::put_descriptor(descriptor, batch_);
  }

  Result<bool> copy_range(const engine::RowRange& range) {
    std::string next = range.first;
    for (bool more = true; more;) {
      const std::string from = next;  // the scan reads its bounds until it returns
      bool well_formed = true;
      more = false;
      auto read = from_.scan(from, range.second, [&](std::string_view row, std::string_view value) {
        well_formed = partition::is_well_formed(row, value);
        if (!well_formed) return false;
        if (batch_.size_bytes() >= batch_bytes_) {
          next = row;
          more = true;
          return false;
        }
        batch_.put(row, value);
        return true;
      });
      if (!read && read.error().code != ErrorCode::kDamaged) return fail(std::move(read.error()));
      if (!read || !well_formed) return false;
      if (!more) continue;
      RETURN_IF_ERROR(write());
      rows_written_ = true;
    }
    return true;
  }

  Result<> write() {
    if (batch_.empty()) return {};
    auto written = engine::write_with_retries(suspend_, clock_, to_, batch_);
    batch_.clear();
    return written;
  }

  Suspend suspend_;
  Clock& clock_;
  engine::Engine& from_;
  engine::Engine& to_;
  const size_t batch_bytes_;
  engine::WriteBatch batch_;
  bool rows_written_ = false;  // of the partition under way
};

Result<> copy_all(Suspend suspend, Clock& clock, engine::Engine& old, Salvage& salvage,
                  const Options& options, const std::vector<partition::Descriptor>& partitions) {
  Copy copy(suspend, clock, old, *salvage.engine, options.salvage_batch_bytes);
  std::map<PartitionId, partition::Descriptor> known;
  for (const auto& [id, mark] : old.applied()) known[id] = {.id = id, .generation = 0};
  for (const partition::Descriptor& founded : partitions) known[founded.id] = founded;
  for (const auto& [id, otherwise] : known) {
    // The rows of a partition are found by its own descriptor.
    auto descriptor = partition::stored_descriptor(old, otherwise);
    if (!descriptor && descriptor.error().code != ErrorCode::kDamaged)
      return fail(std::move(descriptor.error()));
    bool kept = descriptor && descriptor->generation > 0;
    if (kept) {
      ASSIGN_OR_RETURN(kept, copy.copy(*descriptor));
    }
    ++(kept ? salvage.kept : salvage.lost);
  }
  return copy.flush();
}

// G4, for people.
Error explained(Error error, const Options& options) {
  const bool full = error.code == ErrorCode::kNoSpace;
  error.text =
      std::string(full ? "no room" : "unable") +
      " to copy the intact data from the damaged store of node '" + options.name + "' (" +
      error.text + "); nothing was discarded: " + (full ? "free some space" : "fix that error") +
      " and start the node again. If the other nodes are healthy, '" + old_dir(kEngineDir) +
      "' may be removed from its directory first: the store is then rebuilt from the log and from "
      "them";
  return error;
}

// What was copied goes, for it takes room; of no worth it is anyway (G2).
Error give_up(Suspend suspend, Host& host, Salvage& salvage, Error error) {
  salvage.engine.reset();
  if (error.code != ErrorCode::kNoSpace) return error;
  SOMETIMES(engine_salvage_has_no_room);
  (void)remove_engine(suspend, *host.disk, kEngineDir);
  return error;
}

Result<Salvage> salvage(Suspend suspend, Host& host, Fibers& fibers, const Options& options,
                        const std::vector<partition::Descriptor>& partitions) {
  const std::string dir = kEngineDir;
  RETURN_IF_ERROR(move_aside(suspend, *host.disk, dir));
  Salvage salvage;
  RETURN_IF_ERROR(remove_engine(suspend, *host.disk, dir));
  auto old = options.open_engine(suspend, host, fibers, old_dir(dir));
  if (!old && old.error().code != ErrorCode::kDamaged) return fail(std::move(old.error()));
  auto opened = options.open_engine(suspend, host, fibers, dir);
  if (!opened) return fail(give_up(suspend, host, salvage, std::move(opened.error())));
  salvage.engine = std::move(*opened);
  if (!old) {
    SOMETIMES(engine_salvage_finds_nothing_to_open);
    salvage.lost = partitions.size();
  } else if (auto copied = copy_all(suspend, *host.clock, **old, salvage, options, partitions);
             !copied) {
    Error error = give_up(suspend, host, salvage, std::move(copied.error()));
    return fail(std::move(error));
    ASSIGN_OR_RETURN(salvage.engine, options.open_engine(suspend, host, fibers, dir));
    salvage.kept = 0;
    salvage.lost = partitions.size();
  }
  if (salvage.kept > 0) SOMETIMES(engine_salvage_keeps_a_partition);
  if (salvage.kept > 0 && salvage.lost > 0) SOMETIMES(engine_salvage_keeps_some_partitions);
  if (old) old->reset();
  RETURN_IF_ERROR(forget_damaged_engine(suspend, *host.disk));
  RETURN_IF_ERROR(remove_salvaged(suspend, *host.disk, dir));
  return salvage;
}

}  // namespace

Result<Salvage> salvage_engine(Suspend suspend, Host& host, Fibers& fibers, const Options& options,
                               const std::vector<partition::Descriptor>& partitions) {
  auto salvaged = salvage(suspend, host, fibers, options, partitions);
  if (!salvaged) return fail(explained(std::move(salvaged.error()), options));
  return salvaged;
}

Result<> remove_salvaged(Suspend suspend, Disk& disk, const std::string& dir) {
  auto names = list(suspend, disk, old_dir(dir));
  if (!names && names.error().code != ErrorCode::kNotFound) return fail(std::move(names.error()));
  if (names) {
    RETURN_IF_ERROR(remove_engine(suspend, disk, old_dir(dir)));
    RETURN_IF_ERROR(remove(suspend, disk, old_dir(dir)));
  }
  ASSIGN_OR_RETURN(bool moved, exists(suspend, disk, kMoved));
  if (!moved && !names) return {};
  if (moved) RETURN_IF_ERROR(remove(suspend, disk, kMoved));
  return sync_dir(suspend, disk, "");
}

}  // namespace kahuna::node
