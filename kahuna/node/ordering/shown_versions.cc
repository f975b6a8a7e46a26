#include "kahuna/node/ordering/shown_versions.h"

#include <algorithm>

#include "kahuna/node/ordering/last_writes.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/steps.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

std::vector<std::string> keys_shown(const ReadRequest& request, const ReadAnswer& answer,
                                    Timestamp last) {
  std::vector<std::string> keys;
  const partition::Query& query = request.query;
  // An even version is the timestamp of one commit.
  if (!query.shows_versions || query.at != kLatest || request.is_local || last.value() % 2 == 0)
    return keys;
  if (answer.record && answer.record->version == last &&
      !query.key.starts_with(partition::kReservedPrefix))
    keys.push_back(query.key);
  for (const partition::ScanItem& item : answer.page.items)
    if (item.record.version == last) keys.push_back(item.key);
  // A listing of ephemeral keys has no snapshot.
  if (!partition::properties_of(query.kind).lists_names) return keys;
  if (const auto listing = Body<keys::Listing>::read(answer.body))
    for (const keys::Listed* item : all((*listing)->items()))
      if (item->version() == last.value()) keys.push_back(text_of(item->key()));
  return keys;
}

std::vector<std::string> keys_shown(const partition::Command& command) {
  std::vector<std::string> keys;
  if (command.kind != partition::kCommit) return keys;
  const auto plan = Body<txn::Transaction>::read(command.body);
  if (!plan) return keys;
  using Of = partition::Condition::Of;
  for (const txn::Condition* condition : all((*plan)->conditions())) {
    const Of of{condition->of()};
    // A comparison with 0 tests only whether the key exists.
    if ((of == Of::kVersion || of == Of::kCreated) && condition->number() != 0)
      keys.push_back(text_of(condition->key()));
  }
  for (const auto* steps : {(*plan)->then(), (*plan)->otherwise()})
    for (const txn::Step* step : all(steps))
      if (partition::Step::What{step->what()} == partition::Step::What::kGet)
        keys.push_back(text_of(step->key()));
  return keys;
}

Index ShownVersions::mark(std::string_view key, Timestamp version, Index last_write) {
  const Index since = std::min(last_write, all_since_.value_or(last_write));
  Mark& its = marks_.try_emplace(LastWrites::slot_of(key), Mark{.since = since}).first->second;
  its.version = std::max(its.version, version);
  newest_ = {std::max(newest_.version, version), std::max(newest_.since, its.since)};
  return its.since;
}

Index ShownVersions::mark_all(Index last) {
  if (!all_since_) all_since_ = last;
  newest_.since = std::max(newest_.since, *all_since_);
  return *all_since_;
}

bool ShownVersions::has_marks(Timestamp last, Index applied) {
  if (all_since_ && *all_since_ <= applied) all_since_.reset();
  if (!marks_.empty() && !newest_.lasts(last, applied)) marks_.clear();
  return !marks_.empty() || all_since_;
}

bool ShownVersions::is_marked(std::string_view key, Timestamp last, Index applied) {
  if (key.starts_with(partition::kReservedPrefix)) return false;
  if (all_since_) return true;
  const auto found = marks_.find(LastWrites::slot_of(key));
  if (found == marks_.end()) return false;
  if (found->second.lasts(last, applied)) return true;
  marks_.erase(found);
  return false;
}

bool ShownVersions::needs_new_version(const partition::Command& command, Timestamp last,
                                      Index applied) {
  if (!has_marks(last, applied)) return false;
  // An expiry writes only tombstones, and an intent gets the timestamp of its commit.
  const partition::Kind& kind = *partition::find_kind(command.kind);
  if (kind.is_inner || kind.writes_intents) return false;
  if (kind.keys == partition::KeyPlace::kInWrites)
    return std::ranges::any_of(partition::positions_written(command), [&](const auto& position) {
      return is_marked(partition::key_of(position), last, applied);
    });
  return !kind.checks_itself && is_marked(command.key, last, applied);
}

}  // namespace kahuna::node
