// The rules that hold for the arguments of every verb.
#include "kahuna/cli/arguments/arguments.h"

#include <gtest/gtest.h>

#include <set>

#include "kahuna/cli/bench/bench_verb.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/verbs/txn_text.h"
#include "kahuna/text/typed.h"
#include "runtime/duration_text.h"
#include "tests/cli/fixture.h"

namespace kahuna::cli {
namespace {

using namespace literals;
using Line = std::vector<std::string>;

// The message for a line that is refused as wrong usage; "" for any other line.
std::string refusal_of(Line words) {
  ::testing::internal::CaptureStdout();
  ::testing::internal::CaptureStderr();
  const int status = exit_status_of(parse_words(std::move(words)));
  ::testing::internal::GetCapturedStdout();
  const std::string said = ::testing::internal::GetCapturedStderr();
  return status == kUsage ? said : "";
}

void expect_refusal(const Line& words, const std::string& why) {
  const std::string said = refusal_of(words);
  EXPECT_TRUE(said.contains(why)) << ::testing::PrintToString(words) << " gives: " << said;
}

TEST(Arguments, EveryOptionRefusesAnEmptyValueUnlessItIsListedHere) {
  const std::set<std::string> may_be_empty{"put --if-value",
                                           "delete --if-value",
                                           "scan --cursor",
                                           "scan --from",
                                           "scan --to",
                                           "list --from",
                                           "bench --prefix",
                                           "server --http",
                                           "server --redis",
                                           "server --etcd",
                                           "server --zone",
                                           "server --without-tls",
                                           "server --redis-sentinel"};
  size_t tried = 0;
  for (const VerbInfo& verb : list_verbs()) {
    for (const std::string& flag : verb.flags) {
      const std::string said = refusal_of({verb.name, flag + "="});
      const bool is_refused =
          said.contains(flag + ": the value is empty") || said.contains(flag + " takes no value");
      EXPECT_NE(is_refused, may_be_empty.contains(verb.name + " " + flag))
          << verb.name << " " << flag << " gives: " << said;
      ++tried;
    }
  }
  EXPECT_GT(tried, 400U);
}

TEST(Arguments, AnEmptyArgumentDiffersFromAMissingOne) {
  expect_refusal({"partitions", "replicas", "3", ""}, "is empty");
  expect_refusal({"txn", ""}, "is empty");
  expect_refusal({"put", "k", "v", "--ttl", " \r"}, "is empty");
  expect_refusal({"delete", "--prefix", ""}, "add --all");
  expect_refusal({"delete", "--prefix", "a", "--all"}, "--all goes with");
  EXPECT_TRUE(parse_words({"delete", "--prefix", "", "--all"}));
  EXPECT_TRUE(parse_words({"list", ""}));
  EXPECT_EQ(given<std::optional<std::string>>(parse_words({"delete", "k", "--if-value=", "--json"}),
                                              "--if-value"),
            "");
  EXPECT_EQ(given<Line>(parse_words({"put", "a", "", "b", ""}), "more"), (Line{"b", ""}));
}

TEST(Arguments, AnOptionIsNotTakenForAValueOrForData) {
  expect_refusal({"put", "k", "v", "--if-value", "--nx"}, "was the value left out?");
  expect_refusal({"lock", "l", "--owner", "--", "true"}, "was the value left out?");
  expect_refusal({"put", "k", "v", "-ttl", "5"}, "write --ttl");
  expect_refusal({"delete", "k", "\u2014prefix"}, "write --prefix");
  expect_refusal({"delete", "k", "--prefix=2026/"}, "takes no value");
  EXPECT_EQ(given<std::optional<std::string>>(parse_words({"put", "k", "v", "--if-value=--nx"}),
                                              "--if-value"),
            "--nx");
  EXPECT_EQ(given<Line>(parse_words({"put", "k", "v", "--", "-ttl", "5"}), "more").size(), 2U);
  EXPECT_EQ(given(parse_words({"put", "k", "++"}), "value"), "++");
  EXPECT_FALSE(parse_words({"get", "k", "--ephemeral=False"})->connect.ephemeral);
}

TEST(Arguments, OnlyTheFirstValueComesFromStandardInput) {
  expect_refusal({"put", "a", "1", "b", "-"}, "only the first value");
}

TEST(Arguments, AProgramUnderALockIsThereAndKeepsItsOptions) {
  expect_refusal({"lock", "l", "--"}, "no program follows");
  expect_refusal({"elect", "l", "job", "--wait", "5"}, "follows the program's name");
  EXPECT_TRUE(parse_words({"lock", "l", "--wait", "5", "ls", "-l"}));
  EXPECT_TRUE(parse_words({"lock", "l", "--", "job", "--wait", "5"}));
}

TEST(Arguments, NumbersAreDecimalAndFit) {
  EXPECT_EQ(given<std::optional<int64_t>>(parse_words({"put", "k", "v", "--if-revision", " 010\r"}),
                                          "--if-revision"),
            10);
  for (const char* bad : {"0x10", "1.5", "1e3", "9223372036854775808", "+-1", "1,000"})
    expect_refusal({"put", "k", "v", "--if-revision", bad}, "is not a whole number");
  expect_refusal({"scan", "b", "--limit", "-1"}, "0 or more");
  expect_refusal({"put", "k", "v", "--if-revision", "-2"}, "or -1");
  expect_refusal({"put", "k", "v", "--nx", "--xx"}, "exclude each other");
}

TEST(Arguments, EveryTimeTakesAUnit) {
  EXPECT_EQ(parse_words({"get", "k", "--timeout", "2m"})->connect.timeout, 120_s);
  EXPECT_EQ(options_of<BenchVerb>(parse_words({"bench", "--duration", "1s"})).duration, 1_s);
  const Environment retention("KAHUNA_RETENTION_S", "1h");
  const ConfigFile file("request_timeout_ms = \"2s\"\n");
  const auto server = options_of(parse_words(
      {"server", "--data", "d", "--config", file.path, "--election-timeout-ms-max", "1.5s"}));
  EXPECT_EQ(server.retention, 3600_s);
  EXPECT_EQ(server.request_timeout, 2_s);
  EXPECT_EQ(server.election_timeout_max, 1500_ms);
  expect_refusal({"server", "--merge-after-s", "500ms"}, "whole number of seconds");
}

TEST(Arguments, AnAliasWorksInEverySourceWithTheUsualPrecedence) {
  const auto timeout = [](Line words) {
    words.insert(words.begin(), {"server", "--data", "d"});
    return options_of(parse_words(words)).client_read_timeout;
  };
  const ConfigFile alias("http_patience_ms = 1\n"), file("client_read_timeout_ms = 2\n");
  EXPECT_EQ(timeout({"--config", alias.path}), 1_ms);
  EXPECT_EQ(timeout({"--config", file.path}), 2_ms);
  const Environment alias_variable("KAHUNA_HTTP_PATIENCE_MS", "3");
  EXPECT_EQ(timeout({"--config", file.path}), 3_ms);
  const Environment variable("KAHUNA_CLIENT_READ_TIMEOUT_MS", "4");
  EXPECT_EQ(timeout({}), 4_ms);
  EXPECT_EQ(timeout({"--http-patience-ms", "5"}), 5_ms);
  EXPECT_EQ(timeout({"--client-read-timeout-ms", "6", "--http-patience-ms", "5"}), 6_ms);
  expect_refusal({"server", "--data", "d", "--http-patience-ms", "0"}, "must be 1..3600000");
}

TEST(Arguments, NoCountIsRoundedOrWrapped) {
  expect_refusal({"server", "--request-timeout-ms", "1.500"}, "without a point");
  expect_refusal({"server", "--retention-s", "10.000"}, "without a point");
  expect_refusal({"get", "k", "--timeout", "1,5"}, "has a comma");
  expect_refusal({"server", "--data", "d", "--heartbeat-ms", "9223372036854775809"}, "heartbeat");
}

TEST(Arguments, ARefusedDurationNamesItsCause) {
  expect_refusal({"put", "k", "v", "--ttl", "1y"}, "the units are");
  expect_refusal({"put", "k", "v", "--ttl", "1h30"}, "lacks a unit");
  expect_refusal({"put", "k", "v", "--ttl", "0.1ms"}, "too short");
}

TEST(Arguments, SizesAreReadAsPeopleWriteThem) {
  for (const char* typed : {"1536", "01536 B\r", "1536.0", "1.5KiB", "1.5\u00a0k"})
    EXPECT_EQ(text::read_size(typed), 1536U) << typed;
  for (const char* typed : {"", "0", "-1k", "1.5", "500.000", "1,5G", "1e3", "nan", "9999999T"})
    EXPECT_FALSE(text::read_size(typed)) << typed;
}

TEST(Arguments, DurationsAreReadAsPeopleWriteThem) {
  for (const char* text : {"5400", "90m", "1.5h", "1h30m", "1h 30min", "90 minutes", "5400S"})
    EXPECT_EQ(parse_duration(text), 5400_s) << text;
  for (const char* text :
       {"", "s", "-1s", "1M", "1h30", "1 2", "1,5s", "nan", "inf", "0.1ms", "9999w"})
    EXPECT_FALSE(parse_duration(text)) << text;
  EXPECT_EQ(read_moment("", "2026-12-21 09:30:00 +0100")->wall_ms,
            read_moment("", "2026-12-21 08:30 UTC")->wall_ms);
  EXPECT_FALSE(read_moment("", "2026-12-21T-1:30"));
}

TEST(Arguments, EndpointsMayBeUrls) {
  EXPECT_EQ(
      parse_words({"get", "k", "--endpoints", "http://localhost:1/, [::1]:2/"})->connect.endpoints,
      (std::vector<Address>{{"localhost", 1}, {"::1", 2}}));
  expect_refusal({"get", "k", "--endpoints", "https://localhost:1"}, "add --tls-ca");
  expect_refusal({"get", "k", "--endpoints", "http://localhost:1/v1"}, "or a path");
  EXPECT_FALSE(
      refusal_of({"get", "k", "--endpoints", "http://a:secret@localhost:1"}).contains("secret"));
}

TEST(Arguments, APathIsOnThisMachine) {
  for (const char* path : {"s3://bucket/x", "host:/srv/b", "ada@host:b", "C:\\backups"}) {
    if (std::string_view(path).starts_with("s3://"))
      EXPECT_TRUE(parse_words({"backup", path}));
    else
      expect_refusal({"backup", path}, "another machine");
    expect_refusal({"restore", "b", "--data", path}, "another machine");
    expect_refusal({"server", "--data", "d", "--backup-dir", path}, "another machine");
  }
  for (const char* word : {"verify", "off", "lsit", "Check", "127.0.0.1:2073"})
    expect_refusal({"backup", word}, "is no command");
  for (const char* path : {"./verify", "nightly", "2026-12-21T08:30:00", "b/08:30/x"})
    EXPECT_TRUE(parse_words({"backup", path})) << path;
}

TEST(Arguments, AMisspeltVariableIsRefusedWhereItsSettingIsMissing) {
  const Environment endpoint("KAHUNA_ENDPOINT", "127.0.0.1:1"), none("KAHUNA_ENDPOINTS", ""),
      password("KAHUNA_ROOT_PASSWORD", "x"), foreign("KAHUNA_ID", "7");
  expect_refusal({"get", "k"}, "did you mean KAHUNA_ENDPOINTS?");
  EXPECT_TRUE(parse_words({"get", "k", "--endpoints", "127.0.0.1:1"}));
  expect_refusal({"server", "--data", "d"}, "did you mean KAHUNA_ROOT_PASSWORD_FILE?");
  const ConfigFile file("root_password_file = \"p\"\n");
  EXPECT_TRUE(parse_words({"server", "--data", "d", "--config", file.path}));
}

TEST(Arguments, AKeyOfTheShellKeepsItsZeroBytes) {
  const std::string key("a\0b", 3);
  EXPECT_EQ(given(parse_words({"get", key}), "key"), key);
}

TEST(Arguments, OtherStoresVerbsGetOurs) {
  expect_refusal({"set", "k"}, "'kahuna put'");
  expect_refusal({"del", "k"}, "'kahuna delete'");
}

TEST(Arguments, ATransactionReadsEscapesOrRefusesThem) {
  EXPECT_EQ(read_plan("\nput k \"\\u00e9\\ud83d\\ude00\"").value().then[0].value, "é😀");
  for (const char* text : {"\nput k \"C:\\dir\"", "\nput k \"\\ud83d\"", "\nput k v --ttl 0",
                           "value(\"k\") >=5\n\nget k"})
    EXPECT_FALSE(read_plan(text)) << text;
}

}  // namespace
}  // namespace kahuna::cli
