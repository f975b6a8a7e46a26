// Encodings that the servers of tests/backup/rdb.py do not write, and damage.
#include <gtest/gtest.h>

#include <cmath>

#include "kahuna/collections/encoding.h"
#include "kahuna/importer/rdb_keys.h"
#include "kahuna/rdb/builder.h"
#include "kahuna/rdb/dump.h"

namespace kahuna::rdb {
namespace {

using namespace std::string_literals;
using collections::Type;

Source source_of(std::string_view bytes) {
  return [bytes]() mutable -> Result<std::string_view> { return std::exchange(bytes, {}); };
}

std::string file_of(const std::string& body) {
  std::string file = "REDIS0015" + body + '\xff';
  collections::add_little_endian(file, checksum_of(file), kChecksumBytes);
  return file;
}

// The dump of the first key, or the error.
std::string first_value(const std::string& body, BuildOptions options = {}) {
  const std::string bytes = file_of(body);
  if (const auto checked = importer::check_rdb(source_of(bytes)); !checked)
    return checked.error().text;
  FileReader file(source_of(bytes));
  importer::PageStore pages(1);
  Builder builder(pages, "k", options);
  EXPECT_TRUE(file.next() && file.read_value(builder));
  const auto value = builder.finish();
  return value ? dump_of(pages, "k", value->value()).value() : value.error().text;
}

std::string dumped(Type type, const std::vector<collections::Item>& items) {
  return write_dump(type, items);
}

TEST(RdbReader, ComputesTheChecksumOfRedis) {
  EXPECT_EQ(checksum_of("6789", checksum_of("12345")), 0xe9c6d914c4b8d9caU);
}

TEST(RdbReader, ReadsTheEncodingsOfRedis2) {
  EXPECT_EQ(first_value("\11\1k\11\1\1f\1\2v..\377"), dumped(Type::kHash, {{"f", "v"}}));
  EXPECT_EQ(first_value("\3\1k\2\1a\0031.5\1b\377"),
            dumped(Type::kSortedSet, {{"b", "", -INFINITY}, {"a", "", 1.5}}));
  EXPECT_EQ(first_value("\12\1k\20\20\0\0\0\15\0\0\0\2\0\0\1a\3\363\377"s),
            dumped(Type::kList, {{"a"}, {"2"}}));
}

TEST(RdbReader, ReadsHashesWithTemplates) {
  const std::string names = "\362\5\1\1f", values = "\14\14\0\0\0\2\0\5\1\201v\2\377"s;
  for (const std::string& body : {names + "\40\1k\5\1v", names + "\36\1k" + values,
                                  "\37\1k\1\1\1f\1v"s, "\35\1k\1\1\1f" + values})
    EXPECT_EQ(first_value(body), dumped(Type::kHash, {{"f", "v"}}));
  EXPECT_TRUE(first_value("\40\1k\5\1v").contains("missing template"));
}

TEST(RdbReader, SkipsHintsAndMetadata) {
  EXPECT_EQ(first_value("\364\1\2\3\370\7\371\377\363\1name\2\5\5\1x\0\0\1k\1v"s),
            dumped(Type::kString, {{"v"}}));
}

TEST(RdbReader, RefusesEveryCutAndEveryChangedByte) {
  const std::string file = file_of("\376\1\4\1k\2\1a\1b\1c\300\7");
  ASSERT_TRUE(importer::check_rdb(source_of(file + std::string(40, 'e'))));
  EXPECT_FALSE(importer::check_rdb(source_of(file + "*1\r\n")));
  for (size_t i = 0; i < file.size(); ++i) {
    std::string changed = file;
    changed[i] ^= 1;
    EXPECT_FALSE(importer::check_rdb(source_of(changed))) << i;
    EXPECT_FALSE(importer::check_rdb(source_of(file.substr(0, i)))) << i;
  }
}

TEST(RdbBuilder, KeepsTheDeadlinesOfFields) {
  const std::string hash = "\30\1k\144\0\0\0\0\0\0\0\2\0\1a\1v\1\1b\1v"s;  // b expires at 100
  const std::string both = dumped(Type::kHash, {{"a", "v"}, {"b", "v"}});
  EXPECT_EQ(first_value(hash, {.now_ms = 99}),
            dumped(Type::kHash, {{"a", "v"}, {"b", "v", 0, 100}}));
  EXPECT_EQ(first_value(hash, {.now_ms = 100}), dumped(Type::kHash, {{"a", "v"}}));
  EXPECT_EQ(first_value(hash, {.persists_fields = true}), both);
}

TEST(RdbBuilder, KeepsLargeValuesAndEmptyStreams) {
  const std::string text(size_t{2} << 20, 'x');
  for (const std::string& dump : {dumped(Type::kString, {{text}}), dumped(Type::kList, {{text}}),
                                  write_dump(collections::WholeStream())}) {
    const std::string body =
        dump.substr(0, dump.size() - kVersionBytes - kChecksumBytes).insert(1, "\1k");
    EXPECT_TRUE(first_value(body) == dump);
  }
}

}  // namespace
}  // namespace kahuna::rdb
