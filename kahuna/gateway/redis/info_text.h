// The text of INFO, and the sections that both ports have.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <string>

#include "kahuna/gateway/redis/commands/command.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis {

class InfoText {
 public:
  explicit InfoText(Args sections) : sections_(sections) {}

  // With two digits behind the point.
  static std::string decimal(double number) {
    const auto hundredths = static_cast<uint64_t>(std::llround(number * 100));
    return std::to_string(hundredths / 100) + "." +
           std::to_string(100 + (hundredths % 100)).substr(1);
  }

  bool shows(std::string_view section, bool is_default = true) const {
    return (sections_.empty() && is_default) || names(section) || names("all") ||
           names("everything") || (is_default && names("default"));
  }
  bool names(std::string_view section) const {
    return std::ranges::any_of(sections_, [&](auto arg) { return is_keyword(arg, section); });
  }
  // Lines count from here on if the section is wanted.
  void section(std::string_view title, bool is_default = true) {
    is_shown_ = shows(lower_case(title), is_default);
    if (is_shown_) text_.append(text_.empty() ? "# " : "\r\n# ").append(title).append("\r\n");
  }
  void line(std::string_view name, std::string_view value) {
    if (is_shown_) text_.append(name).append(":").append(value).append("\r\n");
  }
  void line(std::string_view name, uint64_t value) { line(name, std::to_string(value)); }
  void bytes(const std::string& name, uint64_t value) {
    line(name, value);
    line(name + "_human", human_bytes(value));
  }
  Reply take() { return {.kind = Reply::Kind::kVerbatim, .text = "txt:" + text_}; }

 private:
  static std::string human_bytes(uint64_t bytes) {
    if (bytes < 1024) return std::to_string(bytes) + "B";
    const int unit = std::min((static_cast<int>(std::bit_width(bytes)) - 1) / 10, 5);
    return decimal(static_cast<double>(bytes) / static_cast<double>(uint64_t{1} << (10 * unit))) +
           std::string_view("BKMGTP")[unit];
  }

  Args sections_;
  std::string text_;
  bool is_shown_ = false;
};

// Also the section on clients.
void add_server(InfoText& out, const ServerContext& context, std::string_view mode);
void add_replication(InfoText& out, Scope& scope);

}  // namespace kahuna::gateway::redis
