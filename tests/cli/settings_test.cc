// What people type, and what reaches the program when shells, docker and editors have had it.
#include "kahuna/cli/arguments/settings.h"

#include <gtest/gtest.h>

#include "kahuna/cli/output/json.h"
#include "tests/cli/fixture.h"

namespace kahuna::cli {
namespace {

// The server's options, or what it says instead.
struct Reported {
  std::optional<ServerOptions> options;
  std::string error;
};
Reported server(std::vector<std::string> words) {
  words.insert(words.begin(), "server");
  ::testing::internal::CaptureStderr();
  const auto parsed = parse_words(std::move(words));
  Reported reported{.error = ::testing::internal::GetCapturedStderr()};
  if (parsed) reported.options = options_of(parsed);
  return reported;
}

// The same setting in each place where it may stand.
std::vector<Reported> everywhere(const std::string& flag, const std::string& value) {
  std::string variable = "KAHUNA_" + flag;
  for (char& c : variable) c = static_cast<char>(std::toupper(c));
  const std::vector<std::string> more =
      flag == "data" ? std::vector<std::string>() : std::vector<std::string>{"--data", "d"};
  const auto with = [&](std::vector<std::string> words) {
    words.insert(words.end(), more.begin(), more.end());
    return server(std::move(words));
  };
  std::vector<Reported> all = {with({"--" + flag, value}), with({"--" + flag + "=" + value})};
  {
    const Environment environment(variable.c_str(), value);
    all.push_back(with({}));
  }
  std::string quoted = value;
  for (size_t at = 0; (at = quoted.find_first_of("\"\r", at)) != std::string::npos; at += 2)
    quoted.replace(at, 1, quoted[at] == '"' ? "\\\"" : "\\r");
  const ConfigFile file(flag + " = \"" + quoted + "\"\n");
  all.push_back(with({"--config", file.path}));
  return all;
}

TEST(Settings, WhiteSpaceAtTheEndsIsDroppedEverywhere) {
  for (const std::string value : {"/var/lib/kahuna ", " /var/lib/kahuna\r"})
    for (const Reported& reported : everywhere("data", value)) {
      ASSERT_TRUE(reported.options) << reported.error;
      EXPECT_EQ(reported.options->data, "/var/lib/kahuna");
    }
  for (const Reported& reported : everywhere("name", "n1 ")) {
    ASSERT_TRUE(reported.options) << reported.error;
    EXPECT_EQ(reported.options->name, "n1");
  }
  for (const Reported& reported : everywhere("partitions", " 4\r")) {
    ASSERT_TRUE(reported.options) << reported.error;
    EXPECT_EQ(reported.options->partitions, 4u);
  }
  for (const Reported& reported :
       everywhere("founders", "n1 = 127.0.0.1:2073, n2=127.0.0.1:2083 , ")) {
    ASSERT_TRUE(reported.options) << reported.error;
    ASSERT_EQ(reported.options->founders.size(), 2u);
    EXPECT_EQ(reported.options->founders[1].first, "n2");
    EXPECT_EQ(reported.options->founders[1].second, (Address{"127.0.0.1", 2083}));
  }
  for (const Reported& reported : everywhere("join", "127.0.0.1:1, 127.0.0.1:2 ")) {
    ASSERT_TRUE(reported.options) << reported.error;
    EXPECT_EQ(reported.options->join, (std::vector<Address>{{"127.0.0.1", 1}, {"127.0.0.1", 2}}));
  }
}

TEST(Settings, ImplausibleValuesAreRefusedEverywhere) {
  const auto expect_refused = [](const std::string& flag, const std::string& value,
                                 const std::string& why) {
    for (const Reported& reported : everywhere(flag, value)) {
      EXPECT_FALSE(reported.options) << flag << " " << value;
      EXPECT_NE(reported.error.find(why), std::string::npos) << flag << ": " << reported.error;
    }
  };
  expect_refused("data", "\"/var/lib/kahuna\"", "has quotes around it");
  expect_refused("data", "\"", "has quotes around it");
  expect_refused("data", "~/x", "begins with '~', which nothing replaced; write the whole path");
  expect_refused("data", "$HOME/x", "write the whole path");
  expect_refused("data", "--loops=2", "was the value left out?");
  expect_refused("name", "\"n1\"", "has quotes around it");
  expect_refused("listen", "\"127.0.0.1:2073\"", "has quotes around it");
  expect_refused("founders", "n1=\"127.0.0.1:2073\"", "has quotes around it");
  expect_refused("join", "127.0.0.1:1;127.0.0.1:2", "separate addresses by commas");
  expect_refused("join", "127.0.0.1:0", "port 0");
  expect_refused("listen", "http://127.0.0.1:2073", "without 'http://'");
}

TEST(Settings, AnErrorNamesThePlace) {
  const std::vector<Reported> reported = everywhere("data", "~/x");
  ASSERT_EQ(reported.size(), 4u);
  EXPECT_EQ(reported[0].error.rfind("--data: ", 0), 0u) << reported[0].error;
  EXPECT_EQ(reported[2].error.rfind("kahuna: KAHUNA_DATA: ", 0), 0u) << reported[2].error;
  EXPECT_NE(reported[3].error.find(": line 1: "), std::string::npos) << reported[3].error;
  const Environment config("KAHUNA_CONFIG", "\"kahuna.toml\"");
  EXPECT_NE(server({"--data", "d"}).error.find("KAHUNA_CONFIG: '\"kahuna.toml\"' has quotes"),
            std::string::npos);
}

TEST(Settings, EndpointsAreReadAsPeopleWriteThem) {
  const std::vector<Address> both = {{"127.0.0.1", 1}, {"localhost", 2}};
  for (const std::string list : {"127.0.0.1:1, localhost:2", " 127.0.0.1:1 ,localhost:2\r"}) {
    const auto flag = parse_words({"get", "k", "--endpoints", list});
    ASSERT_TRUE(flag.has_value());
    EXPECT_EQ(flag->connect.endpoints, both);
    const Environment environment("KAHUNA_ENDPOINTS", list);
    const auto variable = parse_words({"get", "k"});
    ASSERT_TRUE(variable.has_value());
    EXPECT_EQ(variable->connect.endpoints, both);
  }
  const Environment environment("KAHUNA_ENDPOINTS", "\"127.0.0.1:1\"");
  ::testing::internal::CaptureStderr();
  EXPECT_EQ(exit_status_of(parse_words({"get", "k"})), kUsage);
  const std::string said = ::testing::internal::GetCapturedStderr();
  EXPECT_NE(said.find("KAHUNA_ENDPOINTS: '\"127.0.0.1:1\"' has quotes around it"),
            std::string::npos)
      << said;
}

TEST(Settings, KeysAndValuesKeepTheirBytes) {
  const auto put = parse_words({"put", " k\r", "\"v\" "});
  ASSERT_TRUE(put.has_value());
  EXPECT_EQ(given(put, "key"), " k\r");
  EXPECT_EQ(given(put, "value"), "\"v\" ");
}

TEST(Settings, AKeyOrValueMayBeginWithADash) {
  const auto expect_put = [](const std::string& key, const std::string& value,
                             std::vector<std::string> words) {
    const auto parsed = parse_words(words);
    ASSERT_TRUE(parsed.has_value()) << words.back();
    EXPECT_EQ(given(parsed, "key"), key);
    EXPECT_EQ(given(parsed, "value"), value);
    EXPECT_TRUE(given<bool>(parsed, "--nx"));
  };
  expect_put("k", "-5", {"put", "k", "-5", "--nx"});
  expect_put("k", "-v", {"put", "--nx", "k", "-v"});
  expect_put("k", "-hello", {"put", "k", "--timeout", "3", "-hello", "--nx"});
  expect_put("-k", "--nx", {"put", "--nx", "--", "-k", "--nx"});
  const auto compared = parse_words({"put", "k", "-v", "--if-value", "-x", "--if-revision", "-1"});
  ASSERT_TRUE(compared.has_value());
  EXPECT_EQ(given<std::optional<std::string>>(compared, "--if-value"), "-x");
  EXPECT_EQ(given<std::optional<int64_t>>(compared, "--if-revision"), -1);
  const auto get = parse_words({"get", "-k", "--raw"});
  ASSERT_TRUE(get.has_value());
  EXPECT_EQ(given(get, "key"), "-k");
  EXPECT_TRUE(given<bool>(get, "--raw"));
}

TEST(Settings, UsageErrorsAreJsonOnRequest) {
  const Environment none("KAHUNA_ENDPOINTS", "");
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"get", "--json"},
                                             {"gt", "k", "--json"},
                                             {"get", "k", "--jso", "--json"},
                                             {"get", "k", "--raw", "--json"},
                                             {"get", "k", "--json", "--timeout", "0"},
                                             {"get", "k", "--json", "--endpoints", "nowhere"},
                                             {"members", "expel", "n1", "--json"},
                                             {"move-leader", "x", "n1", "--json"},
                                             {"bench", "--json", "--workload", "pet"},
                                             {"local", "--json", "--nodes", "0"}}) {
    ::testing::internal::CaptureStdout();
    ::testing::internal::CaptureStderr();
    EXPECT_EQ(exit_status_of(parse_words(words)), kUsage);
    EXPECT_NE(::testing::internal::GetCapturedStderr(), "") << words[0];
    const std::string out = ::testing::internal::GetCapturedStdout();
    const Result<Json> error = parse_json(out);
    ASSERT_TRUE(error.has_value()) << words[0] << ": " << out;
    EXPECT_EQ((*error)["error"].text, "invalid") << out;
    EXPECT_NE((*error)["text"].text, "") << out;
  }
}

// As Notepad, PowerShell and old editors save it.
TEST(Config, IsReadAsPeopleSaveIt) {
  const std::string plain = "name = \"n7\"\ndata = \"d\"\n";
  std::string crlf, wide = "\xff\xfe";
  for (const char c : plain) crlf += c == '\n' ? std::string("\r\n") : std::string(1, c);
  for (const char c : crlf) wide += {c, '\0'};
  for (const std::string& text : {plain, crlf, "\xef\xbb\xbf" + crlf, wide}) {
    const ConfigFile file(text);
    const Reported reported = server({"--config", file.path});
    ASSERT_TRUE(reported.options) << reported.error;
    EXPECT_EQ(reported.options->name, "n7");
  }
  const ConfigFile latin("# caf\xe9\n" + plain);
  EXPECT_NE(server({"--config", latin.path}).error.find(latin.path + ": line 1 is not UTF-8"),
            std::string::npos);
  EXPECT_NE(server({"--config", "/tmp"}).error.find("/tmp: Is a directory"), std::string::npos);
}

}  // namespace
}  // namespace kahuna::cli
