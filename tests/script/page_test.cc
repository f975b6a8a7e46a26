// The examples of docs/reference/script-language.md answer as the page says. Each section begins
// without keys.
#include <fstream>
#include <sstream>

#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

struct Example {
  std::string section, script, answer;
  int line = 0;
};

std::vector<std::string> lines_of_page() {
  std::ifstream file(std::string(KAHUNA_SOURCE_DIR) + "/docs/reference/script-language.md");
  std::vector<std::string> lines;
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  return lines;
}

// From the line behind ```, which is left behind the closing one.
std::string block_at(const std::vector<std::string>& lines, size_t& at) {
  std::string text;
  for (; at < lines.size() && lines[at] != "```"; ++at)
    text += (text.empty() ? "" : "\n") + lines[at];
  ++at;
  return text;
}

std::vector<Example> examples() {
  const std::vector<std::string> lines = lines_of_page();
  std::vector<Example> all;
  std::string section;
  for (size_t at = 0; at < lines.size();) {
    const std::string& line = lines[at++];
    if (line.starts_with("## ")) section = line;
    if (line != "```kahuna") continue;
    Example example{.section = section, .line = static_cast<int>(at)};
    example.script = block_at(lines, at);
    while (at < lines.size() && lines[at].empty()) ++at;
    if (at < lines.size() && lines[at] == "```text")
      example.answer = block_at(lines, ++at);
    else
      ADD_FAILURE() << "line " << example.line << ": the example has no answer";
    all.push_back(std::move(example));
  }
  return all;
}

// "# with @a=1 @b=2" in its first line.
std::vector<Parameter> parameters_of(const std::string& script) {
  std::vector<Parameter> parameters;
  std::istringstream words(script.substr(0, script.find('\n')));
  if (std::string word; !(words >> word && word == "#" && words >> word && word == "with"))
    return {};
  for (std::string word; words >> word;) {
    const size_t sign = word.find('=');
    parameters.push_back({word.substr(0, sign), word.substr(sign + 1)});
  }
  return parameters;
}

TEST(ScriptPage, ExamplesAnswerAsItSays) {
  testing::MemoryStore store;
  std::string section;
  const std::vector<Example> all = examples();
  for (const Example& each : all) {
    if (std::exchange(section, each.section) != each.section) store = testing::MemoryStore();
    const Outcome outcome = testing::run(store, each.script, parameters_of(each.script));
    EXPECT_EQ(testing::outcome_text(outcome), each.answer) << "line " << each.line;
  }
  EXPECT_GT(all.size(), 10u);
}

TEST(ScriptPage, NamesAllFunctions) {
  std::string page;
  for (const std::string& line : lines_of_page()) page += line + "\n";
  for (const Function& function : functions())
    EXPECT_NE(page.find("`" + std::string(function.name) + "("), std::string::npos)
        << function.name;
}

}  // namespace
}  // namespace kahuna::script
