#include "kahuna/backup/restore.h"

#include "kahuna/txn/timeline.h"

namespace kahuna::backup {

namespace {

// After a reset of the clock, the old cluster's backups sort behind all of the new one.
Result<> check_newest_is_known(const Catalog& catalog, Timestamp now) {
  constexpr uint64_t kLeadMsMax = 60'000;
  const Stored& last = catalog.back();
  if (txn::millis_of(last.summary.at) <= txn::millis_of(now) + kLeadMsMax) return {};
  for (auto each = catalog.rbegin(); each != catalog.rend(); ++each)
    if (each->flaw.empty() && each->summary.cluster != last.summary.cluster)
      return fail(ErrorCode::kInvalid,
                  "backup " + last.id + " is dated in the future, so backup " + each->id +
                      " of another cluster may be newer; choose one with --backup");
  return {};
}

}  // namespace

Result<Chosen> choose_chain(const Source& source) {
  if (!storage_of(source.path, source.access)->is_directory(source.path)) {
    if (source.id.empty() && !source.moment) return Chosen{{{.path = source.path}}};
    return fail(
        ErrorCode::kInvalid,
        "--backup and --as-of choose from a directory of backups, and " + source.path + " is none");
  }
  ASSIGN_OR_RETURN(Catalog catalog, read_catalog(source.path, source.access));
  if (catalog.empty()) return fail(ErrorCode::kNotFound, source.path + " holds no finished backup");
  if (!source.id.empty()) {
    ASSIGN_OR_RETURN(catalog, chain_of(catalog, source.id));
  }
  if (!source.moment) RETURN_IF_ERROR(check_newest_is_known(catalog, source.now));
  // Snapshots are at even numbers, and that of a write shows it.
  const Timestamp moment(source.moment.value() + source.moment.value() % 2);
  for (auto each = catalog.rbegin(); each != catalog.rend(); ++each) {
    const Summary& its = each->summary;
    const bool is_its_end =
        !moment || moment == its.at || moment == txn::timestamp_of(txn::millis_of(its.at));
    if (!is_its_end && (moment <= its.earliest() || moment > its.at)) continue;
    ASSIGN_OR_RETURN(Catalog chain, chain_of(catalog, each->id));
    return Chosen{std::move(chain), is_its_end ? its.at : moment};
  }
  return fail(ErrorCode::kInvalid,
              "no backup covers that moment; 'kahuna backup list' shows the times, and a moment "
              "between two backups needs --keep-history on the earlier one");
}

Result<Timestamp> read_chain(const Chosen& chosen, const Access& access, Layers layers,
                             const AddRecords& add) {
  Timestamp moment = chosen.moment;
  for (size_t i = chosen.chain.size(); i-- > 0;) {
    const auto visit = [&](const Summary& summary, const partition::DumpPage& page,
                           uint64_t read_ms) -> Result<> {
      if (i == 0 && summary.since)
        return fail(ErrorCode::kInvalid,
                    "this backup is incremental; name the directory that holds it and its parents");
      if (!moment) moment = summary.at;
      ASSIGN_OR_RETURN(const auto records, layers.select(page, moment));
      return add(page, records, static_cast<int64_t>(read_ms - txn::millis_of(moment)));
    };
    RETURN_IF_ERROR(read_archive(chosen.chain[i].path, access, visit));
    layers.end_backup();
  }
  return moment;
}

Result<Founded> restore(const Source& source, const Target& target) {
  ASSIGN_OR_RETURN(const Chosen chosen, choose_chain(source));
  // A wrong key leaves no directory behind.
  if (const std::string& path = chosen.chain.back().path; path != "-")
    RETURN_IF_ERROR(check_key(path, source.access));
  NewCluster cluster(target);
  RETURN_IF_ERROR(cluster.begin());
  ASSIGN_OR_RETURN(
      const Timestamp moment,
      read_chain(chosen, source.access, Layers(std::bind_front(&NewCluster::has, &cluster)),
                 std::bind_front(&NewCluster::add, &cluster)));
  return cluster.finish(moment);
}

}  // namespace kahuna::backup
