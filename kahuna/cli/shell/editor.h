// The line editor of the shell: editing, history and completion. The only user of libedit.
//
// Ctrl-C, SIGTERM and SIGHUP interrupt read(), which restores the terminal before it returns. Outside
// read() an Editor records these signals, so they do not end the process unless another handler takes
// them.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::cli {

// Words that may stand at the cursor.
struct Completion {
  size_t typed = 0;  // bytes before the cursor that a candidate replaces
  struct Candidate {
    std::string text;
    bool is_whole = true;  // false: more text follows, as after a folder
  };
  std::vector<Candidate> candidates;  // sorted
};

class Editor {
 public:
  struct Line {
    enum class Kind : uint8_t { kTyped, kInterrupted, kEnd };
    Kind kind = Kind::kEnd;
    std::string text;
  };
  // `complete` receives the text before the cursor. At most one Editor exists at a time.
  explicit Editor(std::function<Completion(std::string_view)> complete);
  ~Editor();
  Editor(const Editor&) = delete;

  Line read(const std::string& prompt);
  // Adds a line to the history that the arrow keys recall.
  void remember(const std::string& text);
  // SIGTERM or SIGHUP, if one has come; else 0.
  int ended_by() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace kahuna::cli
