#include "sim/run/witnesses.h"

#include <fmt/core.h>

#include <cctype>
#include <charconv>
#include <ranges>

namespace kahuna::sim {
namespace {

// Leaves out the middle of a long text, and escapes the bytes that are no printable ASCII.
std::string readable_part(std::string text) {
  constexpr size_t kEndBytes = 150;
  if (text.size() > 2 * kEndBytes) text.replace(kEndBytes, text.size() - (2 * kEndBytes), " ... ");
  std::string shown;
  for (const char c : text)
    shown += c == '\n'              ? "\\n"
             : c >= ' ' && c <= '~' ? std::string(1, c)
                                    : fmt::format("\\x{:02x}", uint8_t(c));
  return shown;
}

std::string request_lines(const std::vector<std::string>& requests) {
  constexpr size_t kLinesMax = 24;
  std::string text;
  for (const std::string& line : requests | std::views::take(kLinesMax)) {
    const size_t arrow = std::min(line.find(" -> "), line.size());
    text += "\n    " + readable_part(line.substr(0, arrow)) + readable_part(line.substr(arrow));
  }
  if (requests.size() > kLinesMax)
    text += fmt::format("\n    and {} more", requests.size() - kLinesMax);
  return text;
}

}  // namespace

std::set<OperationNumber> witnesses_in(const std::string& violation, const History& history) {
  std::set<OperationNumber> found;
  for (size_t at = 0; (at = violation.find('#', at)) != std::string::npos; ++at) {
    if (at > 0 && std::isalnum(uint8_t(violation[at - 1])) != 0) continue;  // as in "crash#3"
    OperationNumber number = UINT32_MAX;
    std::from_chars(violation.data() + at + 1, violation.data() + violation.size(), number);
    if (number < history.operations().size()) found.insert(number);
  }
  return found;
}

std::string requests_of_witnesses(const std::string& violation, const History& history,
                                  const RequestLog& log) {
  constexpr size_t kWitnessesMax = 8;
  std::vector<std::pair<std::string, std::string>> blocks;  // the numbers, and their requests
  for (const OperationNumber number : witnesses_in(violation, history)) {
    const std::string lines = request_lines(log.requests_of(number));
    if (lines.empty()) continue;
    // The operations of one pipeline share its lines.
    if (blocks.empty() || blocks.back().second != lines) blocks.emplace_back("", lines);
    blocks.back().first += fmt::format(" #{}", number);
  }
  std::string text;
  for (size_t i = blocks.size() - std::min(blocks.size(), kWitnessesMax); i < blocks.size(); ++i)
    text += fmt::format("\n  requests of{}:{}", blocks[i].first, blocks[i].second);
  return text;
}

}  // namespace kahuna::sim
