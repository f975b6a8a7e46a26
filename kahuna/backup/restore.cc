#include "kahuna/backup/restore.h"

#include <algorithm>

#include "kahuna/backup/catalog.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::backup {
namespace {

struct Chosen {
  Catalog chain;
  Timestamp moment = {};  // 0: that of the chain's last backup
};

Result<Chosen> choose_chain(const Source& source) {
  if (!is_directory(source.path)) {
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

// Reads a chain from its newest backup to its oldest. The first version of a position counts.
class Layers {
 public:
  Layers(NewCluster& cluster, Timestamp moment) : cluster_(cluster), moment_(moment) {}
  Timestamp moment() const { return moment_; }

  Result<> read(const std::string& path, const Access& access, bool is_oldest) {
    std::vector<partition::PositionRange> whole;
    previous_.clear();
    const auto visit = [&](const Summary& summary, const partition::DumpPage& page,
                           uint64_t read_ms) -> Result<> {
      if (is_oldest && summary.since)
        return fail(ErrorCode::kInvalid,
                    "this backup is incremental; name the directory that holds it and its parents");
      if (!moment_) moment_ = summary.at;
      if (page.is_whole) {
        if (whole.empty() || whole.back().end != page.from) whole.push_back({page.from, {}});
        whole.back().end = page.next;
      }
      return add(page, read_ms);
    };
    RETURN_IF_ERROR(read_archive(path, access, visit));
    if (!whole.empty()) closed_.push_back(std::move(whole));
    is_newest_ = false;
    return {};
  }

 private:
  bool is_closed(std::string_view position) const {
    return std::ranges::any_of(closed_, [&](const auto& ranges) {
      const auto found = std::ranges::partition_point(
          ranges, [&](const auto& range) { return !range.end.empty() && range.end <= position; });
      return found != ranges.end() && found->start <= position;
    });
  }

  Result<> add(const partition::DumpPage& page, uint64_t read_ms) {
    ASSIGN_OR_RETURN(const auto records, page.records());
    partition::DumpPage::Records kept;
    for (const auto& [position, record] : records) {
      if (record.version > moment_ || position == previous_ || is_closed(position)) continue;
      previous_ = position;
      ASSIGN_OR_RETURN(const bool is_outdated,
                       is_newest_ ? Result<bool>(false) : cluster_.has(position));
      if (!is_outdated) kept.emplace_back(position, record);
    }
    return cluster_.add(page, kept, static_cast<int64_t>(read_ms - txn::millis_of(moment_)));
  }

  NewCluster& cluster_;
  Timestamp moment_;
  bool is_newest_ = true;
  std::string previous_;
  std::vector<std::vector<partition::PositionRange>>
      closed_;  // the whole pages of each newer backup
};

}  // namespace

Result<Founded> restore(const Source& source, const Target& target) {
  ASSIGN_OR_RETURN(const Chosen chosen, choose_chain(source));
  // A wrong key leaves no directory behind.
  if (const std::string& path = chosen.chain.back().path; path != "-")
    RETURN_IF_ERROR(check_key(path, source.access));
  NewCluster cluster(target);
  RETURN_IF_ERROR(cluster.begin());
  Layers layers(cluster, chosen.moment);
  for (size_t i = chosen.chain.size(); i-- > 0;)
    RETURN_IF_ERROR(layers.read(chosen.chain[i].path, source.access, i == 0));
  return cluster.finish(layers.moment());
}

}  // namespace kahuna::backup
