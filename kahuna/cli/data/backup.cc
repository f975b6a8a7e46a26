// `kahuna backup`, `backup list` and `backup check`. backup_schedule.h has `backup schedule`.
#include <unistd.h>

#include <ranges>
#include <set>

#include "kahuna/backup/catalog.h"
#include "kahuna/backup/take.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/backup_key.h"
#include "kahuna/cli/data/backup_schedule.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/placement/survey.h"

namespace kahuna::cli {
namespace {

std::string kind_of(const backup::Summary& summary) {
  return summary.since ? "incremental" : "full";
}

std::string cluster_text(const backup::Stored& stored) {
  return stored.summary.at ? std::to_string(stored.summary.cluster.value()) : "";
}

// Only if there are several clusters. `rows` has a heading, and a row for each backup.
void add_cluster_column(const backup::Catalog& catalog,
                        std::vector<std::vector<std::string>>& rows) {
  std::set<ClusterId> clusters;
  for (const backup::Stored& each : catalog)
    if (each.summary.at) clusters.insert(each.summary.cluster);
  if (clusters.size() < 2) return;
  for (size_t i = 0; i < rows.size(); ++i)
    rows[i].insert(rows[i].end() - 1, i == 0 ? "CLUSTER" : cluster_text(catalog[i - 1]));
}

// False also if the file cannot be read, or only once.
bool is_encrypted(const backup::Stored& stored) {
  const Result<> opened = stored.path.empty() ? Result<>() : backup::check_key(stored.path, {});
  return !opened;
}

std::string json_of(const backup::Stored& stored, bool has_key) {
  Object out;
  out.text("id", stored.id);
  if (stored.summary.at) out.text("cluster", cluster_text(stored));
  if (!stored.flaw.empty()) return out.text("flaw", stored.flaw).take();
  const backup::Summary& its = stored.summary;
  out.text("kind", kind_of(its)).text("parent", its.parent_id());
  out.text("earliest", time_text(its.earliest())).number("records", its.records);
  out.truth("encrypted", has_key);
  return out.number("bytes", its.bytes).append(version_fields(its.at)).take();
}

// Whether the word is more likely a command, or the address of a node, than a new directory.
bool is_command_word(std::string word) {
  constexpr std::string_view kCommands =
      " verify validate inspect show info status ls create take save start run now full "
      "incremental restore delete remove rm prune gc help off on stop none cancel disable enable ";
  const Result<Address> address = parse_address(word);
  if (address && address->port >= 1024 && !word.contains('/')) return true;
  for (char& c : word) c = static_cast<char>(std::tolower(static_cast<uint8_t>(c)));
  return kCommands.contains(" " + word + " ") || edit_distance(word, "list") <= 1 ||
         edit_distance(word, "check") <= 1 || edit_distance(word, "schedule") <= 2;
}

class Backup final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("backup",
                "save one moment of the whole cluster; or list, check or schedule backups",
                Scope::kCluster);
    syntax.argument("target", take_.directory,
                    "a directory, s3://BUCKET/PREFIX, or - for standard output; or the word list, "
                    "check or schedule",
                    Takes::kBackupPlace);
    syntax.optional(
        "path", path_,
        "after list or check: a directory, a file, s3://BUCKET/PREFIX, or - for standard "
        "input; after schedule: its target, off, or resume",
        Takes::kBackupPlace);
    syntax.option("--full", take_.full,
                  "save everything, even if the directory has an earlier backup");
    syntax.option("--encrypt", scheduled_.encrypts,
                  "schedule: encrypt with the --backup-key-file of each node");
    syntax.option("--no-encrypt", scheduled_.ends_encryption,
                  "schedule: end the encryption, which a changed schedule otherwise keeps");
    syntax.option("--mib-per-second", rate_, "read the cluster at this rate at most; 0: no limit");
    syntax.option("--keep-history", history_,
                  "keep all versions for the next backup, up to 7d; every moment between the two "
                  "can then be restored");
    syntax.option("--key-file", key_file_, "file with the key that encrypts the backups",
                  Takes::kPath);
    syntax.option("--every", scheduled_.every,
                  "schedule: the time between two backups, such as 1h");
    syntax.option("--keep", scheduled_.keep,
                  "schedule: the backups that stay: a number, a time such as 7d, or all");
    syntax.option("--full-every", scheduled_.full_every,
                  "schedule: every Nth backup is full; default: half of those that stay, up to 24");
  }
  Result<> check() override {
    uint64_t mib = 0;
    RETURN_IF_ERROR(assign(mib, console::Setting::kNumber, rate_, "--mib-per-second"));
    if (mib > 65'536) return fail(ErrorCode::kInvalid, "--mib-per-second must be 0..65536");
    take_.bytes_per_second = mib << 20;
    if (schedules()) return check_schedule(mib);
    if (scheduled_.encrypts || scheduled_.ends_encryption ||
        !(scheduled_.every + scheduled_.keep + scheduled_.full_every).empty())
      return fail(ErrorCode::kInvalid,
                  "--every, --keep, --full-every, --no-encrypt and --encrypt go with 'backup "
                  "schedule TARGET'; "
                  "--key-file encrypts a single backup");
    RETURN_IF_ERROR(backup::check_place(inspects() ? path_ : take_.directory));
    if (backup::is_in_s3(take_.directory) && !backup::is_directory(take_.directory))
      return fail(
          ErrorCode::kInvalid,
          "name a prefix that does not end with .backup; each backup gets its id as a name");
    ASSIGN_OR_RETURN(take_.access, read_backup_key(key_file_));
    if (inspects() == path_.empty() || take_.directory.empty())
      return fail(
          ErrorCode::kInvalid,
          "write 'backup DIRECTORY', 'backup -', 'backup list PATH' or 'backup check PATH'");
    if (!inspects() && is_command_word(take_.directory) && !backup::is_directory(take_.directory))
      return fail(ErrorCode::kInvalid,
                  fmt::format("'backup {0}' is no command: write 'backup DIRECTORY', 'backup list "
                              "PATH' or 'backup check PATH'. A directory of that name is ./{0}",
                              take_.directory));
    if (inspects() && (take_.full || !history_.empty()))
      return fail(ErrorCode::kInvalid, "--full and --keep-history go with 'backup DIRECTORY'");
    if (streams() && isatty(STDOUT_FILENO) != 0)
      return fail(ErrorCode::kInvalid, "a backup is binary; send it to a file or a pipe");
    if (history_.empty()) return {};
    if (streams())
      return fail(ErrorCode::kInvalid,
                  "--keep-history needs a directory, since a stream is always a full backup");
    ASSIGN_OR_RETURN(take_.keep_history, read_duration("--keep-history", history_));
    if (take_.keep_history < Duration::seconds(1) ||
        take_.keep_history > Duration::seconds(7 * 86'400))
      return fail(ErrorCode::kInvalid, "--keep-history must be 1s to 7d");
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (schedules() && path_ == "resume") return resume_schedule(world, connect);
    if (schedules()) return run_schedule(world, connect, schedule_, scheduled_.ends_encryption);
    return inspects() ? inspect(connect) : take(world, connect);
  }

 private:
  bool inspects() const { return take_.directory == "list" || take_.directory == "check"; }
  bool schedules() const { return take_.directory == "schedule"; }
  bool streams() const { return take_.directory == "-"; }

  Result<> check_schedule(uint64_t mib_per_second) {
    if (take_.full || !history_.empty() || !key_file_.empty())
      return fail(ErrorCode::kInvalid,
                  "a schedule takes no --full, --keep-history or --key-file; see --full-every, and "
                  "--encrypt with the nodes' --backup-key-file");
    scheduled_.target = path_;
    scheduled_.mib_per_second = mib_per_second;
    ASSIGN_OR_RETURN(schedule_, read_schedule(scheduled_));
    return {};
  }

  // A forgotten --key-file must not leave the data readable.
  bool would_drop_encryption() const {
    if (streams() || take_.full || !key_file_.empty() || !backup::is_directory(take_.directory))
      return false;
    backup::Catalog catalog = backup::list_catalog(take_.directory).value_or(backup::Catalog());
    for (backup::Stored& each :
         catalog | std::views::reverse | std::views::take(backup::kChainMax)) {
      if (is_encrypted(each)) return true;
      if (!backup::load(each, {}) || each.flaw.empty()) break;
    }
    return false;
  }

  int take(World& world, ConnectOptions connect) const {
    if (would_drop_encryption())
      return failed({ErrorCode::kInvalid,
                     "the newest backup there is encrypted; name the key with --key-file, or add "
                     "--full for a backup without encryption"},
                    connect);
    const auto client = make_client(world, connect);
    const backup::Call ask = [&](Suspend s, txn::Request request) {
      return await<Result<txn::Reply>>(
          s, [&](auto done) { client->ask(std::move(request), std::move(done)); });
    };
    const auto taken =
        in_fiber(world, [&](Suspend s) { return backup::take(s, world.host(), ask, take_); });
    if (!taken) {
      connect.json = connect.json && !streams();
      Error error = taken.error();
      if (error.code == ErrorCode::kNoSpace) error.code = ErrorCode::kIo;  // the cluster has room
      return failed_with_files(error, connect);
    }
    const std::string line = connect.json
                                 ? json_of({taken->id(), {}, *taken}, !key_file_.empty())
                                 : fmt::format("{} backup {} of {}: {} records, {}",
                                               kind_of(*taken), taken->id(), time_text(taken->at),
                                               taken->records, placement::bytes_text(taken->bytes));
    (streams() ? console::write_error : console::write)(line + "\n");
    return kSuccess;
  }

  Result<backup::Catalog> read() const {
    if (!backup::is_directory(path_)) {
      ASSIGN_OR_RETURN(const backup::Summary summary, backup::read_archive(path_, take_.access));
      return backup::Catalog{{summary.id(), path_, summary}};
    }
    ASSIGN_OR_RETURN(backup::Catalog catalog, backup::read_catalog(path_));
    if (catalog.empty()) return fail(ErrorCode::kNotFound, path_ + " holds no finished backup");
    if (take_.directory == "check") backup::verify(catalog, take_.access);
    return catalog;
  }

  std::string note_of(const backup::Catalog& catalog, const backup::Stored& stored,
                      bool has_key) const {
    if (take_.directory == "check") return has_key ? "ok, encrypted" : "ok";
    const std::string parent = stored.summary.parent_id();
    if (!parent.empty() && stored.path != path_ &&
        std::ranges::count(catalog, parent, &backup::Stored::id) == 0)
      return "its parent is missing";
    return has_key ? "encrypted" : "";
  }

  int inspect(const ConnectOptions& connect) const {
    const Result<backup::Catalog> catalog = read();
    if (!catalog) return failed_with_files(catalog.error(), connect);
    std::vector<std::vector<std::string>> rows{
        {"ID", "KIND", "MOMENTS", "RECORDS", "SIZE", "NOTE"}};
    std::vector<std::string> json;
    bool is_sound = !std::ranges::all_of(*catalog, &backup::Stored::is_withheld);
    for (const backup::Stored& each : *catalog) {
      const backup::Summary& its = each.summary;
      const bool has_key = each.flaw.empty() && is_encrypted(each);
      json.push_back(json_of(each, has_key));
      is_sound = is_sound && (each.flaw.empty() || (each.is_withheld && take_.directory == "list"));
      const std::string from = its.has_history != 0 ? time_text(its.since) + " to " : "";
      if (each.flaw.empty())
        rows.push_back({each.id, kind_of(its), from + time_text(its.at),
                        std::to_string(its.records), placement::bytes_text(its.bytes),
                        note_of(*catalog, each, has_key)});
      else
        rows.push_back({each.id, each.is_withheld ? "unreadable" : "unusable",
                        its.at ? time_text(its.at) : "", "", "", each.flaw});
    }
    add_cluster_column(*catalog, rows);
    connect.json ? print_json(Object().list("backups", json)) : console::write(table(rows));
    return is_sound ? kSuccess : kNegative;
  }

  backup::TakeOptions take_;
  std::string path_, rate_ = "0", history_, key_file_;
  ScheduleArguments scheduled_;
  std::optional<node::BackupSchedule> schedule_;
};

}  // namespace

std::shared_ptr<Verb> backup_verb() {
  return std::make_shared<Backup>();
}

}  // namespace kahuna::cli
