#include "kahuna/gateway/operators/process_metrics.h"

namespace kahuna::gateway::operators {

void add_process(Exposition& out, const node::ProcessFigures& process) {
  out.family("process_cpu_seconds_total", Exposition::Kind::kCounter,
             "Processor time of the process.");
  out.sample(process.cpu_seconds);
  out.gauge("process_start_time_seconds", "Start time of the process, since 1970.",
            process.start_seconds);
  out.gauge("process_resident_memory_bytes", "Resident memory.", process.resident_bytes);
  out.gauge("process_virtual_memory_bytes", "Virtual memory.", process.virtual_bytes);
  out.gauge("process_open_fds", "Open files.", process.open_files);
  out.gauge("process_max_fds", "The limit of open files.", process.open_files_max);
  out.family("kahuna_log_lines_dropped_total", Exposition::Kind::kCounter,
             "Lines that the log or the audit log has lost.");
  out.sample(process.dropped_log_lines);
}

void add_backups(Exposition& out, const node::NodeStatus& status) {
  const node::BackupSchedule& schedule = status.backup_schedule;
  const node::BackupState& last = status.backups;
  if (schedule.target.empty()) return;
  out.gauge("kahuna_backup_age_seconds",
            "Age of the last good scheduled backup; before the first one, age of the schedule.",
            node::backup_age_seconds(schedule, last, status.wall_ms));
  out.gauge("kahuna_backup_interval_seconds", "Interval of scheduled backups.",
            schedule.every_seconds);
  out.gauge("kahuna_backup_failing", "1: the last scheduled backup has failed.",
            last.error.empty() ? 0 : 1);
  out.gauge("kahuna_backup_prune_failing", "1: expired backups could not be deleted.",
            last.warning.empty() ? 0 : 1);
  out.gauge("kahuna_backup_bytes", "Size of the last good scheduled backup.", last.bytes);
}

void add_quotas(Exposition& out, const node::Quotas& quotas) {
  out.gauge("kahuna_quotas_full",
            "Prefixes, databases and keyspaces that refuse writes for their quotas.",
            std::ranges::count_if(quotas.all, &node::Quota::is_full));
  uint64_t used_bytes = 0, bytes_max = 0;
  for (const node::Quota& quota : quotas.all) {
    used_bytes += quota.evicts() ? quota.used_bytes : 0;
    bytes_max += quota.evicts() ? quota.bytes_max : 0;
  }
  out.gauge("kahuna_cache_used_bytes", "Sum of the bytes below quotas that evict.", used_bytes);
  out.gauge("kahuna_cache_quota_bytes", "Sum of the quotas that evict.", bytes_max);
  out.gauge("kahuna_caches_behind", "Quotas whose writes wait for eviction.",
            std::ranges::count_if(quotas.all, &node::Quota::is_behind));
  out.family("kahuna_evicted_keys_total", Exposition::Kind::kCounter,
             "Keys that the present quotas have evicted, in the whole cluster.");
  out.sample(quotas.evicted_keys());
}

}  // namespace kahuna::gateway::operators
