#include "sim/application/protocols/redis_replies.h"

#include <fmt/core.h>

#include <utility>

#include "sim/application/call_text.h"
#include "sim/faults/spec.h"

namespace kahuna::sim {
namespace {

bool is_resp_string(char type) {
  return std::string_view("$=!").contains(type);
}

bool is_resp_list(char type) {
  return std::string_view("*%~>").contains(type);
}

void show_reply(const RedisReply& reply, std::string& out) {
  if (!is_resp_list(reply.type)) {
    if (reply.is_nil())
      out += "(nil)";
    else if (reply.type == '#')
      out += reply.text == "t" ? "true" : "false";
    else
      out += reply.is_error() ? reply.text.substr(0, 2 * kShownListBytes) : brief(reply.text);
    return;
  }
  const bool is_map = reply.type == '%';
  out += is_map ? '{' : '[';
  for (size_t i = 0; i < reply.items.size(); ++i) {
    if (i > 0) out += is_map && i % 2 == 1 ? ": " : ", ";
    if (out.size() > kShownListBytes) {
      out += fmt::format("... {} in all", reply.items.size() / (is_map ? 2 : 1));
      break;
    }
    show_reply(reply.items[i], out);
  }
  out += is_map ? '}' : ']';
}

}  // namespace

std::string RedisReply::shown() const {
  std::string out;
  show_reply(*this, out);
  return out;
}

uint64_t RedisReply::shape(uint64_t earlier) const {
  uint64_t hash = shape_of(text, shape_of({&type, 1}, earlier + items.size()));
  for (const RedisReply& item : items) hash = item.shape(hash);
  return hash;
}

std::optional<RedisReply> RedisReplyReader::next(std::string_view& bytes) {
  while (!bytes.empty()) {
    if (!parts_.empty() && is_resp_string(parts_.back().reply.type)) {
      const std::string_view piece = bytes.substr(0, parts_.back().left);
      parts_.back().reply.text += piece;
      parts_.back().left -= piece.size();
      bytes.remove_prefix(piece.size());
    } else {
      line_ += bytes.front();
      bytes.remove_prefix(1);
      if (line_.size() > 2 && line_.ends_with("\r\n")) begin_part(std::exchange(line_, {}));
    }
    while (!parts_.empty() && parts_.back().left == 0) {
      RedisReply whole = std::move(parts_.back().reply);
      parts_.pop_back();
      if (is_resp_string(whole.type)) whole.text.resize(whole.text.size() - 2);
      if (whole.type == '=') whole.text.erase(0, std::string_view("txt:").size());
      if (parts_.empty()) return whole;
      parts_.back().reply.items.push_back(std::move(whole));
      --parts_.back().left;
    }
  }
  return std::nullopt;
}

void RedisReplyReader::begin_part(std::string_view line) {
  const char type = line[0];
  line = line.substr(1, line.size() - 3);
  if (!is_resp_string(type) && !is_resp_list(type))
    parts_.push_back({{type, std::string(line)}});
  else if (const Result<uint64_t> size = parse_number(line))
    parts_.push_back({{type}, is_resp_string(type) ? *size + 2 : *size * (type == '%' ? 2 : 1)});
  else
    parts_.emplace_back();
}

}  // namespace kahuna::sim
