// The shell as it reads lines, without a terminal and without a cluster.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "kahuna/cli/shell/blocks.h"
#include "kahuna/cli/shell/completer.h"
#include "kahuna/cli/shell/help.h"
#include "kahuna/cli/shell/history.h"
#include "kahuna/cli/shell/runner.h"
#include "kahuna/cli/shell/statement.h"
#include "kahuna/script/text.h"
#include "tests/cli/fixture.h"

namespace kahuna::cli {
namespace {

// --- where a statement ends ---

TEST(Blocks, AreOpenUntilTheirEnd) {
  for (const char* text :
       {"if a then", "if a", "if a then set k 1 else", "for i in 1..3", "for i in 1..3 do set k i",
        "while a < 5", "while a < 5 do", "let i = 0 while i < 5 do let i = i + 1",
        "function f(a, b)", "begin", "BEGIN (timeout=5) set k 1", "return (1 +", "return [1,",
        "return {a: 1,", "return f(", "if a then end if b then",
        "if a then if b then x else if c then y end"})
    EXPECT_TRUE(blocks_of(text).is_open) << text;
}

TEST(Blocks, AreClosedByTheirEnd) {
  for (const char* text : {"set k 1",
                           "if a then set k 1 end",
                           "for i in 1..3 do set k i end",
                           "let i = 0 while i < 5 do let i = i + 1 end",
                           "function f(a) return a end return f(1)",
                           "begin\nset k 1\n\ncommit end",
                           "return (1)",
                           "return 'a (b'",
                           "return 1 # (",
                           "return 1 -- it's",
                           "return a.end",
                           "return a.if",
                           "return {if: 1, end: 2}",
                           "set k while",
                           "return function",
                           "return )",
                           "end",
                           "if a then end end",
                           "return 'a' ;",
                           "set k 'two",
                           "set k \"it's",
                           "get `a"})
    EXPECT_FALSE(blocks_of(text).is_open) << text;
}

TEST(Blocks, OneEndIsEnoughForElseIfs) {
  const std::string chain = "if a then return 1 else if b then return 2 ";
  EXPECT_TRUE(blocks_of(chain).is_open);
  EXPECT_FALSE(blocks_of(chain + "end").is_open);
  EXPECT_EQ(blocks_of(chain + "end").ends_left, 1u);
  EXPECT_EQ(blocks_of(chain + "end end").ends_left, 0u);
}

// --- which language a line is in ---

const std::vector<std::string> kVerbs{"get",  "put",    "exists", "delete", "add",
                                      "scan", "extend", "seq",    "status", "list"};

std::string tongue_of(std::string_view line) {
  switch (Statements(kVerbs).tongue_of(line)) {
    case Tongue::kNone: return "none";
    case Tongue::kScript: return "script";
    case Tongue::kVerb: return "verb";
    case Tongue::kShell: return "shell";
  }
  return "";
}

TEST(ShellLines, AreScriptsWhereBothLanguagesKnowThem) {
  for (const char* line : {"get k",
                           "get 'a/b'",
                           "get \"a b\"",
                           "get `a-b`",
                           "get @k",
                           "get k at 5",
                           "get by bucket 'a'",
                           "GET k",
                           "exists k",
                           "delete k",
                           "delete k set a 1",
                           "delete a then",
                           "add k 5",
                           "add k -5",
                           "extend k 500",
                           "extend k (5 * 60)",
                           "scan by prefix 'a'",
                           "get k # note",
                           "get k -- note",
                           "get a b",
                           "delete a/b set c 1"})
    EXPECT_EQ(tongue_of(line), "script") << line;
}

TEST(ShellLines, AreVerbsWhereOnlyTheseCanBeMeant) {
  for (const char* line :
       {"put k v",           "status",        "seq next orders", "list",       "get k --json",
        "delete k --prefix", "get a/b",       "get a-b",         "get a.b",    "get 5",
        "get end",           "get a#b",       "delete a/b",      "exists a/b", "add a/b 1",
        "extend k 30s",      "extend a/b 30", "scan foo",        ":get k",     ": get k",
        ":get a b",          "kahuna get k",  "  put k v"})
    EXPECT_EQ(tongue_of(line), "verb") << line;
}

TEST(ShellLines, MayBeOfNeitherLanguage) {
  for (const char* line : {"", "  ", "# note", "-- note"})
    EXPECT_EQ(tongue_of(line), "none") << line;
  for (const char* line : {"help", "help get", "exit", "quit", "?"})
    EXPECT_EQ(tongue_of(line), "shell") << line;
  for (const char* line : {"let n = get k", "set k 1", "return 5", "gte k", "PUT k v"})
    EXPECT_EQ(tongue_of(line), "script") << line;
}

// --- lines to statements ---

// "2 script: set k 1 | …"; a line end is shown as /.
std::string statements_in(const std::vector<std::string>& lines) {
  Statements statements(kVerbs);
  std::string all;
  const auto show = [&](const std::optional<Statement>& statement) {
    if (!statement) return;
    std::string text = statement->text;
    std::replace(text.begin(), text.end(), '\n', '/');
    all += (all.empty() ? "" : " | ") + std::to_string(statement->line) + " " +
           (statement->tongue == Tongue::kScript ? "script: " : "verb: ") + text;
  };
  for (const std::string& line : lines) show(statements.add(line));
  all += statements.is_open() ? " (open)" : "";
  show(statements.rest());
  return all;
}

TEST(ShellStatements, EndWithTheirLineOrTheirBlock) {
  EXPECT_EQ(statements_in({"set k 1", "", "# note", "put k 2"}),
            "1 script: set k 1 | 4 verb: put k 2");
  EXPECT_EQ(statements_in({"begin", "  set k 1", "", "commit end", "get k"}),
            "1 script: begin/  set k 1//commit end | 5 script: get k");
  EXPECT_EQ(statements_in({"put k 'two", "lines'", "status"}),
            "1 verb: put k 'two/lines' | 3 verb: status");
  EXPECT_EQ(statements_in({"begin", "status"}), " (open) | 1 script: begin/status");
}

TEST(ShellStatements, ComeFromAnyEditor) {
  EXPECT_EQ(statements_in({"\xef\xbb\xbfset k 1\r", "get k\r"}),
            "1 script: set k 1 | 2 script: get k");
}

TEST(ShellStatements, PassOverTheEndsOfElseIfs) {
  EXPECT_EQ(statements_in({"if a then set k 1", "else if b then set k 2 end", "end", "get k"}),
            "1 script: if a then set k 1/else if b then set k 2 end | 4 script: get k");
  EXPECT_EQ(statements_in({"if a then set k 1 end", "end"}),
            "1 script: if a then set k 1 end | 2 script: end");
}

TEST(ShellStatements, CanBeDropped) {
  Statements statements(kVerbs);
  EXPECT_FALSE(statements.add("begin"));
  EXPECT_TRUE(statements.is_open());
  statements.drop();
  EXPECT_FALSE(statements.is_open());
  EXPECT_TRUE(statements.add("get k"));
}

TEST(ShellErrors, CountLinesOfTheInput) {
  EXPECT_EQ(in_input("Syntax error at line 2, column 7: expected ' at line 9'", 10,
                     /*is_syntax_error=*/true),
            "Syntax error at line 11, column 7: expected ' at line 9'");
  EXPECT_EQ(in_input("met at line 5 at line 1", 3), "met at line 5 at line 3");
  EXPECT_EQ(in_input("there is no such key", 3), "line 3: there is no such key");
  EXPECT_EQ(in_input("look at line five", 3), "line 3: look at line five");
}

// --- help and completion ---

TEST(ShellHelp, CoversOnlyKeywords) {
  const std::vector<std::string>& words = script::words();
  for (const std::string& word : statement_words()) {
    EXPECT_NE(std::find(words.begin(), words.end(), word), words.end()) << word;
    EXPECT_NE(help_of(word), "") << word;
  }
  EXPECT_EQ(help_of("length"), "length(text): how many characters it has\n");
  EXPECT_EQ(help_of("nothing"), "");
}

std::string completed(std::string_view text, bool begins = true) {
  const std::vector<VerbInfo> verbs{{"status", {"--json"}}, {"get", {"--json", "--raw"}}};
  const Completer completer(verbs, [](const std::string& prefix) {
    std::vector<std::string> keys;
    for (const char* key : {"config/", "count", "end", "it's", "two words"})
      if (std::string_view(key).starts_with(prefix)) keys.emplace_back(key);
    return keys;
  });
  const Completion found = completer.complete(text, begins);
  std::string all(text.substr(text.size() - found.typed));
  for (const auto& each : found.candidates) all += " " + each.text + (each.is_whole ? "" : "…");
  return all;
}

TEST(ShellCompletion, KnowsStatementsVerbsAndFlags) {
  EXPECT_EQ(completed("st"), "st status");
  EXPECT_EQ(completed("ge"), "ge get");
  EXPECT_EQ(completed("wh"), "wh while");
  EXPECT_EQ(completed(":g"), ":g :get");
  EXPECT_EQ(completed("get k --r"), "--r --raw");
  EXPECT_EQ(completed("help sta"), "sta starts_with status");
  EXPECT_EQ(completed("return conc"), "conc concat");
  EXPECT_EQ(completed("ret", /*begins=*/false), "ret return");
}

TEST(ShellCompletion, QuotesKeysThatAreNoNames) {
  EXPECT_EQ(completed("get co"), "co 'config/… count");
  EXPECT_EQ(completed("set 'co"), "'co 'config/… 'count'");
  EXPECT_EQ(completed("let x = get \"two w"), "\"two w \"two words\"");
  EXPECT_EQ(completed("get e"), "e 'end'");
  EXPECT_EQ(completed("get it"), "it") << "it would need an escape";
}

// --- the history file ---

class ShellHistory : public ::testing::Test {
 protected:
  ShellHistory() {
    char name[] = "/tmp/kahuna-history-XXXXXX";
    place_ = ::mkdtemp(name);
  }
  ~ShellHistory() override { std::filesystem::remove_all(place_); }

  static mode_t mode_of(const std::string& path) {
    struct stat about = {};
    return ::stat(path.c_str(), &about) == 0 ? about.st_mode & 0777 : 0;
  }

  std::string place_;
};

TEST_F(ShellHistory, KeepsStatementsForTheirUserAlone) {
  const std::string path = place_ + "/state/kahuna/history";
  const std::vector<std::string> statements{"set k 'a\\nb'", "begin\nset k 1\ncommit end", "get k"};
  for (const std::string& each : statements) ASSERT_TRUE(History(path).add(each).has_value());
  EXPECT_EQ(History(path).load(), statements);
  EXPECT_EQ(mode_of(path), 0600u);
  EXPECT_EQ(mode_of(place_ + "/state/kahuna"), 0700u);
}

TEST_F(ShellHistory, HasAThousandLinesAtMost) {
  const std::string path = place_ + "/history";
  {
    std::ofstream file(path);
    for (int i = 0; i < 1500; ++i) file << "get k" << i << "\n";
  }
  EXPECT_EQ(History(path).load().size(), 1000u);
  ASSERT_TRUE(History(path).add("last").has_value());
  const auto kept = History(path).load();
  ASSERT_EQ(kept.size(), 1000u);
  EXPECT_EQ(kept.front(), "get k501");
  EXPECT_EQ(kept.back(), "last");
  std::ifstream file(path);
  EXPECT_EQ(std::count(std::istreambuf_iterator<char>(file), {}, '\n'), 1000);
  EXPECT_EQ(mode_of(path), 0600u);
}

TEST_F(ShellHistory, SaysWhyItIsNotKept) {
  const Result<> added = History(place_).add("get k");
  ASSERT_FALSE(added.has_value());
  EXPECT_NE(added.error().text.find("cannot write " + place_ + ": "), std::string::npos);
  EXPECT_TRUE(History("").add("get k").has_value());
  EXPECT_TRUE(History("").load().empty());
}

TEST(ShellHistoryPath, FollowsTheEnvironment) {
  const Environment home("HOME", "/home/x"), state("XDG_STATE_HOME", "/state");
  ::unsetenv("KAHUNA_HISTORY");
  EXPECT_EQ(history_path(), "/state/kahuna/history");
  {
    const Environment relative("XDG_STATE_HOME", "state");
    EXPECT_EQ(history_path(), "/home/x/.local/state/kahuna/history");
  }
  {
    const Environment named("KAHUNA_HISTORY", "/elsewhere");
    EXPECT_EQ(history_path(), "/elsewhere");
  }
  const Environment off("KAHUNA_HISTORY", "");
  EXPECT_EQ(history_path(), "");
}

}  // namespace
}  // namespace kahuna::cli
