#include "kahuna/gateway/backups/runner.h"

#include "kahuna/backup/restore.h"
#include "kahuna/backup/take.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::gateway::backups {
namespace {

// A client must not choose where the server writes.
Result<std::string> confined(const Settings& settings, std::string_view name) {
  const std::string root = settings.directory + "/restored/";
  if (name.starts_with(root)) name.remove_prefix(root.size());
  if (valid_name(name) && !name.starts_with('.')) return root + std::string(name);
  return fail(
      ErrorCode::kDenied,
      "targetDir must be a name of up to 64 letters, digits, '-' and '_'; the node restores into " +
          root);
}

Result<Outcome> work_on_files(const Settings& settings, const Job& job) {
  Outcome outcome;
  if (job.action == Action::kCollect) {
    ASSIGN_OR_RETURN(const backup::OpenFile lock, backup::lock_directory(settings.directory));
    ASSIGN_OR_RETURN(outcome.leftovers, backup::sweep(settings.directory, !job.is_dry));
    return outcome;
  }
  if (backup::is_directory(settings.directory)) {
    ASSIGN_OR_RETURN(outcome.backups, backup::read_catalog(settings.directory));
  }
  if (job.action == Action::kList) return outcome;
  ASSIGN_OR_RETURN(outcome.backups, backup::chain_of(outcome.backups, job.id));
  if (job.action == Action::kValidate)
    for (const backup::Stored& each : outcome.backups)
      RETURN_IF_ERROR(backup::read_archive(each.path, settings.access));
  if (job.action != Action::kRestore) return outcome;
  if (job.time_ms < 0 || job.time_ms >= int64_t{1} << 47)
    return fail(ErrorCode::kInvalid, "targetTimeMs must be 0, or milliseconds since 1970");
  ASSIGN_OR_RETURN(outcome.target, confined(settings, job.target));
  backup::Source source{.path = settings.directory, .id = job.id, .access = settings.access};
  if (job.time_ms > 0) source.time_ms = job.time_ms;
  backup::Target target{outcome.target, {{settings.name, settings.address}}, settings.partitions};
  if (job.skipped_numbers) target.skipped_numbers = static_cast<uint64_t>(*job.skipped_numbers);
  if (target.skipped_numbers > backup::kSkippedNumbersMax)
    return fail(ErrorCode::kInvalid, "skipSequences must be 0..1000000000000");
  ASSIGN_OR_RETURN(outcome.founded, backup::restore(source, target));
  return outcome;
}

}  // namespace

Result<Outcome> Runner::execute(Suspend s, const Job& job) {
  if (settings_.directory.empty())
    return fail(ErrorCode::kClosed, "this node takes no backups: start it with --backup-dir");
  const auto work = [settings = settings_, job] { return work_on_files(settings, job); };
  if (job.action == Action::kList || job.action == Action::kChain)
    return backup::off_loop(s, requests_.host, work);
  if (settings_.is_busy->exchange(true))
    return fail(ErrorCode::kOverloaded, "this node is busy with another backup; try again later");
  Result<Outcome> outcome =
      job.action <= Action::kCoordinated ? take(s, job) : backup::off_loop(s, requests_.host, work);
  *settings_.is_busy = false;
  return outcome;
}

backup::Call call_by(Requests& requests) {
  return [&requests](Suspend its, txn::Request wanted) -> Result<txn::Reply> {
    node::Request request;
    request.command.kind = partition::CommandKind(wanted.kind);
    request.command.key = std::move(wanted.key);
    request.command.body = std::move(wanted.body);
    request.at = wanted.at;
    request.limit = wanted.limit;
    node::Response response = requests.call(its, std::move(request));
    if (!response.ok())
      return fail(ErrorCode::kUnavailable, response.error.reason, std::move(response.error.text));
    return txn::Reply{.body = std::move(response.body), .version = response.version};
  };
}

Result<Outcome> Runner::take(Suspend s, const Job& job) {
  const backup::TakeOptions options{.directory = settings_.directory,
                                    .full = job.action != Action::kIncremental,
                                    .parent = job.id,
                                    .access = settings_.access};
  ASSIGN_OR_RETURN(const backup::Summary taken,
                   backup::take(s, requests_.host, call_by(requests_), options));
  return Outcome{.backups = {{taken.id(), {}, taken}}};
}

}  // namespace kahuna::gateway::backups
