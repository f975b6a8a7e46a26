// `kahuna undo`.
#include "kahuna/undo/undo.h"

#include <array>

#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/backup_key.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/undo/backup_source.h"
#include "kahuna/undo/snapshot_source.h"
#include "runtime/reason.h"
#include "runtime/timer.h"

namespace kahuna::cli {
namespace {

// Prints the actions of a dry run, the progress and the result.
class UndoReport {
 public:
  UndoReport(Host& host, const undo::Job& job, const undo::SnapshotSource& present, bool is_json)
      : host_(host), job_(job), present_(present), is_json_(is_json) {
    await_progress();
  }

  void add(Suspend s, undo::Action action, std::string_view key) {
    constexpr std::array kActions{"create", "replace", "delete", "expired"};
    constexpr size_t kBufferedBytes = size_t{64} << 10;
    const char* name = kActions.at(static_cast<size_t>(action));
    lines_ += is_json_ ? Object().text("action", name).key(key).take()
                       : fmt::format("{} {}", name, text::quoted(key));
    lines_ += '\n';
    // The loop renews the holds while a pager blocks the output.
    if (lines_.size() > kBufferedBytes)
      offload(s, *host_.offload, [lines = std::exchange(lines_, {})] { console::write(lines); });
  }

  void finish() const {
    const undo::Counts& n = job_.counts;
    console::write(lines_);
    if (is_json_) {
      Object out;
      out.number("missing", n.missing).number("changed", n.changed).number("new", n.added);
      out.number("equal", n.equal).number("expired", n.expired).number("writes", n.written);
      out.number("skipped", n.skipped).truth("creates_keyspace", n.creates_keyspace);
      return print_json(out.append(version_fields(job_.past.moment())));
    }
    console::print("compared with {}: {} missing, {} changed, {} new, {} equal\n",
                   time_text(job_.past.moment()), n.missing, n.changed, n.added, n.equal);
    if (n.missing + n.changed + n.equal + n.expired == 0)
      console::print(
          "no such key existed then; check the prefix, --db and --keyspace, or choose a moment "
          "before the mistake\n");
    else if (n.missing + n.changed + n.added + n.expired == 0)
      console::print(
          "nothing differs; if the mistake is still there, choose an earlier --as-of or "
          "--backup\n");
    if (n.creates_keyspace)
      console::print("the keyspace {} created again\n", job_.is_dry ? "would be" : "was");
    if (n.added > 0 && !job_.deletes_added)
      console::print("new keys stay; --delete-new deletes them\n");
    if (n.expired > 0)
      console::print("{} left out, since their time to live or lease has ended\n", n.expired);
    if (n.skipped > 0)
      console::print("{} skipped, since {}; --overwrite replaces them\n", n.skipped,
                     job_.into ? "they exist there" : "clients have changed them meanwhile");
    if (!job_.is_dry) console::print("{} undone\n", n.written);
  }

 private:
  void await_progress() {
    timer_.start_after(Duration::seconds(2), [this] {
      const undo::Counts& n = job_.counts;
      if (n.written > 0 || present_.read_bytes() == 0 ||
          present_.read_bytes() != std::exchange(shown_bytes_, present_.read_bytes()))
        console::print_error("kahuna: {} MiB of the cluster read, {} keys compared, {} undone\n",
                             present_.read_bytes() >> 20,
                             n.missing + n.changed + n.added + n.equal + n.expired, n.written);
      await_progress();
    });
  }

  Host& host_;
  const undo::Job& job_;
  const undo::SnapshotSource& present_;
  const bool is_json_;
  std::string lines_;
  uint64_t shown_bytes_ = 0;
  Timer timer_{*host_.clock};
};

class Undo final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb(
        "undo",
        "bring a prefix, a Redis database or a keyspace back to an earlier moment or a backup",
        Scope::kCluster);
    syntax.optional("prefix", prefix_, "only keys with this prefix");
    syntax.option("--dry-run", is_dry_, "write nothing, and print each change");
    syntax.option("--delete-new", deletes_new_, "also delete the keys that did not exist then");
    syntax.option("--overwrite", overwrites_,
                  "also replace keys that clients write while the command runs");
    syntax.option(
        "--into", into_,
        "write the earlier keys with this prefix in place of theirs, and leave the present ones");
    syntax.option("--as-of", as_of_,
                  "a moment before the mistake: 5m (ago), 2026-12-21T08:30:00Z, or a version");
    syntax.option("--from", source_.path,
                  "a directory of backups, s3://BUCKET/PREFIX, or a file; not -",
                  Takes::kBackupPlace);
    syntax.option("--backup", source_.id,
                  "with --from: an id of 'kahuna backup list'; without it, the newest");
    syntax.option("--cluster", source_.cluster, "with --from: only the backups of this cluster");
    syntax.option("--key-file", key_file_, "with --from: file with the key of encrypted backups",
                  Takes::kPath);
    syntax.option("--db", database_, "the keys of this Redis database; 0 also has all native keys");
    syntax.option("--keyspace", keyspace_, "the keys of this keyspace of etcd's clients");
  }
  Result<> check() override {
    RETURN_IF_ERROR(check_keys());
    if (!as_of_.empty()) RETURN_IF_ERROR(read_moment("--as-of", as_of_));
    if (source_.path.empty() && !(source_.id + source_.cluster + key_file_).empty())
      return fail(ErrorCode::kInvalid, "--backup, --cluster and --key-file need --from");
    if (source_.path.empty() && as_of_.empty())
      return fail(ErrorCode::kInvalid, "name a moment with --as-of, or a backup with --from");
    if (source_.path == "-")
      return fail(ErrorCode::kInvalid, "undo may read a backup several times; save it to a file");
    ASSIGN_OR_RETURN(source_.access, read_backup_key(key_file_));
    return source_.path.empty() ? Result<>() : backup::check_place(source_.path);
  }

  int run(World& world, const ConnectOptions& connect) override {
    const Result<> done = undo_all(world, connect, *make_client(world, connect));
    if (!done) return failed_with_files(done.error(), connect);
    return has_skipped_ ? kNegative : kSuccess;
  }

 private:
  Result<> check_keys() {
    if (!into_.empty() && deletes_new_)
      return fail(ErrorCode::kInvalid, "--into deletes no key, so leave out --delete-new");
    if (!into_.empty() && into_ == prefix_)
      return fail(ErrorCode::kInvalid, "--into names the keys' own prefix; leave it out");
    described_ = fmt::format("undo {}{}{}{}{}{}", deletes_new_ ? "--delete-new " : "",
                             overwrites_ ? "--overwrite " : "",
                             keyspace_.empty() ? "" : "--keyspace " + keyspace_ + " ",
                             database_.empty() ? "" : "--db " + database_ + " ",
                             into_.empty() ? "" : "--into " + into_ + " ", prefix_);
    if (!keyspace_.empty())
      return database_.empty() ? check_keyspace_name("--keyspace", keyspace_)
                               : fail(ErrorCode::kInvalid, "give either --db or --keyspace");
    if (prefix_.empty() && database_.empty())
      return fail(ErrorCode::kInvalid,
                  "name a prefix, --db N or --keyspace NAME; --db 0 means all native keys");
    if (prefix_.starts_with(partition::kReservedPrefix) ||
        into_.starts_with(partition::kReservedPrefix))
      return fail(ErrorCode::kInvalid, "keys that begin with __kahuna: are reserved");
    ASSIGN_OR_RETURN(const int database, read_database(database_));
    prefix_ = partition::database_key(database, prefix_);
    if (!into_.empty()) into_ = partition::database_key(database, into_);
    return {};
  }

  Result<> undo_all(World& world, const ConnectOptions& connect, client::Client& client) {
    if (!keyspace_.empty()) {
      ASSIGN_OR_RETURN(quota_, keyspace_quota(world, connect, keyspace_));
    }
    if (!as_of_.empty()) {
      ASSIGN_OR_RETURN(const Timestamp at, resolve(world, client, as_of_));
      source_.moment = std::max(at, Timestamp(1));
      source_.time_ms = read_moment("--as-of", as_of_)->wall_ms;
    }
    ASSIGN_OR_RETURN(source_.now, resolve(world, client, "0s"));
    if (!is_dry_) announce_to_audit_log(world, client, described_);
    if (source_.path.empty()) return from_snapshot(world, connect, client);
    ASSIGN_OR_RETURN(const backup::Chosen chosen, backup::choose_chain(source_));
    if (const std::string& id = chosen.chain.back().id; !id.empty())
      exact_ = as_of_.empty() ? "--backup " + id : fmt::format("--as-of {}", chosen.moment.value());
    ASSIGN_OR_RETURN(source_.now, resolve(world, client, "0s"));
    undo::BackupSource past(world.host(), chosen, source_.access, source_.now);
    return in_fiber(
        world, [&](Suspend s) { return compare(s, world.host(), client, past, connect.json); });
  }

  Result<> from_snapshot(World& world, const ConnectOptions& connect, client::Client& client) {
    if (source_.moment > source_.now)
      return fail(ErrorCode::kInvalid,
                  "--as-of lies in the future; the cluster's time is " + time_text(source_.now));
    // Snapshots are at even numbers, and that of a write shows it.
    const Timestamp at(source_.moment.value() + (source_.moment.value() % 2));
    exact_ = fmt::format("--as-of {}", at.value());
    undo::SnapshotSource past(world.host(), client, at);
    return in_fiber(world, [&](Suspend s) -> Result<> {
      if (auto first = past.read(s, {{std::string(partition::user_positions()), {}}}); !first) {
        if (first.error().reason != Reason::kVersionsNotKept) return fail(first.error());
        return fail(ErrorCode::kInvalid, Reason::kVersionsNotKept,
                    "the cluster no longer keeps the versions of " + time_text(at) +
                        "; choose a later moment, or a backup with --from");
      }
      // After a dry run or a failure, the hold keeps the moment for the next command.
      RETURN_IF_ERROR(compare(s, world.host(), client, past, connect.json));
      if (!is_dry_) past.release(s);
      return {};
    });
  }

  Result<> compare(Suspend s, Host& host, client::Client& client, undo::Source& past,
                   bool is_json) {
    undo::SnapshotSource present(host, client, source_.now);
    undo::Job job{client, past, present, prefix_, deletes_new_, is_dry_};
    job.overwrites = overwrites_;
    if (!into_.empty()) job.into = into_;
    job.on_skipped = [this](std::string_view key) {
      has_skipped_ = true;
      console::print_error(
          "kahuna: skipped {}\n",
          text::quoted(keyspace_.empty() ? partition::split_database(key).key : key));
    };
    UndoReport report(host, job, present, is_json);
    if (is_dry_)
      job.on_action = [&](undo::Action action, std::string_view key) {
        report.add(s, action, keyspace_.empty() ? partition::split_database(key).key : key);
      };
    else if (!exact_.empty())
      console::print_error("kahuna: after an interruption, repeat the command with {}\n", exact_);
    const Result<> done = keyspace_.empty() ? undo::undo_keys(s, job)
                                            : undo::undo_keyspace(s, job, keyspace_, quota_);
    present.release(s);
    for (const std::string& warning : job.warnings)
      console::print_error("kahuna: warning: {}\n", warning);
    if (!done && job.counts.written == 0) return fail(done.error());
    if (!done)
      return fail(done.error().code, done.error().reason,
                  fmt::format("the undo has stopped after {} keys: {}", job.counts.written,
                              done.error().text));
    report.finish();
    if (is_dry_ && !is_json)
      console::print("nothing was written; repeat the command without --dry-run{}\n",
                     exact_.empty() ? "" : ", and with " + exact_);
    return {};
  }

  std::string prefix_, database_, keyspace_, as_of_, key_file_, into_;
  std::string described_;  // for the audit log
  std::string exact_;      // the option that names the same state later
  backup::Source source_;
  uint64_t quota_ = 0;
  bool is_dry_ = false, deletes_new_ = false, overwrites_ = false, has_skipped_ = false;
};

}  // namespace

std::shared_ptr<Verb> undo_verb() {
  return std::make_shared<Undo>();
}

}  // namespace kahuna::cli
