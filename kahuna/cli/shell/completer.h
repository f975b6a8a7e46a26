// Tab completion at the prompt: statements, functions, verbs with their flags, and the cluster's keys.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/shell/editor.h"

namespace kahuna::cli {

class Completer {
 public:
  // Returns the keys with a prefix. Keys with a further '/' appear as a folder that ends in '/'.
  using Keys = std::function<std::vector<std::string>(const std::string& prefix)>;
  Completer(const std::vector<VerbInfo>& verbs, Keys keys)
      : verbs_(verbs), keys_(std::move(keys)) {}

  // `text`: the line up to the cursor; `begins`: the line begins a statement.
  Completion complete(std::string_view text, bool begins) const;

 private:
  void add_flags(std::string_view verb, std::string_view typed, Completion& found) const;
  void add_keys(std::string_view typed, char quote, Completion& found) const;

  const std::vector<VerbInfo>& verbs_;  // outlive it
  const Keys keys_;
};

}  // namespace kahuna::cli
