// Standard output and standard error of a process.
//
//   OUT1 no result is lost silently: the process ends when a write to standard output fails. A closed
//      pipe ends it without a message, as SIGPIPE does; any other error is reported, and
//      the exit status is kOutputLost.
//   OUT2 a message to standard error that cannot be written is dropped.
//
// Use from one thread at a time.
#pragma once

#include <fmt/format.h>

#include <string_view>
#include <utility>

namespace kahuna::console {

// Exit status: the answer could not be written. The request itself was carried out.
inline constexpr int kOutputLost = 5;

// Opens descriptors 0, 1 and 2 if they are closed, so that no file or socket gets such a number and is
// mistaken for a standard stream. Call before anything is opened.
void open_missing_descriptors();

// From now on, messages and all output to a terminal pass through text::printable(), so stored bytes
// cannot change a terminal's state or corrupt a log. Results in files and pipes keep all bytes.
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
