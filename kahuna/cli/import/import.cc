// `kahuna import`. It reads a text twice: the first pass checks all of it, and the second writes.
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/etcd_snapshot.h"
#include "kahuna/cli/data/import_caches.h"
#include "kahuna/cli/data/keyspace_files.h"
#include "kahuna/cli/data/mapped_file.h"
#include "kahuna/cli/data/rdb_import.h"
#include "kahuna/cli/data/redis_entries.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/import/append_only.h"
#include "kahuna/cli/import/duplicate_keys.h"
#include "kahuna/cli/import/entry_file.h"
#include "kahuna/cli/import/etcd_import.h"
#include "kahuna/cli/import/manifest.h"
#include "kahuna/cli/import/redis_source.h"
#include "kahuna/cli/import/servers.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

constexpr const char* kKeepsNoTtls = "--keep-ttls is for JSON Lines and CSV";

Result<> refuse_other_format(std::string_view bytes) {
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

class Import final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("import", "write the keys of a file, of a running Redis, or of a Kahuna for .NET",
                Scope::kCluster);
    syntax.argument(
        "file", path_,
        "JSON Lines, CSV, Redis' RDB or append-only files, or a snapshot of etcd, of any "
        "size; - reads standard input. Or a server: redis://, rediss://, http:// or https://",
        Takes::kImportSource);
    syntax.option("--nx", if_absent_, "leave keys that have a value as they are");
    syntax.option("--evict", evicts_, "import more into a cache than its quota holds");
    syntax.option("--dry-run", is_dry_, "write nothing, and print the entries as JSON Lines");
    syntax.option("--keep-ttls", keeps_ttls_,
                  "JSON Lines and CSV: do not subtract the export's age from the times to live");
    syntax.option("--persist-fields", persists_fields_,
                  "RDB: drop the expiries of single fields of hashes");
    syntax.option("--keyspace", keyspace_,
                  "write to this keyspace of etcd's clients; it is created if it is missing");
    syntax.option("--skip-hash-check", skips_hash_check_,
                  "etcd: take member/snap/db, which lacks the last writes of a killed etcd");
    syntax.option(
        "--without-users", drops_users_,
        "etcd: drop the snapshot's users and roles, which then no longer protect its keys");
    server_.declare(syntax);
  }
  Result<> check() override {
    RETURN_IF_ERROR(server_.check(path_));
    if (!is_import_url(path_)) {
      ASSIGN_OR_RETURN(logs_, append_only_files(path_));
    }
    const bool replays = server_.is_of_redis() || !logs_.empty();
    if ((replays || is_import_url(path_)) && (!keyspace_.empty() || evicts_ || persists_fields_))
      return fail(ErrorCode::kInvalid,
                  "this source takes no --keyspace, --evict or --persist-fields");
    if ((replays || is_import_url(path_)) && keeps_ttls_)
      return fail(ErrorCode::kInvalid, kKeepsNoTtls);
    if ((replays && if_absent_) || (server_.is_of_redis() && is_dry_))
      return fail(ErrorCode::kInvalid,
                  if_absent_ ? "Redis' commands need all its keys, so --nx needs an RDB file"
                             : "--dry-run needs a file");
    return keyspace_.empty() ? Result<>() : check_keyspace_name("--keyspace", keyspace_);
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (is_import_url(path_)) return server_.run(world, connect, path_, if_absent_, is_dry_);
    if (server_.verifies()) return verify(world, connect);
    if (!logs_.empty()) return import_append_only(world, connect, logs_, is_dry_);
    return import_file(world, connect);
  }

 private:
  int verify(World& world, const ConnectOptions& connect) const {
    ImportFile file;
    const Result<> opened = logs_.empty() ? file.open(path_) : Result<>();
    if (file.is_rdb()) return verify_rdb(world, connect, file);
    return failed({ErrorCode::kInvalid,
                   opened ? "--verify needs a Redis or an RDB file" : opened.error().text},
                  connect);
  }

  int import_file(World& world, const ConnectOptions& connect) {
    ImportFile file;
    Result<> opened = file.open(path_);
    if (file.is_rdb() && keeps_ttls_) return failed({ErrorCode::kInvalid, kKeepsNoTtls}, connect);
    if (file.is_rdb() && keyspace_.empty())
      return import_rdb(world, connect, file, {if_absent_, is_dry_, persists_fields_, evicts_});
    if (file.is_rdb()) opened = fail(ErrorCode::kInvalid, "a keyspace holds no keys of Redis");
    if (opened) opened = file.keep();
    if (opened) {
      const MappedFile mapped(file.mapped_path());
      const std::string_view bytes = mapped.bytes().empty() ? file.kept_bytes() : mapped.bytes();
      if (is_etcd_snapshot(bytes)) return import_snapshot(world, connect, file, bytes);
    }
    if (const Result<> sound = opened ? check_text(file) : opened; !sound)
      return failed({ErrorCode::kInvalid, "nothing was imported: " + sound.error().text}, connect);
    const Result<> done = is_dry_ ? print(file) : write(world, connect, file);
    return done ? kSuccess : failed(done.error(), connect);
  }

  int import_snapshot(World& world, const ConnectOptions& connect, const ImportFile& file,
                      std::string_view bytes) const {
    if (!is_dry_)
      announce_to_audit_log(world, *make_client(world, connect),
                            "import the snapshot " + file.name());
    return import_etcd_snapshot(world, connect, bytes, keyspace_,
                                {is_dry_, skips_hash_check_, drops_users_});
  }

  Result<EntryFileHead> read(const ImportFile& file, const EachEntries& each) const {
    return read_entry_file(file, !keyspace_.empty(), each);
  }

  Result<> check_text(const ImportFile& file) {
    constexpr size_t kHeadBytes = 4096;
    ASSIGN_OR_RETURN(const std::string head, file.read_at(0, kHeadBytes));
    RETURN_IF_ERROR(refuse_other_format(head));
    RETURN_IF_ERROR(refuse_append_only_file(path_, head));
    DuplicateKeys keys;
    ASSIGN_OR_RETURN(const EntryFileHead found,
                     read(file, [&](std::span<const KeyEntry> entries) -> Result<> {
                       count_ += entries.size();
                       for (const KeyEntry& entry : entries)
                         RETURN_IF_ERROR(keys.add(entry.key, entry.line));
                       return {};
                     }));
    revision_ = found.revision;
    for (const std::string& name : found.ignored)
      console::print_error("kahuna: the import ignores the field {}\n", text::quoted(name));
    return keys.check();
  }

  Result<> print(const ImportFile& file) const {
    RETURN_IF_ERROR(read(file, [](std::span<const KeyEntry> entries) {
      for (const KeyEntry& entry : entries) console::write(json_line(entry));
      return Result<>();
    }));
    return {};
  }

  Result<> check_caches(World& world, const ConnectOptions& connect, const ImportFile& file) const {
    ImportedCaches caches(world, connect);
    if (caches.empty()) return {};
    RETURN_IF_ERROR(read(file, [&](std::span<const KeyEntry> entries) {
      for (const KeyEntry& entry : entries) {
        uint64_t bytes = entry.value.size();
        for (const collections::Item& item : entry.elements)
          bytes += item.name.size() + item.value.size();
        caches.add(entry.key, bytes);
      }
      return Result<>();
    }));
    catch_up(world);
    return caches.check();
  }

  Result<> write(World& world, const ConnectOptions& connect, const ImportFile& file) {
    catch_up(world);
    uint64_t quota = 0;
    if (!keyspace_.empty()) {
      ASSIGN_OR_RETURN(quota, keyspace_quota(world, connect, keyspace_));
    } else if (!evicts_) {
      RETURN_IF_ERROR(check_caches(world, connect, file));
    }
    const auto client = make_client(world, connect);
    KeyspaceClient keyspaces(world, connect);
    announce_to_audit_log(world, *client,
                          fmt::format("import {} keys of {}{}", count_, file.name(),
                                      keyspace_.empty() ? "" : " into the keyspace " + keyspace_));
    uint64_t written = 0, expired = 0;
    RETURN_IF_ERROR(read(file, [&](std::span<const KeyEntry> entries) -> Result<> {
      catch_up(world);
      std::vector<KeyEntry> live;
      if (!keeps_ttls_ && std::ranges::any_of(entries, &KeyEntry::exported_ms)) {
        const int64_t now_ms = (world.host().clock->wall() - WallTime()).millis();
        for (KeyEntry entry : entries)
          if (subtract_age(entry, now_ms)) live.push_back(std::move(entry));
        expired += entries.size() - live.size();
        entries = live;
        if (live.empty()) return {};
      }
      ASSIGN_OR_RETURN(const size_t count,
                       keyspace_.empty()
                           ? write_entries(world, *client, entries, if_absent_)
                           : import_keyspace(keyspaces, keyspace_, std::exchange(revision_, 0),
                                             entries, if_absent_, quota));
      written += count;
      return {};
    }));
    Object out;
    out.number("written", written).number("skipped", count_ - written);
    if (expired > 0) out.number("expired", expired);
    if (connect.json)
      print_json(out);
    else
      console::print("{} written, {} skipped\n", written, count_ - written);
    if (expired > 0 && !connect.json)
      console::print("{} of those have expired since the export; --keep-ttls writes them too\n",
                     expired);
    return {};
  }

  ServerImport server_;
  std::string path_, keyspace_;
  std::vector<std::string> logs_;  // the source's append-only files
  int64_t revision_ = 0;           // at which the file was exported
  uint64_t count_ = 0;             // of its entries
  bool if_absent_ = false, is_dry_ = false, persists_fields_ = false, evicts_ = false;
  bool keeps_ttls_ = false, skips_hash_check_ = false, drops_users_ = false;
};

}  // namespace

std::shared_ptr<Verb> import_verb() {
  return std::make_shared<Import>();
}

}  // namespace kahuna::cli
