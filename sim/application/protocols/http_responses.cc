#include "sim/application/protocols/http_responses.h"

#include <cctype>
#include <charconv>
#include <utility>

#include "sim/faults/spec.h"

namespace kahuna::sim {

HttpResponseReader::Found HttpResponseReader::next(std::string_view& bytes, bool is_head_request) {
  Found found = Found::kNothing;
  while (!bytes.empty() && found == Found::kNothing) {
    if (state_ == State::kUntilClose) {
      response_.body += std::exchange(bytes, {});
    } else if (state_ == State::kLength || state_ == State::kChunk) {
      const std::string_view piece = bytes.substr(0, left_);
      response_.body += piece;
      bytes.remove_prefix(piece.size());
      left_ -= piece.size();
      if (left_ == 0) found = state_ == State::kChunk ? Found::kChunk : Found::kEnd;
    } else {
      const char c = bytes.front();
      bytes.remove_prefix(1);
      if (c == '\n')
        found = on_line(std::exchange(line_, {}), is_head_request);
      else if (c != '\r')
        line_ += c;
    }
  }
  if (found != Found::kNothing) state_ = found == Found::kEnd ? State::kStatus : State::kChunkSize;
  return found;
}

HttpResponseReader::Found HttpResponseReader::on_line(std::string_view line, bool is_head_request) {
  if (state_ == State::kTrailers) return line.empty() ? Found::kEnd : Found::kNothing;
  if (state_ == State::kStatus) {
    line.remove_prefix(line.find(' ') + 1);
    response_ = {parse_number(line.substr(0, 3)).value_or(0), std::string(line)};
    state_ = State::kHeaders;
    after_headers_ = State::kUntilClose;
  } else if (state_ == State::kChunkSize) {
    if (line.empty()) return Found::kNothing;  // the end of the chunk before
    std::from_chars(line.begin(), line.end(), left_, 16);
    state_ = left_ == 0 ? State::kTrailers : State::kChunk;
  } else if (!line.empty()) {
    on_header(line);
  } else if (response_.status < 200) {
    state_ = State::kStatus;
  } else {
    state_ = after_headers_;
    if (is_head_request || response_.status == 204 || response_.status == 304 ||
        (state_ == State::kLength && left_ == 0))
      return Found::kEnd;
  }
  return Found::kNothing;
}

void HttpResponseReader::on_header(std::string_view header) {
  constexpr std::string_view kLength = "content-length:";
  std::string line;  // in lower case, and without blanks
  for (const unsigned char letter : header)
    if (std::isspace(letter) == 0) line += static_cast<char>(std::tolower(letter));
  if (line.starts_with(kLength)) {
    after_headers_ = State::kLength;
    left_ = parse_number(line.substr(kLength.size())).value_or(0);
  }
  if (line == "transfer-encoding:chunked") after_headers_ = State::kChunkSize;
  response_.is_event_stream |= line.starts_with("content-type:text/event-stream");
}

}  // namespace kahuna::sim
