// A command line, a configuration file and a variable for one test.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <expected>
#include <fstream>
#include <string>
#include <vector>

#include "kahuna/cli/server/server_verb.h"
#include "kahuna/cli/verbs/verbs.h"

namespace kahuna::cli {

inline std::expected<Invocation, int> parse_words(std::vector<std::string> words) {
  words.insert(words.begin(), "kahuna");
  return parse(list_verbs(), words);
}

// The value that the verb has stored for an argument or option.
template <class T = std::string>
T given(const std::expected<Invocation, int>& parsed, std::string_view name) {
  Syntax syntax;
  parsed.value().verb->declare(syntax);
  return *std::get<T*>(syntax.find(name)->target);
}

template <class Called = ServerVerb>
auto options_of(const std::expected<Invocation, int>& parsed) {
  return dynamic_cast<const Called&>(*parsed.value().verb).options();
}

inline int exit_status_of(const std::expected<Invocation, int>& parsed) {
  return parsed ? 0 : parsed.error();
}

// A file that goes away with its test.
class ConfigFile {
 public:
  explicit ConfigFile(const std::string& text) {
    char name[] = "/tmp/kahuna-config-XXXXXX";
    const int file = ::mkstemp(name);
    ::close(file);
    path = name;
    std::ofstream(path, std::ios::binary) << text;
  }
  ~ConfigFile() { ::unlink(path.c_str()); }
  std::string path;
};

// A variable that goes away with its test.
struct Environment {
  Environment(const char* its_name, const std::string& value) : name(its_name) {
    ::setenv(name, value.c_str(), 1);
  }
  ~Environment() { ::unsetenv(name); }
  const char* name;
};

}  // namespace kahuna::cli
