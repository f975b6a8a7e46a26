#include "kahuna/gateway/backups/scheduled.h"

#include <system_error>

#include "kahuna/gateway/backups/runner.h"

namespace kahuna::gateway::backups {
namespace {

// The count protects the history after a pause of the backups, or a jump of the cluster's clock.
backup::Retention retention_of(const node::BackupSchedule& schedule) {
  if (schedule.kept_seconds == 0) return {.count = schedule.kept};
  return {((schedule.kept_seconds - 1) / schedule.every_seconds) + 1, schedule.kept_seconds};
}

// The operator's shell can often write where the service cannot.
Error with_sandbox_advice(Error error, const std::string& target) {
  for (const std::errc code : {std::errc::read_only_file_system, std::errc::permission_denied})
    if (!backup::is_in_s3(target) && error.text.ends_with(std::make_error_code(code).message()))
      error.text +=
          "; the server's user must be able to write there. The systemd unit needs "
          "ReadWritePaths= for a path outside of /var/lib/kahuna, and hides /home and /root";
  return error;
}

}  // namespace

node::TakeBackup take_scheduled(std::string passphrase) {
  // Its router must outlive a cancelled backup, whose requests are still answered.
  const auto requests = std::make_shared<std::optional<Requests>>();
  return
      [requests, known = std::make_shared<backup::Catalog>(), passphrase = std::move(passphrase)](
          Suspend s, Host& host, node::FrontendApi& service,
          const node::BackupSchedule& schedule) -> Result<node::TakenBackup> {
        if (schedule.is_encrypted && passphrase.empty())
          return fail(ErrorCode::kInvalid,
                      "the schedule encrypts, and this node has no --backup-key-file; start it "
                      "with one, or set the schedule with --no-encrypt");
        if (!*requests)
          requests->emplace(host, s.fibers(), service, "scheduled backups", kBackupTimeout);
        const backup::TakeOptions options{
            .directory = schedule.target,
            .bytes_per_second = schedule.mib_per_second << 20,
            .access = {.passphrase = schedule.is_encrypted ? passphrase : ""},
            .chain_max = schedule.chain_max};
        const auto taken =
            backup::rotate(s, host, call_by(**requests), options, retention_of(schedule), *known);
        if (!taken) return fail(with_sandbox_advice(taken.error(), schedule.target));
        return node::TakenBackup{taken->summary.id(), taken->summary.bytes, taken->warning};
      };
}

}  // namespace kahuna::gateway::backups
