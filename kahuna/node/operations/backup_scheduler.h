// Takes the backups of the cluster's schedule. Every node has one, and reads its own replica of meta.
//
//   BSC1 a node claims a backup by a conditional write of the state, and renews that claim. It cancels
//        its backup before another node, which has seen no renewal for longer, may take over;
//   BSC2 the members' time of day decides only when a backup is due;
//   BSC3 the node of the last backup goes first, since it may have the parent in a local directory.
//        A node that has failed goes last.
#pragma once

#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/operations/options.h"
#include "kahuna/node/operations/settings.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class BackupScheduler {
 public:
  static constexpr Duration kRenewal = Duration::seconds(2), kClaimKept = Duration::seconds(8),
                            kTakeOver = Duration::seconds(12);

  // All outlive it.
  BackupScheduler(Host& host, const OperationsOptions& options, Service& service,
                  Settings& settings)
      : host_(host),
        options_(options),
        service_(service),
        settings_(settings),
        job_(*host.clock, *host.scheduler),
        fibers_(*host.clock, *host.scheduler) {}

  // Meta has applied entries.
  void update();
  const BackupSchedule& schedule() const { return schedule_; }
  BackupState state() const { return state_under(schedule_, state_); }

 private:
  int64_t wall_ms() const { return service_.agreed_clock().wall().nanos() / 1'000'000; }
  bool is_due() const;
  Duration delay() const;
  void watch(Suspend s);
  void run(Suspend s);
  void cancel_job(Suspend s);

  Host& host_;
  const OperationsOptions& options_;
  Service& service_;
  Settings& settings_;
  BackupSchedule schedule_;
  BackupState state_;
  Revision schedule_revision_, state_revision_;
  Time state_seen_;  // when this node has learnt of its revision
  Timer cancellation_{*host_.clock};
  Fibers job_, fibers_;
};

}  // namespace kahuna::node
