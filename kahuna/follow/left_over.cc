#include "kahuna/follow/left_over.h"

#include "kahuna/client/keys.h"
#include "kahuna/importer/rdb_keys.h"
#include "kahuna/importer/snapshot_reader.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::follow {

// Each page has a snapshot of its own, so a long listing outlasts the retention.
Result<> find_left_over_keys(Target& target, Timestamp began,
                             const std::function<void(const std::string& text)>& on_key) {
  const Suspend s = target.suspend();
  for (int database = 0; database < partition::kDatabases; ++database) {
    client::ListOptions how{.limit = 1000};
    do {
      ASSIGN_OR_RETURN(how.at, target.now());
      ASSIGN_OR_RETURN(client::Listing page, await<Result<client::Listing>>(s, [&](auto done) {
                         client::list(target.client(), partition::database_key(database, ""), how,
                                      std::move(done));
                       }));
      std::vector<std::string> names;
      for (client::Listed& item : page.items)
        if (item.version <= began) names.push_back(std::move(item.key));
      ASSIGN_OR_RETURN(const auto found,
                       importer::SnapshotReader(s, target.client(), how.at, 0).read(names));
      for (size_t i = 0; const std::optional<importer::SnapshotKey>& stored : found) {
        const std::string_view key = partition::split_database(names[i++]).key;
        if (stored && stored->is_of_redis && !stored->expiry.is_held)
          on_key(importer::describe_key(key, database) +
                 ": the source lacks it, so it may be left from an earlier import. Delete it, or "
                 "follow with --keep-other-keys");
      }
      how.from = std::move(page.next);
    } while (!how.from.empty());
  }
  return {};
}

}  // namespace kahuna::follow
