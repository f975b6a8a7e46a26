// Reads every include of the tree and holds it against the table of docs/layering.txt: each line is
// "FOLDER: what it may include", project folders by prefix, libraries in angle brackets by prefix.

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <map>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "runtime/levels.h"

namespace {

namespace fs = std::filesystem;
const fs::path kRoot = KAHUNA_SOURCE_DIR;

std::string text_of(const fs::path& path) {
  std::ifstream in(path);
  return {std::istreambuf_iterator<char>(in), {}};
}

struct Rule {
  std::string folder;
  std::vector<std::string> allowed;  // "runtime/time.h", "runtime/", "<rocksdb/"
};

// Longest folder first, so that the most specific rule is found first.
std::vector<Rule> read_rules() {
  std::ifstream in(kRoot / "docs/layering.txt");
  std::vector<Rule> rules;
  std::map<std::string, std::vector<std::string>> named;
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line[0] == '#') continue;
    size_t colon = line.find(':');
    std::istringstream words(line.substr(colon + 1));
    std::vector<std::string> allowed;
    for (std::string word; words >> word;) {
      if (word[0] == '@') {
        for (const std::string& each : named.at(word)) allowed.push_back(each);
      } else {
        allowed.push_back(word);
      }
    }
    std::string name = line.substr(0, colon);
    if (name[0] == '@')
      named[name] = allowed;
    else
      rules.push_back({name, allowed});
  }
  std::sort(rules.begin(), rules.end(),
            [](const Rule& a, const Rule& b) { return a.folder.size() > b.folder.size(); });
  return rules;
}

bool is_standard(const std::string& header) {
  return header.find_first_of("./") == std::string::npos;
}

const Rule* rule_for(const std::vector<Rule>& rules, const std::string& file) {
  for (const Rule& rule : rules)
    if (file.starts_with(rule.folder)) return &rule;
  return nullptr;
}

TEST(Layering, EveryIncludeIsAllowed) {
  std::vector<Rule> rules = read_rules();
  ASSERT_GE(rules.size(), 10u) << "docs/layering.txt is missing or empty";
  size_t files = 0, includes = 0;
  std::vector<std::string> broken;
  for (const char* top : {"runtime", "net", "kahuna", "sim"}) {
    for (const auto& item : fs::recursive_directory_iterator(kRoot / top)) {
      std::string extension = item.path().extension().string();
      if (extension != ".h" && extension != ".cc") continue;
      std::string file = fs::relative(item.path(), kRoot).string();
      const Rule* rule = rule_for(rules, file);
      if (!rule) {
        broken.push_back(file + ": no rule for its folder");
        continue;
      }
      ++files;
      std::ifstream in(item.path());
      for (std::string line; std::getline(in, line);) {
        if (!line.starts_with("#include")) continue;
        size_t open = line.find_first_of("\"<");
        size_t close = line.find_first_of("\">", open + 1);
        std::string header = line.substr(open + 1, close - open - 1);
        ++includes;
        bool angle = line[open] == '<';
        if (angle && is_standard(header)) continue;
        std::string wanted = angle ? "<" + header : header;
        std::string own = fs::path(file).parent_path().string() + "/";
        bool ok =
            !angle && header.starts_with(own) && header.find('/', own.size()) == std::string::npos;
        for (const std::string& allowed : rule->allowed) ok = ok || wanted.starts_with(allowed);
        if (!ok) broken.push_back(file + " may not include " + header);
      }
    }
  }
  for (const std::string& what : broken) ADD_FAILURE() << what;
  EXPECT_GT(files, 30u);
  EXPECT_GT(includes, 100u);
}

// The names of runtime/old_levels.h, and levels in digits that lie below the last release's.
std::vector<std::string> old_levels_in(const std::string& text) {
  static const std::set<std::string> kNames = [] {
    const std::string header = text_of(kRoot / "runtime/old_levels.h");
    const std::regex constant(R"(SemanticLevel (k\w+))");
    return std::set<std::string>(
        std::sregex_token_iterator(header.begin(), header.end(), constant, 1),
        std::sregex_token_iterator());
  }();
  static const std::regex kUse(
      R"(\b(k\w+Level)\b(?![{])|old_levels\.h"|SemanticLevel ?\w*[({](\d+)[)}]|)"
      R"([lL]evel_?(?:\(\))?\.value\(\) *[<>=!]=? *(\d+))");
  std::vector<std::string> found;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.contains("evel")) continue;
    for (std::sregex_iterator at(line.begin(), line.end(), kUse), end; at != end; ++at) {
      const std::string digits = at->str(2) + at->str(3);
      const bool is_old = digits.empty() ? !(*at)[1].matched || kNames.contains(at->str(1))
                                         : std::stoull(digits) < kahuna::kOldestLiveLevel.value();
      if (is_old) found.push_back(at->str());
    }
  }
  return found;
}

TEST(Layering, TheCheckOfOldLevelsFindsNamesAndDigits) {
  for (const char* old : {"if (level < kFenceLevel)", "#include \"runtime/old_levels.h\"",
                          "level >= SemanticLevel(11)", "SemanticLevel kOwnLevel{8};",
                          "view().level().value() < 9"})
    EXPECT_EQ(old_levels_in(old).size(), 1U) << old;
  for (const char* live : {"level < kOldestLiveLevel", "level >= kDowntimeLevel", "SemanticLevel()"})
    EXPECT_EQ(old_levels_in(live).size(), 0U) << live;
}

TEST(Layering, OnlyApplyAndMigrationsKnowOldLevels) {
  const std::vector<std::string> allowed = {"kahuna/partition/", "kahuna/keyspace/",
                                            "kahuna/migrations/", "runtime/old_levels.h"};
  for (const char* top : {"runtime", "net", "kahuna", "sim"}) {
    for (const auto& item : fs::recursive_directory_iterator(kRoot / top)) {
      const std::string file = fs::relative(item.path(), kRoot).string();
      if (!file.ends_with(".h") && !file.ends_with(".cc")) continue;
      if (std::ranges::any_of(allowed, [&](const auto& each) { return file.starts_with(each); }))
        continue;
      std::vector<std::string> found = old_levels_in(text_of(item.path()));
      // Raft gives this level to its own entries, and compares nothing with it.
      if (file == "kahuna/raft/types.h") std::erase(found, "SemanticLevel kPlainEntryLevel{2}");
      for (const std::string& each : found) ADD_FAILURE() << file << " names an old level: " << each;
    }
  }
}

TEST(Layering, ReplicaPartsUseOnlyEarlierParts) {
  const fs::path folder = kRoot / "kahuna/node/replica";
  const auto all_of = [](const std::string& text, const char* pattern) {
    const std::regex regex(pattern);
    return std::vector<std::string>(std::sregex_token_iterator(text.begin(), text.end(), regex, 1),
                                    std::sregex_token_iterator());
  };
  std::map<std::string, std::vector<std::string>> uses;
  for (const std::string& row : all_of(text_of(folder / "README.md"), "\n(\\| `.*)")) {
    const auto used = all_of(row.substr(row.rfind('|', row.size() - 2)), "(\\w+)\\.h");
    for (const std::string& each : used) EXPECT_TRUE(uses.contains(each)) << row;
    uses[all_of(row, "(\\w+)\\.h").front()] = used;
  }
  ASSERT_GE(uses.size(), 10u);
  for (const auto& item : fs::directory_iterator(folder)) {
    const std::string file = item.path().stem().string();
    if (item.is_directory() || file.starts_with("groups")) continue;
    const auto part =
        std::ranges::find_if(uses, [&](const auto& each) { return file.starts_with(each.first); });
    for (const std::string& header : all_of(text_of(item.path()), "#include .*replica/(\\w+)")) {
      if (header != "groups" && !uses.contains(header)) continue;
      EXPECT_TRUE(part != uses.end() &&
                  (header == part->first || std::ranges::count(part->second, header) > 0))
          << item.path() << " may not include " << header;
    }
  }
}

// runtime/ is exempt: other projects include its headers by their paths (docs/guides/cpp-library.md).
TEST(Layering, NoFolderHasMoreThan45Files) {
  std::map<fs::path, size_t> files;
  for (const char* top : {"net", "kahuna", "sim"})
    for (const auto& item : fs::recursive_directory_iterator(kRoot / top))
      if (!item.is_directory()) ++files[item.path().parent_path()];
  for (const auto& [folder, count] : files) EXPECT_LE(count, 45u) << folder;
}

TEST(Layering, NoFrontendReachesRoutingOrReplicas) {
  std::set<std::string> reached;
  const auto visit = [&](const auto& self, const std::string& file, const std::string& way) -> void {
    if (!reached.insert(file).second) return;
    EXPECT_FALSE(file.contains("node/routing/") || file.contains("node/replica/group")) << way;
    std::ifstream in(kRoot / file);
    for (std::string word, header; in >> word;)
      if (word == "#include" && in >> std::quoted(header)) self(self, header, way + " > " + header);
  };
  for (const auto& item : fs::recursive_directory_iterator(kRoot / "kahuna/gateway"))
    if (item.path().extension() == ".cc") visit(visit, item.path(), item.path());
  EXPECT_TRUE(reached.contains("kahuna/node/api/node_view.h"));
}

TEST(Layering, RocksDbStaysInItsFiles) {
  for (const char* top : {"runtime", "net", "kahuna", "sim"}) {
    for (const auto& item : fs::recursive_directory_iterator(kRoot / top)) {
      if (item.path().filename().string().starts_with("rocks_") || item.is_directory()) continue;
      EXPECT_EQ(text_of(item.path()).find("#include <rocksdb/"), std::string::npos) << item.path();
    }
  }
}

// fmt::print throws when a write fails: a closed pipe would abort a verb. See
// kahuna/console/output.h.
TEST(Layering, VerbsPrintThroughTheConsole) {
  for (const char* top : {"kahuna", "sim"}) {
    for (const auto& item : fs::recursive_directory_iterator(kRoot / top)) {
      const std::string extension = item.path().extension().string();
      if (extension != ".h" && extension != ".cc") continue;
      const std::string text = text_of(item.path());
      for (const char* call : {"fmt::print(", "std::cout", "std::puts(", "std::printf("})
        EXPECT_EQ(text.find(call), std::string::npos) << item.path() << " calls " << call;
    }
  }
}

}  // namespace
