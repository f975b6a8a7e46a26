// `kahuna export`.
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/pager.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/keyspace_files.h"
#include "kahuna/cli/data/redis_entries.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/importer/lease_ends.h"
#include "kahuna/importer/snapshot_reader.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/rdb/file_writer.h"

namespace kahuna::cli {
namespace {

constexpr size_t kKeysAtOnce = 128;

class Export final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("export", "print keys and values of one moment as JSON Lines, CSV or Redis' RDB",
                Scope::kCluster);
    syntax.optional("prefix", prefix_, "only keys with this prefix; without it, every key",
                    Takes::kBytes);
    syntax.choice("--format", format_, {"jsonl", "csv", "rdb", "valkey"},
                  "of the output; valkey is an RDB file with the hashes of Valkey 9");
    syntax.option("--persist-fields", persists_fields_,
                  "leave out the expiries of hashes' fields, for a Redis before 7.4");
    syntax.option("--as-of", as_of_,
                  "the keys at this time: 10m (ago), 2026-12-21T08:30:00Z, or a version");
    syntax.option("--keyspace", keyspace_, "the keys of this keyspace of etcd's clients");
    syntax.option("--revision", revision_text_, "with --keyspace: the keys at this revision");
  }
  Result<> check() override {
    if (!(keyspace_.empty() ? revision_text_ : as_of_).empty())
      return fail(ErrorCode::kInvalid,
                  "--revision is for a --keyspace, and --as-of for all other keys");
    if (format_ == "rdb" || format_ == "valkey")
      rdb_.emplace(format_ == "rdb" ? rdb::Dialect::kRedis : rdb::Dialect::kValkey);
    if (rdb_ && !keyspace_.empty())
      return fail(ErrorCode::kInvalid, "a keyspace has no RDB form; use jsonl or csv");
    if (rdb_ && console::writes_to_terminal())
      return fail(ErrorCode::kInvalid, "an RDB file is binary; add '> dump.rdb'");
    if (!keyspace_.empty()) RETURN_IF_ERROR(check_keyspace_name("--keyspace", keyspace_));
    ASSIGN_OR_RETURN(revision_, read_bounded("--revision", revision_text_, INT64_MAX));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (!keyspace_.empty()) {
      KeyspaceClient client(world, connect);
      const Result<> done =
          export_keyspace(client, keyspace_, prefix_, revision_, format_ == "csv");
      return done ? kSuccess : failed_with_files(incomplete(done.error()), connect);
    }
    catch_up(world);
    client::Options options = client_options(connect);
    options.inspects = true;
    if (as_of_.empty() && !connect.ephemeral) as_of_ = kPresent;
    const Result<> done = print_all(world, *client::Client::create(world.host(), options));
    if (!done) return failed(incomplete(done.error()), connect);
    if (prefix_.empty()) {
      KeyspaceClient client(world, connect);
      warn_of_keyspaces(client);
    }
    return kSuccess;
  }

 private:
  static constexpr std::string_view kPresent = "0s";

  static Error incomplete(const Error& cause) {
    return {cause.code, cause.reason, "the export is incomplete: " + cause.text};
  }

  Result<> print_all(World& world, client::Client& client) {
    // A listing of the newest state removes the keys that are due, and a snapshot would show them.
    if (as_of_ == kPresent)
      RETURN_IF_ERROR(ask<client::Listing>(world, client, client::list, prefix_,
                                           client::ListOptions{.limit = kKeysAtOnce}));
    ASSIGN_OR_RETURN(Timestamp at, resolve(world, client, as_of_));
    announce_to_audit_log(world, client, "export " + prefix_);
    if (format_ == "csv") console::write(kCsvHeader);
    Pager pager(world, client);
    leases_.emplace(client);
    const int databases =
        prefix_.starts_with(partition::kReservedPrefix) ? 1 : partition::kDatabases;
    for (int database = 0; database < databases; ++database)
      RETURN_IF_ERROR(
          print_prefix(world, client, pager, partition::database_key(database, prefix_), at));
    if (!rdb_) return {};
    pager.write(rdb_->finish());
    for (const auto& [key, bytes] : rdb_->disputed_keys())
      console::print_error(
          "kahuna: warning: the stream {} has a field or value of exactly {} bytes. Redis 8.8 and "
          "Valkey 9.1 abort when they read it from this file; delete that entry, and export "
          "again\n",
          text::quoted(key), bytes);
    if (rdb_->expiring_hashes() > 0)
      console::print_error(
          "kahuna: the file needs Redis 7.4 or later, since the fields of {} hashes expire. For "
          "Valkey 9 use --format valkey, and for older servers --persist-fields\n",
          rdb_->expiring_hashes());
    else if (rdb_->streams() > 0 && format_ == "rdb")
      console::print_error("kahuna: the file needs Redis 7 or later, since it has streams\n");
    return {};
  }

  // The first page chooses `at`, if that is kLatest.
  Result<> print_prefix(World& world, client::Client& client, Pager& pager,
                        const std::string& prefix, Timestamp& at) {
    client::ListOptions how{.at = at, .limit = kKeysAtOnce};
    do {
      ASSIGN_OR_RETURN(const auto page,
                       ask<client::Listing>(world, client, client::list, prefix, how));
      if (!page.next.empty()) pager.keep(page.at);
      ASSIGN_OR_RETURN(const std::string text,
                       in_fiber(world, [&](Suspend s) { return text_of(s, client, pager, page); }));
      pager.write(text);
      how.from = page.next;
      at = how.at = page.at;
    } while (!how.from.empty());
    return {};
  }

  Result<std::string> text_of(Suspend s, client::Client& client, Pager& pager,
                              const client::Listing& page) {
    std::vector<std::string> names;
    for (const client::Listed& item : page.items) names.push_back(item.key);
    importer::SnapshotReader reader(s, client, page.at,
                                    static_cast<int64_t>(client::millis_of(page.at)));
    ASSIGN_OR_RETURN(auto found, reader.read(names));
    const int64_t now_ms = (s.fibers().clock().wall() - WallTime()).millis();
    std::string text;
    for (size_t i = 0; i < found.size(); ++i) {
      if (!found[i]) continue;
      if (partition::tree_of(found[i]->value)) pager.keep(page.at);
      ASSIGN_OR_RETURN(rdb::WholeValue whole, reader.whole(names[i], std::move(found[i]->value)));
      if (whole.items.empty() && whole.type != collections::Type::kStream) continue;
      if (persists_fields_)
        for (collections::Item& item : whole.items) item.expires_ms = 0;
      ASSIGN_OR_RETURN(const collections::TtlMs ttl_ms, time_to_live(s, *found[i]));
      if (const auto [database, key] = partition::split_database(names[i]); rdb_) {
        rdb_->add(database, key, whole, ttl_ms ? now_ms + *ttl_ms : rdb::kNever);
        continue;
      }
      KeyEntry entry{.key = names[i], .ttl_ms = static_cast<uint64_t>(ttl_ms.value_or(0))};
      entry.is_of_redis = found[i]->is_of_redis;
      if (ttl_ms) entry.exported_ms = now_ms;
      set_value(entry, std::move(whole));
      text += format_ == "csv" ? csv_line(entry) : json_line(entry);
    }
    return rdb_ ? rdb_->take() : text;
  }

  // A file has no leases, so a leased key gets the time that its lease has left.
  Result<collections::TtlMs> time_to_live(Suspend s, const importer::SnapshotKey& key) {
    if (key.lease == 0) return key.expiry.ttl_ms;
    ASSIGN_OR_RETURN(const std::optional<Time> end, leases_->find(s, key.lease));
    const Time now = s.fibers().clock().now();
    const int64_t left_ms = std::max<int64_t>((end.value_or(now) - now).millis(), 1);
    return std::min(key.expiry.ttl_ms.value_or(left_ms), left_ms);
  }

  std::optional<importer::LeaseEnds> leases_;  // during print_all()
  std::optional<rdb::FileWriter> rdb_;
  bool persists_fields_ = false;
  std::string prefix_, format_ = "jsonl", as_of_, keyspace_, revision_text_;
  int64_t revision_ = 0;
};

}  // namespace

std::shared_ptr<Verb> export_verb() {
  return std::make_shared<Export>();
}

}  // namespace kahuna::cli
