#include "kahuna/cli/data/entries.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

namespace kahuna::cli {
namespace {

TEST(EntryParser, KeepsTheLineEndsOfAQuotedCell) {
  for (const std::string end : {"\n", "\r\n", "\r"}) {
    std::string file;
    for (const char* row : {"key,value", "mail,\"a\r\n\r\nb\rc\nd\"", "", "plain,e"})
      file.append(row).append(end);
    std::vector<KeyEntry> entries;
    ASSERT_TRUE(EntryParser(false).parse(file, true, entries));
    ASSERT_EQ(entries.size(), 2U);
    EXPECT_EQ(entries[0].value, "a\r\n\r\nb\rc\nd");
    EXPECT_EQ(entries[1].value, "e");
    EXPECT_EQ(entries[1].line, 8U);
  }
}

TEST(EntryParser, ReadsJsonLinesWithAnyLineEnd) {
  std::vector<KeyEntry> entries;
  const char* file = "\r\n{\"key\":\"a\",\"value\":1}\r{\"key\":\"b\",\"value\":2}\r\n";
  ASSERT_TRUE(EntryParser(false).parse(file, true, entries));
  ASSERT_EQ(entries.size(), 2U);
  EXPECT_EQ(entries[1].line, 3U);
}

TEST(EntryParser, NamesTheFieldsThatItIgnores) {
  for (const char* file : {"key,value,Throttle,db,\na,1,2,0,\n",
                           R"({"key":"a","value":"1","Throttle":[],"db":"postgres"})"}) {
    EntryParser parser(false);
    std::vector<KeyEntry> entries;
    ASSERT_TRUE(parser.parse(file, true, entries)) << file;
    EXPECT_EQ(parser.ignored(), (std::set<std::string>{"Throttle", "db"}));
  }
}

TEST(EntryParser, RefusesAnExpiryOrADatabaseUnderAnotherName) {
  for (const std::string name : {"pttl", "Key TTL", "pexpireat", "db", "Database"}) {
    std::vector<KeyEntry> entries;
    const auto parsed = EntryParser(false).parse("key,value," + name + "\na,1,3\n", true, entries);
    EXPECT_FALSE(parsed) << name;
  }
}

}  // namespace
}  // namespace kahuna::cli
