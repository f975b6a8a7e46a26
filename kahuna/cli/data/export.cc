// `kahuna export` and `kahuna import`.
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/pager.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/etcd_import.h"
#include "kahuna/cli/data/etcd_snapshot.h"
#include "kahuna/cli/data/import_caches.h"
#include "kahuna/cli/data/keyspace_files.h"
#include "kahuna/cli/data/mapped_file.h"
#include "kahuna/cli/data/rdb_import.h"
#include "kahuna/cli/data/redis_entries.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/collections/paged_string.h"
#include "kahuna/console/output.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::cli {
namespace {

constexpr size_t kKeysAtOnce = 128, kImportBytesMax = size_t{1} << 30;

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

class Import final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("import",
                "write the keys of a file: JSON Lines, CSV, Redis' RDB, or a snapshot of etcd",
                Scope::kCluster);
    syntax.argument(
        "file", path_,
        "text of up to 1 GiB, or an RDB file or snapshot of any size; - reads standard input",
        Takes::kPathOrStream);
    syntax.option("--nx", if_absent_, "leave keys that have a value as they are");
    syntax.option("--evict", evicts_, "import more into a cache than its quota holds");
    syntax.option("--dry-run", is_dry_, "write nothing, and print the entries as JSON Lines");
    syntax.option("--persist-fields", persists_fields_,
                  "RDB: import hashes whose fields expire; those fields then stay");
    syntax.option("--keyspace", keyspace_,
                  "write to this keyspace of etcd's clients; it is created if it is missing");
  }
  Result<> check() override {
    return keyspace_.empty() ? Result<>() : check_keyspace_name("--keyspace", keyspace_);
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (const MappedFile file(path_ == "-" ? "" : path_); is_etcd_snapshot(file.bytes()))
      return import_etcd_snapshot(world, connect, file.bytes(), keyspace_, is_dry_);
    ImportFile file;
    Result<> opened = file.open(path_);
    if (file.is_rdb() && keyspace_.empty())
      return import_rdb(world, connect, file, {if_absent_, is_dry_, persists_fields_, evicts_});
    if (file.is_rdb()) opened = fail(ErrorCode::kInvalid, "a keyspace holds no keys of Redis");
    Result<std::string> bytes = opened ? file.read_all(kImportBytesMax) : fail(opened.error());
    if (bytes && is_etcd_snapshot(*bytes))
      return import_etcd_snapshot(world, connect, *bytes, keyspace_, is_dry_);
    auto entries = read(std::move(bytes));
    if (!entries)
      return failed({ErrorCode::kInvalid, "nothing was imported: " + entries.error().text},
                    connect);
    if (is_dry_) {
      for (const KeyEntry& entry : *entries) console::write(json_line(entry));
      return kSuccess;
    }
    const Result<size_t> written = write(world, connect, *entries);
    if (!written) return failed(written.error(), connect);
    if (connect.json)
      print_json(
          Object().number("written", *written).number("skipped", entries->size() - *written));
    else
      console::print("{} written, {} skipped\n", *written, entries->size() - *written);
    return kSuccess;
  }

 private:
  static Result<> refuse_other_format(std::string_view bytes) {
    constexpr std::string_view kPacked = "compressed; unpack it first";
    for (const auto& [magic, what] : {std::pair<std::string_view, std::string_view>(
                                          "KAHUNAB", "a backup; 'kahuna restore' reads it"),
                                      {"\x1f\x8b", kPacked},
                                      {"\x28\xb5\x2f\xfd", kPacked},
                                      {"\xfd\x37zXZ", kPacked},
                                      {"\x04\x22\x4d\x18", kPacked},
                                      {"7z\xbc\xaf", kPacked},
                                      {"PK\x03\x04", kPacked}})
      if (bytes.starts_with(magic)) return fail(ErrorCode::kInvalid, "it is " + std::string(what));
    // Text may begin like bzip2, so the magic of its first block counts too.
    if (bytes.starts_with("BZh") && bytes.size() > 4 && bytes.substr(4).starts_with("1AY&SY"))
      return fail(ErrorCode::kInvalid, "it is " + std::string(kPacked));
    return {};
  }

  Result<std::vector<KeyEntry>> read(Result<std::string> bytes) {
    ASSIGN_OR_RETURN(std::string text, std::move(bytes));
    RETURN_IF_ERROR(refuse_other_format(text));
    RETURN_IF_ERROR(refuse_append_only_file(path_, text));
    ASSIGN_OR_RETURN(text, text::decode_text(text));
    ASSIGN_OR_RETURN(revision_, take_revision_line(text));
    if (revision_ != 0 && keyspace_.empty())
      return fail(ErrorCode::kInvalid,
                  "the file holds a keyspace; name its target with --keyspace");
    return read_entries(text, !keyspace_.empty());
  }

  static Result<> check_caches(World& world, const ConnectOptions& connect,
                               std::span<const KeyEntry> entries) {
    ImportedCaches caches(world, connect);
    for (const KeyEntry& entry : caches.empty() ? entries.first(0) : entries) {
      uint64_t bytes = entry.value.size();
      for (const collections::Item& item : entry.elements)
        bytes += item.name.size() + item.value.size();
      caches.add(entry.key, bytes);
    }
    return caches.check();
  }

  Result<size_t> write(World& world, const ConnectOptions& connect,
                       std::span<const KeyEntry> entries) const {
    if (keyspace_.empty()) {
      if (!evicts_) RETURN_IF_ERROR(check_caches(world, connect, entries));
      return write_entries(world, *make_client(world, connect), entries, if_absent_);
    }
    ASSIGN_OR_RETURN(const uint64_t quota, keyspace_quota(world, connect, keyspace_));
    KeyspaceClient client(world, connect);
    return import_keyspace(client, keyspace_, revision_, entries, if_absent_, quota);
  }

  std::string path_, keyspace_;
  int64_t revision_ = 0;  // at which the file was exported
  bool if_absent_ = false, is_dry_ = false, persists_fields_ = false, evicts_ = false;
};

}  // namespace

std::shared_ptr<Verb> export_verb() {
  return std::make_shared<Export>();
}
std::shared_ptr<Verb> import_verb() {
  return std::make_shared<Import>();
}

}  // namespace kahuna::cli
