// Standard output and standard error of a process.
//
//   O1 no result is lost in silence: when standard output takes no more, the process ends. A closed
//      pipe ends it as SIGPIPE ends other programs, without a word; any other error is told, and
//      the exit status is kOutputLost.
//   O2 a message to standard error that cannot be written is dropped.
//
// Use from one thread at a time.
#pragma once

#include <fmt/format.h>

#include <string_view>
#include <utility>

namespace kahuna::console {

// Exit status: the answer could not be written. The request itself was carried out.
inline constexpr int kOutputLost = 5;

// Opens 0, 1 and 2 where the caller left them closed, so that no file or socket gets such a number
// and reads or receives what is meant for a person. Call before anything is opened.
void open_missing_descriptors();

// From now on, messages and all output to a terminal are printable() (encoding.h), so stored bytes
// cannot change a terminal's state or spoil a log. Results in files and pipes keep all bytes.
void protect_terminals();
// Whether protect_terminals() has found a terminal on standard output.
bool writes_to_terminal();

// Results. Buffered as stdio does; see flush().
void write(std::string_view bytes);
template <class... T>
void print(fmt::format_string<T...> format, T&&... arguments) {
  write(fmt::format(format, std::forward<T>(arguments)...));
}
void flush();

// Messages.
void write_error(std::string_view text);
template <class... T>
void print_error(fmt::format_string<T...> format, T&&... arguments) {
  write_error(fmt::format(format, std::forward<T>(arguments)...));
}

// Flushes at the end of main. Returns `status`; kOutputLost in place of 0 when the output is lost.
int finish(int status);

}  // namespace kahuna::console
