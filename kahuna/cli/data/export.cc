// `kahuna export`.
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/pager.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/keyspace_files.h"
#include "kahuna/cli/data/redis_entries.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/collections/paged_string.h"
#include "kahuna/console/output.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::cli {
namespace {

constexpr size_t kKeysAtOnce = 128;

class Export final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("export", "print keys and values of one moment as JSON Lines or CSV",
                Scope::kCluster);
    syntax.optional("prefix", prefix_, "only keys with this prefix; without it, every key",
                    Takes::kBytes);
    syntax.choice("--format", format_, {"jsonl", "csv"}, "of the output");
    syntax.option("--as-of", as_of_,
                  "the keys at this time: 10m (ago), 2026-12-21T08:30:00Z, or a version");
    syntax.option("--keyspace", keyspace_, "the keys of this keyspace of etcd's clients");
    syntax.option("--revision", revision_text_, "with --keyspace: the keys at this revision");
  }
  Result<> check() override {
    if (!(keyspace_.empty() ? revision_text_ : as_of_).empty())
      return fail(ErrorCode::kInvalid,
                  "--revision is for a --keyspace, and --as-of for all other keys");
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
    options.entity = world.host().random("export").next();  // a shell has a client already
    const Result<> done = print_all(world, *client::Client::create(world.host(), options));
    if (!done) return failed(incomplete(done.error()), connect);
    if (prefix_.empty()) {
      KeyspaceClient client(world, connect);
      warn_of_keyspaces(client);
    }
    return kSuccess;
  }

 private:
  static Error incomplete(const Error& cause) {
    return {cause.code, cause.reason, "the export is incomplete: " + cause.text};
  }

  Result<> print_all(World& world, client::Client& client) const {
    ASSIGN_OR_RETURN(Timestamp at, resolve(world, client, as_of_));
    if (format_ == "csv") console::write(kCsvHeader);
    Pager pager(world, client);
    const int databases =
        prefix_.starts_with(partition::kReservedPrefix) ? 1 : partition::kDatabases;
    for (int database = 0; database < databases; ++database)
      RETURN_IF_ERROR(
          print_prefix(world, client, pager, partition::database_key(database, prefix_), at));
    return {};
  }

  // The first page chooses `at`, if that is kLatest.
  Result<> print_prefix(World& world, client::Client& client, Pager& pager,
                        const std::string& prefix, Timestamp& at) const {
    client::ListOptions how{.at = at, .limit = kKeysAtOnce};
    do {
      ASSIGN_OR_RETURN(const auto page,
                       ask<client::Listing>(world, client, client::list, prefix, how));
      if (!page.next.empty()) pager.keep(page.at);
      const auto read = [&](size_t i, auto done) {
        client::read(client, page.items[i].key, {.at = page.at}, done);
      };
      ASSIGN_OR_RETURN(auto found,
                       ask_each<std::optional<client::Found>>(world, page.items.size(), read));
      std::string text;
      for (size_t i = 0; i < found.size(); ++i) {
        if (!found[i]) continue;
        KeyEntry entry{page.items[i].key, std::move(found[i]->value.value),
                       static_cast<uint64_t>(found[i]->ttl.value_or(Duration()).millis())};
        if (partition::tree_of(entry.value)) pager.keep(page.at);
        // Any other bytes are exported as they are.
        if (collections::size_of(entry.value) > 0 || collections::is_paged_string(entry.value) ||
            collections::type_of(entry.value) == collections::Type::kStream)
          RETURN_IF_ERROR(read_collection(world, client, page.at, entry));
        text += format_ == "csv" ? csv_line(entry) : json_line(entry);
      }
      pager.write(text);
      how.from = page.next;
      at = how.at = page.at;
    } while (!how.from.empty());
    return {};
  }

  std::string prefix_, format_ = "jsonl", as_of_, keyspace_, revision_text_;
  int64_t revision_ = 0;
};

}  // namespace

std::shared_ptr<Verb> export_verb() {
  return std::make_shared<Export>();
}

}  // namespace kahuna::cli
