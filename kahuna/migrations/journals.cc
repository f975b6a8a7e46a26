#include "kahuna/migrations/journals.h"

#include <algorithm>
#include <string>
#include <vector>

#include "kahuna/node/loops/shards.h"
#include "runtime/probe.h"

namespace kahuna::migrations {
namespace {

// Removes every journal that is not of `layout`.
Result<> remove_other_journals(Suspend suspend, Host& host, const journal::Options& options,
                               const node::Layout& layout) {
  std::vector<std::string> kept;
  for (size_t loop = 0; loop < layout.loops; ++loop)
    kept.push_back(layout.journal_dir(options.dir, loop));
  ASSIGN_OR_RETURN(std::vector<std::string> names, list(suspend, *host.disk, ""));
  for (const std::string& name : names) {
    if (!name.starts_with(options.dir)) continue;
    if (std::find(kept.begin(), kept.end(), name) != kept.end()) continue;
    SOMETIMES(journal_of_another_layout_removed);
    ASSIGN_OR_RETURN(std::vector<std::string> files, list(suspend, *host.disk, name));
    for (const std::string& file : files)
      RETURN_IF_ERROR(remove(suspend, *host.disk, name + "/" + file));
    RETURN_IF_ERROR(sync_dir(suspend, *host.disk, name));
    SOMETIMES(journal_of_another_layout_is_gone);
    RETURN_IF_ERROR(remove(suspend, *host.disk, name));
  }
  return sync_dir(suspend, *host.disk, "");
}

}  // namespace

Result<> open_journals(Suspend suspend, Host& host, const journal::Options& options, size_t count,
                       node::Identity& identity, node::Shards& shards) {
  // A node is founded, or admitted, with its journals open.
  const bool must_exist = identity.founding().has_value();
  const node::Layout before = identity.layout(), after{count, identity.boot().number};
  const auto remove_leftovers = [&]() -> Result<> {
    RETURN_IF_ERROR(remove_other_journals(suspend, host, options, identity.layout()));
    return identity.lay_out(suspend, host, identity.layout(), /*journals_left=*/false);
  };
  const auto copy = [&]() -> Result<> {
    RETURN_IF_ERROR(identity.lay_out(suspend, host, before, /*journals_left=*/true));
    ASSIGN_OR_RETURN(journal::RecoveredGroups groups,
                     read_journals(suspend, host, options, before, must_exist));
    RETURN_IF_ERROR(shards.open(suspend, after, /*must_exist=*/false));
    return shards.adopt(suspend, after, groups);
  };

  if (identity.journals_left()) RETURN_IF_ERROR(remove_leftovers());
  if (before.loops == count) return shards.open(suspend, before, must_exist);
  SOMETIMES(journals_laid_out_anew);
  Result<> copied = copy();
  if (copied) {
    RETURN_IF_ERROR(identity.lay_out(suspend, host, after, /*journals_left=*/true));
    return remove_leftovers();
  }
  Error error = std::move(copied.error());
  // A node with a full disk must start, so that keys can be deleted. The next start copies again.
  if (error.code == ErrorCode::kNoSpace && before.loops == shards.loops()) {
    SOMETIMES(journals_stay_apart_on_a_full_disk);
    shards.home().close_journal();
    (void)remove_other_journals(suspend, host, options, before);  // or the next start does
    return shards.open(suspend, before, must_exist);
  }
  error.text += "; this happened while copying the logs into one journal; they are unchanged";
  if (error.code == ErrorCode::kNoSpace)
    error.text += ", and need no copy with --loops " + std::to_string(before.loops);
  return fail(std::move(error));
}

Result<journal::RecoveredGroups> read_journals(Suspend suspend, Host& host,
                                               const journal::Options& options,
                                               const node::Layout& layout, bool must_exist) {
  journal::RecoveredGroups all;
  for (size_t loop = 0; loop < layout.loops; ++loop) {
    journal::Options one = options;
    one.dir = layout.journal_dir(options.dir, loop);
    one.must_exist = must_exist;
    ASSIGN_OR_RETURN(journal::RecoveredGroups groups, journal::Journal::read(suspend, host, one));
    for (auto& [id, group] : groups) {
      if (layout.loop_of(id) != loop)
        return fail(ErrorCode::kDamaged,
                    "journal " + one.dir + " holds partition " + std::to_string(id.value()) +
                        ", which belongs to another journal of this directory");
      all.emplace(id, std::move(group));
    }
  }
  return all;
}

}  // namespace kahuna::migrations
