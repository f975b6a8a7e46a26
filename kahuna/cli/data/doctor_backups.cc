#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/data/doctor.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/names.h"
#include "kahuna/node/api/backup_schedule.h"

namespace kahuna::cli {

void examine_backups(const Json& report, Findings& findings) {
  constexpr int64_t kGraceSeconds = 600;  // as in the alert KahunaBackupTooOld
  const Json &schedule = report["schedule"], &last = report["last"];
  const std::string& target = schedule["target"].text;
  if (target.empty() || schedule["paused"].is_true()) return;  // a condition reports a pause
  const auto number = [](const Json& field) { return static_cast<int64_t>(whole_number(field)); };
  const int64_t age_seconds = node::backup_age_seconds(
      {.target = target, .set_ms = number(schedule["set_ms"])},
      {.target = last["target"].text, .began_ms = number(last["began_ms"])},
      number(report["now_ms"]));
  const std::string age = long_duration(Duration::seconds(age_seconds));
  findings.fail_if(age_seconds > (2 * number(schedule["every_seconds"])) + kGraceSeconds, "backup",
                   last["target"].text == target ? "the last good backup is " + age + " old"
                                                 : "the schedule has no backup yet, after " + age,
                   "'kahuna backup schedule' shows whether one runs or fails");
  if (!last["error"].text.empty())
    findings.fail_if(true, "backup",
                     "the last backup failed on " + last["failed_node"].text + ": " +
                         one_message(last["error"].text),
                     "remove the cause, and the cluster tries again by itself");
  if (!last["warning"].text.empty())
    findings.warn_if(true, "backup", one_message(last["warning"].text),
                     "allow the deletions, or set the schedule with --keep all");
}

}  // namespace kahuna::cli
