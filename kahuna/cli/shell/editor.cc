#include "kahuna/cli/shell/editor.h"

#include <histedit.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <clocale>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <cwchar>

namespace kahuna::cli {
namespace {

constexpr int kRemembered = 1000;
constexpr std::array<int, 5> kSignals{SIGINT, SIGTERM, SIGHUP, SIGCONT, SIGWINCH};

// The signals that have arrived since the last check.
std::array<volatile sig_atomic_t, kSignals.size()> came{};

void note(int number) {
  for (size_t i = 0; i < kSignals.size(); ++i)
    if (kSignals[i] == number) came[i] = 1;
}
bool has_come(int number) {
  for (size_t i = 0; i < kSignals.size(); ++i)
    if (kSignals[i] == number && came[i] != 0) {
      came[i] = 0;
      return true;
    }
  return false;
}

// Characters need a locale of their encoding.
void use_characters() {
  std::setlocale(LC_CTYPE, "");
  if (MB_CUR_MAX == 1) std::setlocale(LC_CTYPE, "C.UTF-8");
}

size_t columns() {
  winsize size{};
  if (::ioctl(STDIN_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col < 2) return 79;
  return size.ws_col;
}

// The longest common prefix, in whole characters.
std::string common_beginning(const std::vector<Completion::Candidate>& candidates) {
  std::string common = candidates[0].text;
  for (const Completion::Candidate& each : candidates) {
    const auto [end, other] =
        std::mismatch(common.begin(), common.end(), each.text.begin(), each.text.end());
    common.erase(end, common.end());
  }
  while (!common.empty() && (candidates[0].text[common.size()] & 0xc0) == 0x80) common.pop_back();
  return common;
}

}  // namespace

struct Editor::State {
  std::function<Completion(std::string_view)> complete;
  EditLine* editor = nullptr;
  ::History* history = nullptr;
  FILE* output = nullptr;
  std::string prompt;
  std::array<struct sigaction, kSignals.size()> before{};
  sigset_t waiting{};  // the mask during the wait for a key
  bool interrupted = false;
  int ended_by = 0;

  static State& of(EditLine* editor) {
    void* state = nullptr;
    el_get(editor, EL_CLIENTDATA, &state);
    return *static_cast<State*>(state);
  }
  static char* prompt_of(EditLine* editor) { return of(editor).prompt.data(); }

  // False: the line has ended.
  bool look_at_signals() {
    for (const int number : {SIGTERM, SIGHUP})
      if (has_come(number)) ended_by = number;
    if (has_come(SIGINT)) interrupted = true;
    if (has_come(SIGWINCH)) el_resize(editor);
    if (has_come(SIGCONT)) {
      // Another program has had the terminal, and may have changed its settings.
      el_set(editor, EL_PREP_TERM, 0);
      el_set(editor, EL_PREP_TERM, 1);
      el_set(editor, EL_REFRESH);
    }
    return !interrupted && ended_by == 0;
  }

  // Reads a character: 1, or 0 at the end of the input, or -1.
  static int read_key(EditLine* editor, wchar_t* key) {
    State& state = of(editor);
    std::mbstate_t partial{};
    for (;;) {
      if (!state.look_at_signals()) return -1;
      pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
      if (::ppoll(&input, 1, nullptr, &state.waiting) < 0) {
        if (errno == EINTR) continue;
        return -1;
      }
      char byte = 0;
      const ssize_t got = ::read(STDIN_FILENO, &byte, 1);
      if (got < 0 && (errno == EINTR || errno == EAGAIN)) continue;
      if (got <= 0) return static_cast<int>(got);
      const size_t read = std::mbrtowc(key, &byte, 1, &partial);
      if (read == static_cast<size_t>(-2)) continue;
      if (read == static_cast<size_t>(-1)) {  // invalid: ignore it
        partial = {};
        continue;
      }
      return 1;
    }
  }

  static unsigned char on_tab(EditLine* editor, int) { return of(editor).finish_word(); }
  unsigned char finish_word() {
    const LineInfo* line = el_line(editor);
    const std::string_view text(line->buffer, static_cast<size_t>(line->cursor - line->buffer));
    const Completion found = complete(text);
    if (found.candidates.empty()) return CC_REFRESH_BEEP;
    const std::string typed(text.substr(text.size() - found.typed));
    std::string common = common_beginning(found.candidates);
    const bool is_only = found.candidates.size() == 1;
    if (is_only && found.candidates[0].is_whole) common += ' ';
    if (common.size() > typed.size() || (is_only && common != typed)) {
      // The editor counts in characters.
      const auto characters =
          std::count_if(typed.begin(), typed.end(), [](char c) { return (c & 0xc0) != 0x80; });
      if (characters > 0) el_deletestr(editor, static_cast<int>(characters));
      el_insertstr(editor, common.c_str());
      return CC_REFRESH;
    }
    if (is_only) return CC_REFRESH_BEEP;
    list(found.candidates);
    return CC_REDISPLAY;
  }

  void list(const std::vector<Completion::Candidate>& candidates) const {
    size_t widest = 0;
    for (const auto& each : candidates) widest = std::max(widest, each.text.size() + 2);
    const size_t in_row = std::max<size_t>(columns() / widest, 1);
    const size_t rows = (candidates.size() + in_row - 1) / in_row;
    std::fputc('\n', output);
    for (size_t row = 0; row < rows; ++row) {
      for (size_t i = row; i < candidates.size(); i += rows) {
        const std::string& text = candidates[i].text;
        const bool is_last = i + rows >= candidates.size();
        std::fputs((text + std::string(is_last ? 0 : widest - text.size(), ' ')).c_str(), output);
      }
      std::fputc('\n', output);
    }
  }
};

Editor::Editor(std::function<Completion(std::string_view)> complete)
    : state_(std::make_unique<State>()) {
  State& state = *state_;
  state.complete = std::move(complete);
  use_characters();
  // A terminal shows what is typed, also where results go to a file.
  state.output = ::isatty(STDOUT_FILENO) == 1 ? stdout : stderr;
  state.editor = el_init("kahuna", stdin, state.output, stderr);
  state.history = history_init();
  HistEvent event{};
  ::history(state.history, &event, H_SETSIZE, kRemembered);
  ::history(state.history, &event, H_SETUNIQUE, 1);
  el_set(state.editor, EL_CLIENTDATA, &state);
  el_set(state.editor, EL_PROMPT, &State::prompt_of);
  el_set(state.editor, EL_EDITOR, "emacs");
  el_set(state.editor, EL_HIST, ::history, state.history);
  el_set(state.editor, EL_GETCFN, &State::read_key);
  el_set(state.editor, EL_ADDFN, "complete", "finish the word", &State::on_tab);
  el_set(state.editor, EL_BIND, "^I", "complete", nullptr);
  el_set(state.editor, EL_BIND, "^R", "em-inc-search-prev", nullptr);
  el_source(state.editor, nullptr);  // ~/.editrc, if there is one

  struct sigaction noted = {};
  noted.sa_handler = note;
  for (size_t i = 0; i < kSignals.size(); ++i) ::sigaction(kSignals[i], &noted, &state.before[i]);
}

Editor::~Editor() {
  for (size_t i = 0; i < kSignals.size(); ++i)
    ::sigaction(kSignals[i], &state_->before[i], nullptr);
  history_end(state_->history);
  el_end(state_->editor);
}

Editor::Line Editor::read(const std::string& prompt) {
  State& state = *state_;
  state.prompt = prompt;
  state.interrupted = false;
  (void)has_come(SIGINT);  // meant for the last request
  // Signals are delivered only during the wait for a key, so none is missed.
  sigset_t held{};
  sigemptyset(&held);
  for (const int number : kSignals) sigaddset(&held, number);
  pthread_sigmask(SIG_BLOCK, &held, &state.waiting);
  // Before the prompt, so that keys which are pressed at once are not shown twice.
  el_set(state.editor, EL_PREP_TERM, 1);
  int count = 0;
  const char* text = el_gets(state.editor, &count);
  pthread_sigmask(SIG_SETMASK, &state.waiting, nullptr);
  if (state.interrupted || state.ended_by != 0) {
    el_reset(state.editor);
    std::fputs(state.interrupted ? "^C\n" : "\n", state.output);
    return {.kind = state.interrupted ? Line::Kind::kInterrupted : Line::Kind::kEnd, .text = ""};
  }
  if (!text || count <= 0) {
    std::fputc('\n', state.output);
    return {};
  }
  std::string typed(text, static_cast<size_t>(count));
  while (typed.ends_with('\n') || typed.ends_with('\r')) typed.pop_back();
  return {.kind = Line::Kind::kTyped, .text = std::move(typed)};
}

void Editor::remember(const std::string& text) {
  HistEvent event{};
  ::history(state_->history, &event, H_ENTER, text.c_str());
}

int Editor::ended_by() const {
  return state_->ended_by;
}

}  // namespace kahuna::cli
