// `kahuna restore` and `kahuna recover`: both write the directories of a new cluster.
#include "kahuna/backup/restore.h"

#include <algorithm>
#include <filesystem>

#include "kahuna/backup/recovery/recover.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/backup_key.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Founder : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.option("--reset-clock", target_.resets_clock,
                  "take a cluster's clock that is ahead back to this machine's");
    syntax.option("--keep-ttls", target_.keeps_ttls,
                  "give keys the time that they had left, so that none has expired meanwhile");
    target_.directory = environment("KAHUNA_DATA").value_or("");
    syntax.option("--data", target_.directory,
                  "an empty directory for the new node; several founders get one each inside it",
                  Takes::kPath);
    syntax.parameters.back().is_required = target_.directory.empty();
    syntax.option("--founders", founders_,
                  "the new cluster's nodes: NAME=HOST:PORT,…; default: n1=127.0.0.1:2073, or "
                  "KAHUNA_FOUNDERS with --name");
    syntax.option("--name", name_,
                  "write the directory of this founder alone; the others start empty and join it");
    syntax.option("--partitions", partitions_, "of the new cluster, 1..16384");
    syntax.option("--skip-sequences", numbers_,
                  "numbers that every sequence skips, since the old cluster may have issued later "
                  "ones (none: "
                  "each sequence refuses until 'kahuna seq alter --start')");
    syntax.option("--skip-tokens", tokens_,
                  "fencing tokens to skip at least; they jump ahead without it too");
  }
  Result<> check() override {
    if (target_.directory.empty()) return fail(ErrorCode::kInvalid, "--data names no directory");
    RETURN_IF_ERROR(
        assign(target_.partitions, console::Setting::kNumber, partitions_, "--partitions"));
    if (target_.partitions < 1 || target_.partitions > 16'384)
      return fail(ErrorCode::kInvalid, "--partitions must be 1..16384");
    RETURN_IF_ERROR(
        assign(target_.skipped_tokens, console::Setting::kNumber, tokens_, "--skip-tokens"));
    if (target_.skipped_tokens > 1'000'000'000'000)
      return fail(ErrorCode::kInvalid, "--skip-tokens must be 0..1000000000000");
    if (!numbers_.empty())
      RETURN_IF_ERROR(assign(target_.skipped_numbers.emplace(), console::Setting::kNumber, numbers_,
                             "--skip-sequences"));
    if (target_.skipped_numbers > backup::kSkippedNumbersMax)
      return fail(ErrorCode::kInvalid, "--skip-sequences must be 0..1000000000000");
    if (founders_.empty() && !name_.empty())
      founders_ = environment("KAHUNA_FOUNDERS").value_or("");
    if (founders_.empty() && !name_.empty())
      return fail(
          ErrorCode::kInvalid,
          "--name needs the --founders with which the nodes will start, or KAHUNA_FOUNDERS");
    if (founders_.empty()) founders_ = "n1=127.0.0.1:2073";
    ASSIGN_OR_RETURN(target_.founders, read_founders(founders_));
    if (!name_.empty()) {
      std::erase_if(target_.founders, [&](const auto& founder) { return founder.first != name_; });
      if (target_.founders.empty())
        return fail(ErrorCode::kInvalid,
                    "--name '" + name_ + "' is not among the founders " + founders_);
    }
    for (const auto& [name, address] : target_.founders)
      if (name == "." || name == "..")
        return fail(ErrorCode::kInvalid,
                    "--founders has '" + name + "', which is no name for a directory");
    if (target_.founders.empty() || target_.founders.size() > 9)
      return fail(ErrorCode::kInvalid, "--founders names 1 to 9 nodes; more can join later");
    return {};
  }

 protected:
  const backup::Target& target() const { return target_; }
  static Object fields_of(backup::Founded founded) {
    std::ranges::sort(founded.repeating_sequences);
    std::ranges::sort(founded.exhausted_sequences);
    Object out;
    out.text("cluster", std::to_string(founded.cluster.value())).number("records", founded.records);
    out.number("expired_keys", founded.expired_keys);
    out.values("repeating_sequences", founded.repeating_sequences);
    out.values("exhausted_sequences", founded.exhausted_sequences);
    if (founded.replicas) out.number("replicas", *founded.replicas);
    if (founded.schedule.is_paused) out.text("paused_schedule", founded.schedule.target);
    if (founded.reset_to) out.text("clock_reset_to", time_text(founded.reset_to));
    return out.append(version_fields(founded.at));
  }
  void print_starts(const backup::Founded& founded) const {
    constexpr size_t kNamesShown = 50;
    if (founded.expired_keys > 0)
      console::print(
          "{} keys have expired{}\n", founded.expired_keys,
          target_.keeps_ttls
              ? ""
              : " meanwhile; to keep them, write the new cluster again with --keep-ttls");
    console::print(
        "fencing tokens and the revisions of etcd's keyspaces go on above those of the old "
        "cluster; "
        "the revisions of other keys may repeat\nrestart the clients of the old cluster\n");
    if (founded.is_clock_behind)
      console::print_error(
          "kahuna: warning: this machine's clock is behind the data, so tokens and revisions may "
          "repeat. Set the clock, and write the new cluster again. If this clock is right, the old "
          "cluster's was ahead: add --reset-clock\n");
    if (founded.reset_to)
      console::print(
          "the clock is reset: later writes are now dated {}; keep new backups apart from the old "
          "ones\n",
          time_text(founded.reset_to));
    if (!founded.repeating_sequences.empty())
      console::print_error(
          "kahuna: warning: these sequences refuse to give numbers, since they might repeat some: "
          "{}. "
          "Run 'kahuna seq alter NAME --start NUMBER' for each, or write the new cluster again "
          "with "
          "--skip-sequences N\n",
          names_of(founded.repeating_sequences, kNamesShown));
    if (!founded.exhausted_sequences.empty())
      console::print_error(
          "kahuna: warning: --skip-sequences has used up these sequences: {}. Raise their bounds "
          "with 'kahuna seq alter'\n",
          names_of(founded.exhausted_sequences, kNamesShown));
    console::print(
        "start the new cluster{}:\n",
        target_.founders.size() > 1 ? ", after you have moved each directory to its machine" : "");
    for (const auto& [name, address] : target_.founders)
      console::print("  kahuna server --name {} --listen {} --data {} --founders {}\n", name,
                     to_string(address), shell_word(target_.directory_of(name)),
                     shell_word(founders_));
    if (!name_.empty()) console::print("the node serves once a majority of the founders runs\n");
    if (target_.founders.size() == 1)
      console::print(
          "start further nodes on empty directories; restoring again would make a separate "
          "cluster\n");
    print_redundancy(founded);
    if (founded.has_users)
      console::print("it has users: add --root-password-file and the flags for TLS\n");
  }

  static std::string names_of(std::vector<std::string> names, size_t most) {
    std::ranges::sort(names);
    std::string text;
    for (size_t i = 0; i < std::min(names.size(), most); ++i)
      text += (i == 0 ? "" : ", ") + text::quoted(names[i]);
    return names.size() > most ? fmt::format("{} and {} more", text, names.size() - most) : text;
  }

 private:
  void print_redundancy(const backup::Founded& founded) const {
    if (!founded.replicas)
      console::print(
          "this older backup names no replication factor and no schedule of backups: the "
          "factor is 3; see 'kahuna partitions replicas' and 'kahuna backup schedule'\n");
    else if (*founded.replicas > target_.founders.size())
      console::print("the replication factor is {0}: it needs {0} members\n", *founded.replicas);
    if (founded.schedule.is_paused)
      console::print(
          "the schedule of backups is paused: run 'kahuna backup schedule resume' unless this is a "
          "trial\n");
  }

  backup::Target target_;
  std::string founders_, name_, partitions_ = "16", tokens_ = "0", numbers_;
};

class Restore final : public Founder {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("restore", "make the data directories of a new cluster from a backup",
                Scope::kCluster);
    Founder::declare(syntax);
    syntax.argument("source", source_.path,
                    "a directory of backups, s3://BUCKET/PREFIX, a file, or - for standard input",
                    Takes::kBackupPlace);
    syntax.option("--backup", source_.id, "an id of 'kahuna backup list'; without it, the newest");
    syntax.option("--cluster", source_.cluster,
                  "if the source holds several clusters: the id of one, or its first digits");
    syntax.option("--as-of", as_of_,
                  "a moment that a backup covers: 2026-12-21T08:30:00Z, 10m (ago), or a version");
    syntax.option("--key-file", key_file_, "file with the key of encrypted backups", Takes::kPath);
    syntax.option("--if-empty", if_empty_, "do nothing, and exit with 0, if --data holds a node");
  }
  Result<> check() override {
    RETURN_IF_ERROR(backup::check_place(source_.path));
    ASSIGN_OR_RETURN(source_.access, read_backup_key(key_file_));
    return Founder::check();
  }

  int run(World& world, const ConnectOptions& connect) override {
    std::error_code unreadable;  // the restore reports it
    const std::string first = target().directory_of(target().founders.front().first);
    if (if_empty_ && std::filesystem::exists(first + "/identity", unreadable)) {
      connect.json ? print_json(Object().truth("skipped", true))
                   : console::print("{} holds a node, so nothing is restored\n", first);
      return kSuccess;
    }
    const int64_t now_ms = world.host().clock->wall().nanos() / 1'000'000;
    source_.now = client::timestamp_of(uint64_t(std::max<int64_t>(now_ms, 0)));
    if (!as_of_.empty()) {
      const Result<Moment> moment = read_moment("--as-of", as_of_);
      if (!moment) return failed(moment.error(), connect);
      source_.time_ms = moment->ago ? now_ms - moment->ago->millis() : moment->wall_ms;
      source_.moment = moment->at;
    }
    const auto founded = backup::restore(source_, target());
    if (!founded) return failed_with_files(founded.error(), connect);
    if (connect.json) {
      print_json(fields_of(*founded));
    } else {
      console::print("restored {} records as of {}\n", founded->records, time_text(founded->at));
      print_starts(*founded);
    }
    return kSuccess;
  }

 private:
  backup::Source source_;
  std::string as_of_, key_file_;
  bool if_empty_ = false;
};

// The hash of a bucket, and perhaps a key inside it.
std::string boundary_text(std::string_view position) {
  if (position.empty()) return "the end";
  const std::string_view space = partition::space_start(position);
  std::string text = text::to_hex(space.substr(partition::user_positions().size()));
  text.resize(16, '0');
  return space == position ? text : text + " " + text::quoted(position.substr(space.size()));
}

class Recover final : public Founder {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("recover",
                "make a new cluster from the stopped survivors, when a majority is gone for good",
                Scope::kCluster);
    Founder::declare(syntax);
    syntax.rest("survivors", survivors_, "the data directories of all nodes that are left");
    syntax.option("--new-cluster", confirmed_,
                  "required: the old cluster ends, and its latest writes may be lost");
    syntax.option("--accept-loss", consent_.accepts_loss,
                  "continue even if no survivor has some ranges of keys");
    syntax.option("--undo-partial", undoes_partial_,
                  "undo a partial transaction also if more than 10 seconds of writes go with it");
    syntax.option("--keep-partial", keeps_partial_,
                  "undo no write, and name the keys of partial transactions");
  }
  Result<> check() override {
    if (survivors_.empty() || survivors_.size() > 25)
      return fail(ErrorCode::kInvalid,
                  "name the data directories of the 1 to 25 nodes that are left");
    if (!confirmed_)
      return fail(ErrorCode::kInvalid,
                  "this ends the old cluster for good, and may lose its latest writes; add "
                  "--new-cluster if the other nodes cannot come back");
    if (undoes_partial_ && keeps_partial_)
      return fail(ErrorCode::kInvalid, "give either --undo-partial or --keep-partial");
    if (undoes_partial_) consent_.reach = backup::CutReach::kHistory;
    if (keeps_partial_) consent_.reach = backup::CutReach::kNone;
    return Founder::check();
  }

  int run(World&, const ConnectOptions& connect) override {
    const auto done = backup::recover(survivors_, target(), consent_);
    if (!done) return failed_with_files(done.error(), connect);
    std::vector<std::string> lost;
    for (const auto& [start, end] : done->lost) {
      const std::string text =
          start.empty() ? "the users, and keys before " + boundary_text(end)
                        : "keys from " + boundary_text(start) + " to " + boundary_text(end);
      lost.push_back(text);
      if (!connect.json) console::print("lost: {}\n", text);
    }
    const backup::Settled& settled = done->settled;
    const std::vector<std::string> partial(settled.partial_keys.begin(),
                                           settled.partial_keys.end());
    Object out;
    out.values("lost", lost).number("committed_intents", settled.committed_intents);
    out.number("dropped_intents", settled.dropped_intents)
        .number("damaged_logs", done->damaged_logs);
    out.number("undone_records", settled.undone_records).values("partial_keys", partial);
    if (done->founded && settled.cut != kLatest) out.text("undone_after", time_text(settled.cut));
    if (done->founded) out.append(fields_of(*done->founded));
    if (connect.json) print_json(out);
    if (!partial.empty()) report_partial(*done, partial);
    if (!done->founded && partial.empty())
      console::print_error(
          "kahuna: no survivor has these ranges; name more survivors, restore a backup, or add "
          "--accept-loss\n");
    if (!done->founded) return kNegative;
    if (connect.json) return kSuccess;
    console::print(
        "recovered {} records; writes that reached no survivor are lost\nwrites of unfinished "
        "transactions: {} committed, {} dropped\n",
        done->founded->records, settled.committed_intents, settled.dropped_intents);
    if (settled.undone_records > 0)
      console::print(
          "the survivors lack a part of a transaction, so all writes after {} are undone: {} "
          "records\n",
          time_text(settled.cut), settled.undone_records);
    if (done->damaged_logs > 0)
      console::print("{} logs were read only up to a damaged entry\n", done->damaged_logs);
    print_starts(*done->founded);
    return kSuccess;
  }

 private:
  static void report_partial(const backup::Recovery& recovery,
                             const std::vector<std::string>& keys) {
    constexpr size_t kKeysShown = 20;
    const backup::Settled& settled = recovery.settled;
    const bool are_kept = recovery.founded.has_value();
    console::print_error(
        "kahuna: {}transactions since {} may be there only in part. Their keys include {}\n",
        are_kept ? "warning: " : "", time_text(settled.partial_since), names_of(keys, kKeysShown));
    if (!recovery.lagging.empty())
      console::print_error("kahuna: these survivors lag: {}\n",
                           names_of(recovery.lagging, kKeysShown));
    if (are_kept) return;
    console::print_error(
        "kahuna: nothing was written. Name more survivors, restore a backup, {}or add "
        "--keep-partial to keep them as they are\n",
        settled.has_history ? "add --undo-partial to undo all writes since then, " : "");
  }

  std::vector<std::string> survivors_;
  bool confirmed_ = false, undoes_partial_ = false, keeps_partial_ = false;
  backup::RecoveryConsent consent_;
};

}  // namespace

std::shared_ptr<Verb> restore_verb() {
  return std::make_shared<Restore>();
}
std::shared_ptr<Verb> recover_verb() {
  return std::make_shared<Recover>();
}

}  // namespace kahuna::cli
