#include "kahuna/backup/recovery/recover.h"

#include "kahuna/backup/recovery/survivor.h"

namespace kahuna::backup {

Result<Recovery> recover(const std::vector<std::string>& directories, const Target& target,
                         RecoveryConsent consent) {
  NewCluster cluster(target);
  RETURN_IF_ERROR(cluster.begin());
  Recovery recovery;
  Traces traces;
  std::deque<Survivor> survivors;
  std::vector<SurvivingStore*> stores;
  for (const std::string& directory : directories) {
    const std::string scratch = cluster.scratch() + "/" + std::to_string(survivors.size());
    if (const auto opened = survivors.emplace_back().open(directory, scratch, traces); !opened)
      return fail(opened.error().code, directory + ": " + opened.error().text);
    if (survivors.back().cluster() != survivors.front().cluster())
      return fail(ErrorCode::kInvalid,
                  directory + " and " + directories.front() + " belong to different clusters");
    stores.push_back(&survivors.back().store());
    recovery.damaged_logs += stores.back()->damaged_logs();
  }
  Settlement settlement(stores, traces);
  recovery.lost = settlement.lost();
  if (!recovery.lost.empty() && !consent.accepts_loss) return recovery;
  const auto may_go_on = [&] {
    recovery.settled = settlement.settled();
    return recovery.settled.partial_keys.empty() || consent.reach == CutReach::kNone;
  };
  RETURN_IF_ERROR(settlement.settle(consent.reach));
  for (size_t i = 0; i < stores.size(); ++i)
    if (settlement.is_lagging(*stores[i])) recovery.lagging.push_back(directories[i]);
  if (!may_go_on()) return recovery;
  ASSIGN_OR_RETURN(const Timestamp at,
                   settlement.copy(std::bind_front(&NewCluster::add, &cluster)));
  if (!may_go_on()) return recovery;
  for (Survivor& survivor : survivors) RETURN_IF_ERROR(survivor.retire());  // RCV2
  ASSIGN_OR_RETURN(recovery.founded, cluster.finish(at));
  return recovery;
}

}  // namespace kahuna::backup
