#include "kahuna/backup/restore.h"

#include <fmt/format.h>

#include <map>
#include <ranges>

#include "kahuna/txn/timeline.h"

namespace kahuna::backup {

namespace {

// After a reset of the clock, the old cluster's backups sort behind all of the new one.
std::string date_text(Timestamp at, Timestamp now) {
  constexpr uint64_t kLeadMsMax = 60'000;
  return txn::millis_of(at) > txn::millis_of(now) + kLeadMsMax ? ", dated in the future" : "";
}

Result<ClusterId> choose_cluster(const Catalog& catalog, const Source& source) {
  std::map<ClusterId, const Stored*> newest;
  for (const Stored& each : catalog)
    if (each.summary.at) newest[each.summary.cluster] = &each;
  if (newest.empty()) return fail(ErrorCode::kDamaged, catalog.back().flaw);
  std::vector<ClusterId> matches;
  std::string all;
  for (const auto& [cluster, last] : newest) {
    const std::string name = std::to_string(cluster.value());
    if (name == source.cluster) return cluster;
    if (name.starts_with(source.cluster)) matches.push_back(cluster);
    all += fmt::format("{}{} (newest backup {}{})", all.empty() ? "" : ", ", name, last->id,
                       date_text(last->summary.at, source.now));
  }
  if (matches.size() == 1) return matches.front();
  if (matches.empty())
    return fail(ErrorCode::kNotFound,
                fmt::format("{} holds no {}backup of cluster '{}', but of {}", source.path,
                            source.id.empty() ? "" : "such ", source.cluster, all));
  return fail(
      ErrorCode::kInvalid,
      fmt::format("{} holds backups of {} clusters: {}; choose with --cluster ID or --backup ID. "
                  "'kahuna backup list' shows their times",
                  source.path, newest.size(), all));
}

Result<Chosen> choose_newest(Catalog& catalog, const Access& access) {
  std::optional<Error> flaw;
  for (const Stored& each : catalog | std::views::reverse | std::views::take(2 * kChainMax)) {
    RETURN_IF_ERROR(load_chain(catalog, each.id, access));
    Result<Catalog> chain = chain_of(catalog, each.id);
    if (chain && !flaw) return Chosen{*std::move(chain), each.summary.at};
    if (chain)
      return fail(flaw->code, flaw->text + "; --backup " + each.id + " names an older backup");
    if (!flaw) flaw = chain.error();
  }
  return fail(flaw.value_or(Error(ErrorCode::kNotFound, "there is no backup")));
}

Result<Chosen> choose_moment(Catalog& catalog, Timestamp moment, const Access& access) {
  std::optional<Error> flaw;
  for (Stored& each : catalog) {
    const Summary& its = each.summary;
    if (its.at < moment) continue;
    RETURN_IF_ERROR(load(each, access));
    if (!each.flaw.empty() && !flaw) flaw.emplace(ErrorCode::kDamaged, each.flaw);
    if (moment != its.at && moment <= its.earliest()) continue;
    RETURN_IF_ERROR(load_chain(catalog, each.id, access));
    ASSIGN_OR_RETURN(Catalog chain, chain_of(catalog, each.id));
    return Chosen{std::move(chain), moment};
  }
  if (flaw) return fail(flaw->code, "no readable backup covers that moment: " + flaw->text);
  if (std::ranges::all_of(catalog, [&](const Stored& each) { return each.summary.at < moment; }))
    return fail(ErrorCode::kInvalid,
                "no backup covers that moment, which lies after the newest one; if the cluster "
                "still runs, take another backup");
  return fail(ErrorCode::kInvalid,
              "no backup covers that moment; 'kahuna backup list' shows the times, and a moment "
              "between two backups needs --keep-history on the earlier one");
}

}  // namespace

Result<Chosen> choose_chain(const Source& source) {
  if (!storage_of(source.path, source.access)->is_directory(source.path)) {
    if (source.id.empty() && !source.moment && source.cluster.empty())
      return Chosen{{{.path = source.path}}};
    return fail(ErrorCode::kInvalid,
                "--cluster, --backup and --as-of choose from a directory of backups, and " +
                    source.path + " is not one");
  }
  ASSIGN_OR_RETURN(Catalog catalog, list_catalog(source.path, source.access));
  if (catalog.empty()) return fail(ErrorCode::kNotFound, source.path + " holds no finished backup");
  if (!source.id.empty()) {
    RETURN_IF_ERROR(load_chain(catalog, source.id, source.access));
    ASSIGN_OR_RETURN(catalog, chain_of(catalog, source.id));
  }
  ASSIGN_OR_RETURN(const ClusterId cluster, choose_cluster(catalog, source));
  std::erase_if(catalog, [&](const Stored& each) { return each.summary.cluster != cluster; });
  // Snapshots are at even numbers, and that of a write shows it.
  Timestamp moment(source.moment.value() + (source.moment.value() % 2));
  if (source.time_ms && !moment) moment = txn::version_before(*source.time_ms);
  for (const Stored& each : catalog)
    if (source.time_ms && std::cmp_less_equal(txn::millis_of(each.summary.at), *source.time_ms))
      moment = std::max(moment, each.summary.at);
  return moment ? choose_moment(catalog, moment, source.access)
                : choose_newest(catalog, source.access);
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
      return add(page, records,
                 {.late_ms = static_cast<int64_t>(read_ms - txn::millis_of(moment)),
                  .wall_ms = static_cast<int64_t>(read_ms)});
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
