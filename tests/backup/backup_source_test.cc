#include "kahuna/undo/backup_source.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <filesystem>
#include <map>

#include "kahuna/backup/place.h"
#include "schemas/body.h"
#include "schemas/dump_generated.h"
#include "schemas/tables.h"

namespace kahuna::undo {
namespace {

using Changes = std::map<std::string, std::string>;  // by position; an empty value is a deletion

void write_backup(const std::string& path, const backup::Summary& summary, const Changes& changes) {
  engine::WriteBatch rows;
  for (const auto& [position, value] : changes)
    backup::put_record(rows, position,
                       {.tombstone = value.empty(),
                        .revision = Revision(0),
                        .version = summary.at,
                        .created = {summary.at, Revision(0)},
                        .value = value},
                       Index(1));
  const std::string page = make_body([&](auto& builder) {
    return dump::CreatePage(builder, 0, 0, 0, bytes_in(builder, rows.bytes()));
  });
  backup::ArchiveWriter writer;
  RC_ASSERT(writer.begin(path, summary).has_value());
  RC_ASSERT(writer.add(page, 0).has_value());
  backup::Summary last = summary;
  last.records = changes.size();
  RC_ASSERT(writer.finish(last).has_value());
}

RC_GTEST_PROP(BackupSource, ChunksOfAnySizeGiveTheNewestState,
              (const std::array<std::map<uint8_t, bool>, 3>& backups)) {
  std::string directory = testing::TempDir() + "kahuna-chunks-XXXXXX";
  RC_ASSERT(mkdtemp(directory.data()) != nullptr);
  backup::Chosen chosen;
  Changes expected, found;
  for (uint64_t i = 0; i < backups.size(); ++i) {
    Changes changes;
    for (const auto& [number, is_alive] : backups[i]) {
      const std::string key = (number % 4 == 0 ? "out" : "in") + std::to_string(number % 32);
      const std::string position = partition::position_of(key);
      changes[position] = is_alive ? std::to_string(i) : "";
      if (key.starts_with("in")) expected[position] = changes[position];
    }
    chosen.chain.push_back({.path = directory + "/" + std::to_string(i)});
    write_backup(chosen.chain.back().path, {ClusterId(1), Timestamp(2 * (i + 1)), Timestamp(2 * i)},
                 changes);
  }
  const size_t bytes = *rc::gen::inRange<size_t>(0, 3000);
  Selection rest{.prefix = "in"};
  do {
    const Chunk chunk = read_backup_chunk(chosen, {}, rest, bytes).value().chunk;
    RC_ASSERT(chunk.records.size() <= 1 + (bytes / sizeof(Record)));
    for (const Record& each : chunk.records)
      RC_ASSERT(found.emplace(each.position, each.value).second);
    rest.range.start = chunk.next;
  } while (!rest.range.start.empty());
  std::filesystem::remove_all(directory);
  RC_ASSERT(found == expected);
}

}  // namespace
}  // namespace kahuna::undo
