// Answers kReportsRequest. Its key names a report, its body has the parameters as JSON, and the body
// of the response is the report as JSON. docs/guides/quotas.md describes the reports.
#pragma once

#include "kahuna/node/operations/backup_scheduler.h"
#include "kahuna/node/operations/history.h"
#include "kahuna/node/operations/usage_walk.h"

namespace kahuna::text {
class Reader;
}  // namespace kahuna::text

namespace kahuna::node {

class Reports {
 public:
  // All outlive it.
  Reports(Host& host, Service& service, Router& router, const BackupScheduler& backups,
          const History& history);

 private:
  void serve(Call&& call);
  Result<std::string> make(Suspend s, const Request& request);
  Result<std::string> top(Suspend s, const text::Reader& parameters, bool hides_keyspaces);
  Result<std::string> quotas(Suspend s, const UsageWalk& walk);

  Clock& clock_;
  Service& service_;
  Router& router_;
  const BackupScheduler& backups_;
  const History& history_;
  Fibers fibers_;
};

}  // namespace kahuna::node
