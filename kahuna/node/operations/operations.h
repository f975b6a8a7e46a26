// The parts of this folder, in the order of their construction.
#pragma once

#include "kahuna/node/loops/status.h"
#include "kahuna/node/operations/limits_monitor.h"
#include "kahuna/node/operations/quota_monitor.h"
#include "kahuna/node/operations/reports.h"

namespace kahuna::node {

class Operations {
 public:
  // All outlive it.
  Operations(Host& host, const OperationsOptions& options, Meta& meta, Service& service,
             Router& router, SharedQuotas& quotas, UserStates& users,
             QuotaMonitor::ScarceRoom scarce_room)
      : settings_(host, meta, service, router),
        monitor_(host, meta, service, router, settings_, quotas, std::move(scarce_room)),
        limits_(settings_, users),
        backups_(host, options, service, settings_),
        history_(host, service, options.history_interval),
        reports_(host, service, router, backups_, history_) {}

  // This node's replica of meta has opened, has applied entries, or has begun to lead.
  void on_meta() {
    monitor_.update();
    limits_.update();
    backups_.update();
  }
  void describe(NodeStatus& status) const {
    status.backup_schedule = backups_.schedule();
    status.backups = backups_.state();
    status.limited_users = limits_.figures();
  }

 private:
  Settings settings_;
  QuotaMonitor monitor_;
  LimitsMonitor limits_;
  BackupScheduler backups_;
  History history_;
  Reports reports_;
};

}  // namespace kahuna::node
