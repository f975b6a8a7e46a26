// `kahuna run` and `kahuna shell` against a running cluster.
#include <gtest/gtest.h>

#include <fstream>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/shared_cluster.h"
#include "tests/cluster/terminal.h"

namespace kahuna::testing {
namespace {

class SharedScriptsCli : public SharedCluster {
 protected:
  static Ran run(std::vector<std::string> arguments, const std::string& input = "") {
    return cluster_->run(std::move(arguments), input);
  }
  // Runs a script from a file, as `FILE`.
  Ran run_file(const std::string& script, std::vector<std::string> arguments = {}) const {
    std::ofstream(file_, std::ios::binary) << script;
    arguments.insert(arguments.begin(), {"run", file_});
    return run(arguments);
  }
  // "status: stdout", with / for line ends, and what went to stderr behind |.
  static std::string outcome_text(const Ran& ran) {
    std::string text =
        std::to_string(ran.status) + ": " + ran.out + (ran.err.empty() ? "" : "|") + ran.err;
    for (char& c : text)
      if (c == '\n') c = '/';
    return text;
  }
  static std::string shell(const std::string& input, std::vector<std::string> flags = {}) {
    flags.insert(flags.begin(), "shell");
    return outcome_text(run(std::move(flags), input));
  }

  const TemporaryDirectory place_;
  const std::string file_ = place_.path() + "/script";
};

// --- kahuna run ---

TEST_F(SharedScriptsCli, RunPrintsTheResult) {
  EXPECT_EQ(outcome_text(run_file("set run/a @v\nlet n = get run/a\nreturn n", {"v=5"})),
            "2: |kahuna: " + file_ +
                ": Syntax error at line 1, column 5: a name with '/' in it is written in quotes: "
                "\"run/…\"/");
  EXPECT_EQ(outcome_text(run_file("set @k @v\nlet n = get @k\nreturn n", {"k=run/a", "@v=a=b c"})),
            "0: a=b c/");
  EXPECT_EQ(run({"get", "run/a"}).out, "a=b c\n");
  EXPECT_EQ(outcome_text(run_file("return [1, 'two', 3]")), "0: 1/two/3/");
  EXPECT_EQ(outcome_text(run_file("set run_b 1")), "0: ");
  EXPECT_EQ(outcome_text(run({"run", "-", "x="}, "return length(@x)")), "0: 0/");
  EXPECT_EQ(outcome_text(run_file("\xef\xbb\xbfset run_b 2\r\nreturn 'done'")), "0: done/");
}

TEST_F(SharedScriptsCli, RunExitsAsOtherVerbsDo) {
  const std::string where = "|kahuna: " + file_ + ": ";
  EXPECT_EQ(outcome_text(run_file("get never")), outcome_text(run({"get", "never"})));
  EXPECT_EQ(outcome_text(run_file("set run_c 1 xx")),
            "1: " + where + "not written: a condition did not hold; the key is at revision -1/");
  EXPECT_EQ(outcome_text(run_file("set run_c 1\nthrow 'no'")), "2: " + where + "no at line 2/");
  EXPECT_EQ(run({"get", "run_c"}).status, 1) << "nothing was written";
  EXPECT_EQ(outcome_text(run_file("return @x")),
            "2: " + where + "Undefined parameter: @x at line 1/");
  EXPECT_EQ(outcome_text(run_file("return 1", {"x=1"})),
            "2: |kahuna: the script does not use @x: it has no parameters/");
  EXPECT_EQ(run_file("begin set run_c 1 rollback end").status, 1);
  EXPECT_EQ(run({"run", place_.path()}).status, 2);
  EXPECT_EQ(run({"run", file_ + "?"}).status, 2);
  EXPECT_EQ(run({"run"}).status, 2);
}

TEST_F(SharedScriptsCli, RunReportsAllDetailsToPrograms) {
  run({"put", "run/json", "v", "--ttl", "1h"});
  const auto found = cli::parse_json(run_file("get @k", {"k=run/json", "--json"}).out);
  ASSERT_TRUE(found.has_value());
  EXPECT_EQ((*found)["kind"].text, "get");
  ASSERT_EQ((*found)["values"].items.size(), 1u);
  const cli::Json& value = (*found)["values"].items[0];
  EXPECT_EQ(value["key"].text, "run/json");
  EXPECT_EQ(value["value"].text, "v");
  EXPECT_EQ(value["revision"].text, "0");
  EXPECT_GT(std::stoull(value["expires_ms"].text), 1'700'000'000'000u);
  const Ran thrown = run_file("throw 'no'", {"--json"});
  EXPECT_EQ(thrown.status, 2);
  const auto error = cli::parse_json(thrown.out);
  ASSERT_TRUE(error.has_value()) << thrown.out;
  EXPECT_EQ((*error)["kind"].text, "errored");
  EXPECT_EQ((*error)["reason"].text, "no at line 1");
}

TEST_F(SharedScriptsCli, RunOnlyParsesTheScriptOnRequest) {
  const Ran checked = run_file("set run_d 1", {"--check"});
  EXPECT_EQ(checked.status, 0) << checked.err;
  EXPECT_EQ(checked.out.size(), 65u) << "a SHA-256 in digits: " << checked.out;
  EXPECT_EQ(run({"get", "run_d"}).status, 1);
  EXPECT_EQ(
      outcome_text(run_file("set run_d", {"--check"})),
      "2: |kahuna: " + file_ +
          ": Syntax error at line 1, column 10: expected a value, found the end of the script/");
}

// --- kahuna shell, from a pipe ---

TEST_F(SharedScriptsCli, ShellRunsStatementsOneAfterTheOther) {
  EXPECT_EQ(shell("set sh 5\n"
                  "get sh\n"
                  "# a remark\n"
                  "put sh/a 'two words'\n"
                  "begin\n"
                  "  set sh 6\n"
                  "\n"
                  "  commit\n"
                  "end\n"
                  "get sh\n"
                  "get sh/a\n"
                  "exists sh\n"
                  ":get sh sh/a\n"
                  "return 'no line end'"),
            "0: 5/revision 0/6/two words/yes/sh\t6/sh/a\ttwo words/no line end/");
  EXPECT_EQ(shell("return 1\nexit\nreturn 2"), "0: 1/");
  EXPECT_EQ(shell(""), "0: ");
}

TEST_F(SharedScriptsCli, ShellStopsAtTheFirstErrorAndNamesItsLine) {
  EXPECT_EQ(shell("return 1\n\nthrow 'no'\nreturn 2"), "2: 1/|kahuna: no at line 3/");
  EXPECT_EQ(shell("get never\nreturn 2"), "1: |kahuna: line 1: there is no such key/");
  EXPECT_EQ(shell("return 1\nput k\nreturn 2").substr(0, 6), "2: 1/|");
  EXPECT_EQ(shell("begin\nset k 1\nset k\ncommit end\nreturn 2"),
            "2: |kahuna: Syntax error at line 4, column 1: expected a value, found 'commit'/");
  EXPECT_EQ(shell("return 1\nbegin\nset k 1"),
            "2: 1/|kahuna: Syntax error at line 3, column 8: expected END of the BEGIN at line 1, "
            "found the end of the script/");
  EXPECT_EQ(shell("get never\nreturn 2\nthrow 'no'", {"--keep-going"}),
            "1: 2/|kahuna: line 1: there is no such key/kahuna: no at line 3/");
}

TEST_F(SharedScriptsCli, ShellSuggestsCorrections) {
  const auto advises = [](const std::string& line, const std::string& advice) {
    const std::string outcome_text = shell(line);
    EXPECT_TRUE(outcome_text.starts_with("2: |kahuna: Syntax error at line 1")) << outcome_text;
    EXPECT_TRUE(outcome_text.ends_with(advice + "/")) << outcome_text;
  };
  advises("gte k", "; did you mean 'get'?");
  advises("get a b", "/  ':get a b' runs the verb");
  advises("set config/a 5", "/  a key with such characters stands in quotes: 'config/a'");
}

TEST_F(SharedScriptsCli, ShellVerbsForgetEarlierArguments) {
  EXPECT_EQ(shell("seq create sh1 --start 5 --cycle\nseq create sh2\nseq next sh1\nseq next sh2\n"
                  "put sh3 1 --ttl 1h\nput sh3 2 --nx",
                  {"--keep-going"})
                .substr(0, 21),
            "1: 5/1/revision 0/|ka");
  const std::string shown = run({"seq", "get", "sh2"}).out;
  EXPECT_EQ(shown.find("cycles"), std::string::npos) << shown;
}

TEST_F(SharedScriptsCli, ShellGivesItsOptionsToVerbs) {
  const std::string json = shell("get never\n:get never", {"--json", "--keep-going"});
  EXPECT_NE(json.find("\"kind\":\"does-not-exist\""), std::string::npos) << json;
  EXPECT_NE(json.find("{\"found\":false}"), std::string::npos) << json;
}

TEST_F(SharedScriptsCli, ShellRefusesVerbsThatWouldReadItsInput) {
  for (const char* line : {"put k -", "txn", "run -"}) {
    const std::string refused = shell(std::string(line) + "\nreturn 1");
    EXPECT_TRUE(refused.starts_with("2: |")) << refused;
    EXPECT_NE(refused.find("the shell reads its statements"), std::string::npos) << refused;
  }
  EXPECT_NE(shell("bench").find("does not run inside of the shell"), std::string::npos);
}

// --- kahuna shell, at a terminal ---

constexpr std::string_view kPrompt = "kahuna> ", kMore = "... ";

class SharedShellPrompt : public SharedScriptsCli {
 protected:
  std::unique_ptr<Terminal> open(std::vector<std::string> environment = {}) const {
    environment.insert(environment.begin(),
                       {"TERM=xterm", "HOME=" + place_.path(), "XDG_STATE_HOME=" + place_.path()});
    auto terminal = std::make_unique<Terminal>(
        std::vector<std::string>{"shell", "--endpoints", cluster_->endpoints()}, environment);
    EXPECT_TRUE(terminal->await(kPrompt));
    return terminal;
  }
  std::string history() const { return read_file(place_.path() + "/kahuna/history"); }
};

TEST_F(SharedShellPrompt, TakesScriptsAndVerbs) {
  const auto shell = open();
  EXPECT_EQ(shell->answer("set tty 5", kPrompt), "revision 0\r\n");
  EXPECT_EQ(shell->answer("get tty", kPrompt), "5\r\n");
  EXPECT_EQ(shell->answer("seq create tty", kPrompt), "");
  EXPECT_EQ(shell->answer("seq next tty", kPrompt), "1\r\n");
  EXPECT_EQ(shell->answer("get never", kPrompt), "kahuna: there is no such key\r\n");
  EXPECT_EQ(
      shell->answer("gte tty", kPrompt),
      "kahuna: Syntax error at line 1, column 1: expected a statement, found 'gte'; did you mean "
      "'get'?\r\n");
  shell->type("\x04");
  EXPECT_EQ(shell->wait(), 0);
}

TEST_F(SharedShellPrompt, GoesOnUntilAStatementIsComplete) {
  const auto shell = open();
  EXPECT_EQ(shell->answer("if true then", kMore), "    ");
  EXPECT_EQ(shell->answer("return (1 +", kMore), "    ");
  EXPECT_EQ(shell->answer("2)", kMore), "    ");
  EXPECT_EQ(shell->answer("end", kPrompt), "3\r\n");
  EXPECT_EQ(shell->answer("begin", kMore), "    ");
  EXPECT_EQ(shell->answer("", kPrompt), "") << "a blank line drops it";
  EXPECT_EQ(shell->answer("begin", kMore), "    ");
  shell->type("\x03");
  EXPECT_TRUE(shell->await(kPrompt));
  EXPECT_EQ(shell->answer("return 1", kPrompt), "1\r\n");
}

TEST_F(SharedShellPrompt, InterruptsEndTheWaitingAlone) {
  const auto first = cli::parse_json(run({"put", "tty_watched", "1", "--json"}).out);
  ASSERT_TRUE(first.has_value());
  run({"put", "tty_watched", "2"});
  const auto shell = open();
  shell->type("watch tty_watched --from " + (*first)["version"].text + "\r");
  ASSERT_TRUE(shell->await("tty_watched\t2\r\n"));  // and now it waits for more
  shell->type("\x03");
  EXPECT_TRUE(shell->await(kPrompt));
  EXPECT_EQ(shell->answer("return 1", kPrompt), "1\r\n");
  shell->type("return 2\x03");
  EXPECT_TRUE(shell->await(kPrompt)) << "at the prompt, it drops the line";
  shell->type("exit\r");
  EXPECT_EQ(shell->wait(), 0);
}

TEST_F(SharedShellPrompt, EscapesControlSequences) {
  run({"put", "tty_bytes", "-"}, "\x1b[2J\x07");
  const auto shell = open();
  EXPECT_EQ(shell->answer("get tty_bytes", kPrompt), "\\x1b[2J\\x07\r\n");
  EXPECT_EQ(shell->answer(":get tty_bytes", kPrompt), "\\x1b[2J\\x07\r\n");
  EXPECT_EQ(shell->answer("let v = get tty_bytes throw v", kPrompt),
            "kahuna: \\x1b[2J\\x07 at line 1\r\n");
}

TEST_F(SharedShellPrompt, CompletesKeysOfTheCluster) {
  run({"put", "complete_me", "here"});
  run({"put", "completed/deeply/nested", "there"});
  const auto shell = open();
  EXPECT_EQ(shell->answer("get complete_\t", kPrompt), "here\r\n");
  // A folder at a time, in quotes.
  EXPECT_EQ(shell->answer("get completed\t\t\t", kPrompt), "there\r\n");
  EXPECT_EQ(shell->answer("vers\t", kPrompt).substr(0, 7), "kahuna ");
}

TEST_F(SharedShellPrompt, RemembersStatements) {
  {
    const auto shell = open();
    EXPECT_EQ(shell->answer("if true then", kMore), "    ");
    EXPECT_EQ(shell->answer("return 'again'", kMore), "    ");
    EXPECT_EQ(shell->answer("end", kPrompt), "again\r\n");
    EXPECT_EQ(shell->answer(" return 'a secret'", kPrompt), "a secret\r\n");
    EXPECT_EQ(history(), "if true then\\nreturn 'again'\\nend\n");
  }
  const auto shell = open();
  shell->type("\x10\r");  // the line before
  EXPECT_TRUE(shell->await("\r\nagain\r\n"));
}

TEST_F(SharedShellPrompt, HistoryCanBeDisabled) {
  const auto shell = open({"KAHUNA_HISTORY="});
  EXPECT_EQ(shell->answer("return 1", kPrompt), "1\r\n");
  EXPECT_EQ(history(), "");
}

}  // namespace
}  // namespace kahuna::testing
