#include "kahuna/cli/data/rdb_import.h"

#include <algorithm>

#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/import_caches.h"
#include "kahuna/cli/data/redis_entries.h"
#include "kahuna/client/keys.h"
#include "kahuna/collections/key_expiry.h"
#include "kahuna/console/output.h"
#include "kahuna/importer/rdb_keys.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::cli {
namespace {

class RdbImport {
 public:
  RdbImport(World& world, const ConnectOptions& connect, const ImportFile& file,
            RdbImportOptions options)
      : world_(world), connect_(connect), file_(file), options_(options) {}

  int run() {
    const auto summary = importer::check_rdb(file_.source());
    if (!summary)
      return failed({ErrorCode::kInvalid, "nothing was imported: " + summary.error().text},
                    connect_);
    if (!summary->has_checksum)
      console::print_error(
          "kahuna: warning: the file has no checksum, so damage can go unnoticed\n");
    catch_up(world_);
    const Result<> done = options_.is_dry ? print_entries() : write_keys(summary->keys);
    if (!done)
      return done.error().code == ErrorCode::kIo || done.error().code == ErrorCode::kDamaged
                 ? failed({ErrorCode::kInvalid, done.error().text}, connect_)
                 : failed(done.error(), connect_);
    return left_out_ > 0 ? kNegative : kSuccess;
  }

 private:
  Result<> read_keys(importer::PageStore& pages,
                     std::function<Result<>(importer::StoredKey)> on_key) {
    const importer::RdbJob job{*world_.host().clock, pages, std::move(on_key),
                               std::bind_front(&RdbImport::report_left_out, this),
                               options_.persists_fields};
    ASSIGN_OR_RETURN(expired_, importer::read_rdb_keys(file_.source(), job));
    return {};
  }

  Result<> print_entries() {
    importer::PageStore pages(0, &scratch_);
    return read_keys(pages, [&](importer::StoredKey key) -> Result<> {
      KeyEntry entry{std::move(key.name), std::move(key.value)};
      const Clock& clock = *world_.host().clock;
      collections::TtlMs stored_ms;
      if (key.deadline) stored_ms = (*key.deadline - clock.now()).millis();
      entry.ttl_ms =
          collections::own_expiry(entry.value, stored_ms, (clock.wall() - WallTime()).millis())
              .ttl_ms.value_or(0);
      ASSIGN_OR_RETURN(rdb::WholeValue whole,
                       rdb::read_whole(pages, entry.key, std::exchange(entry.value, {})));
      entry.is_of_redis = true;
      set_value(entry, std::move(whole));
      console::write(json_line(entry));
      return {};
    });
  }

  Result<> check_caches() {
    ImportedCaches caches(world_, connect_);
    if (caches.empty()) return {};
    importer::PageStore pages(0, &scratch_);
    const auto count = [&](const importer::StoredKey& key) {
      caches.add(key.name, collections::bytes_of(key.value));
      return Result<>();
    };
    RETURN_IF_ERROR(importer::read_rdb_keys(
        file_.source(), {*world_.host().clock, pages, count,
                         [](const rdb::Record&, std::string_view) {}, options_.persists_fields}));
    catch_up(world_);
    return caches.check();
  }

  Result<> write_keys(uint64_t total) {
    const auto client = make_client(world_, connect_);
    // Waits until the cluster serves.
    RETURN_IF_ERROR(ask<Timestamp>(world_, *client, client::timestamp, std::nullopt));
    if (!options_.evicts) RETURN_IF_ERROR(check_caches());
    announce_to_audit_log(world_, *client,
                          fmt::format("import {} keys of {}", total, file_.name()));
    importer::PageStore pages(client->draw(), &scratch_);
    importer::KeyWriter writer(*client, {.if_absent = options_.if_absent, .from_redis = true});
    const Result<> done = in_fiber(world_, [&](Suspend s) -> Result<> {
      RETURN_IF_ERROR(read_keys(
          pages, [&](importer::StoredKey key) { return writer.add(s, std::move(key), pages); }));
      return writer.flush(s);
    });
    if (!done) return fail(stopped(writer, total, done.error()));
    print_counts(writer.written(), writer.done() - writer.written());
    return {};
  }

  static Error stopped(const importer::KeyWriter& writer, uint64_t total, const Error& cause) {
    const auto [database, key] = partition::split_database(writer.first_open());
    return {cause.code, cause.reason,
            fmt::format("the import stopped after {} of {} keys{}; each later key is whole or "
                        "unchanged, and you can run it again: {}",
                        writer.done(), total,
                        key.empty() ? "" : ", at " + importer::describe_key(key, database),
                        cause.text)};
  }

  void print_counts(uint64_t written, uint64_t skipped) const {
    if (!connect_.json)
      return console::print("{} written, {} skipped, {} expired, {} left out\n", written, skipped,
                            expired_, left_out_);
    print_json(Object()
                   .number("written", written)
                   .number("skipped", skipped)
                   .number("expired", expired_)
                   .number("left_out", left_out_));
  }

  void report_left_out(const rdb::Record& record, std::string_view reason) {
    console::print_error("kahuna: left out {}: {}\n", importer::describe(record), reason);
    if (record.kind == rdb::Record::Kind::kKey) ++left_out_;
  }

  World& world_;
  const ConnectOptions& connect_;
  const ImportFile& file_;
  const RdbImportOptions options_;
  ScratchFile scratch_;
  uint64_t expired_ = 0, left_out_ = 0;
};

}  // namespace

int import_rdb(World& world, const ConnectOptions& connect, const ImportFile& file,
               RdbImportOptions options) {
  return RdbImport(world, connect, file, options).run();
}

}  // namespace kahuna::cli
