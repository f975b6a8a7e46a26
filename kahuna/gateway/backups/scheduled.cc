#include "kahuna/gateway/backups/scheduled.h"

#include "kahuna/gateway/backups/runner.h"

namespace kahuna::gateway::backups {

node::TakeBackup take_scheduled(std::string passphrase) {
  // Its router must outlive a cancelled backup, whose requests are still answered.
  const auto requests = std::make_shared<std::optional<Requests>>();
  return [requests, passphrase = std::move(passphrase)](
             Suspend s, Host& host, node::Service& service,
             const node::BackupSchedule& schedule) -> Result<node::TakenBackup> {
    if (schedule.is_encrypted && passphrase.empty())
      return fail(ErrorCode::kInvalid,
                  "the schedule encrypts, and this node has no --backup-key-file");
    if (!*requests)
      requests->emplace(host, s.fibers(), service, "scheduled backups", kBackupTimeout);
    const backup::TakeOptions options{
        .directory = schedule.target,
        .bytes_per_second = schedule.mib_per_second << 20,
        .access = {.passphrase = schedule.is_encrypted ? passphrase : ""},
        .chain_max = schedule.chain_max,
        .kept = schedule.kept};
    ASSIGN_OR_RETURN(const backup::Summary taken,
                     backup::take(s, host, call_by(**requests), options));
    return node::TakenBackup{taken.id(), taken.bytes};
  };
}

}  // namespace kahuna::gateway::backups
