#include "kahuna/gateway/redis/writer.h"

#include <algorithm>
#include <array>
#include <charconv>

namespace kahuna::gateway::redis {
namespace {

constexpr std::string_view kCrLf = "\r\n";

void write_number(std::string& out, char type, int64_t number) {
  std::array<char, 32> text{};
  text[0] = type;
  char* end = std::to_chars(text.data() + 1, text.data() + text.size() - 2, number).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(text.data(), end);
}

void write_line(std::string& out, char type, std::string_view text) {
  out += type;
  const size_t begin = out.size();
  out += text;
  const auto is_line_end = [](char c) { return c == '\r' || c == '\n'; };
  std::replace_if(out.begin() + static_cast<std::ptrdiff_t>(begin), out.end(), is_line_end, ' ');
  out += kCrLf;
}

void write_items(std::string& out, const Reply& reply, Version version) {
  for (const Reply& item : reply.items) write(out, item, version);
}

}  // namespace

void write_bulk(std::string& out, std::string_view text) {
  write_number(out, '$', static_cast<int64_t>(text.size()));
  out += text;
  out += kCrLf;
}

void write(std::string& out, const Reply& reply, Version version) {
  const auto count = static_cast<int64_t>(reply.items.size());
  switch (reply.kind) {
    case Reply::Kind::kSimple: return write_line(out, '+', reply.text);
    case Reply::Kind::kError: return write_line(out, '-', reply.text);
    case Reply::Kind::kInteger: return write_number(out, ':', reply.number);
    case Reply::Kind::kBulk: return write_bulk(out, reply.text);
    case Reply::Kind::kNil: out += version == Version::kResp3 ? "_\r\n" : "$-1\r\n"; return;
    case Reply::Kind::kNilList: out += version == Version::kResp3 ? "_\r\n" : "*-1\r\n"; return;
    case Reply::Kind::kList: write_number(out, '*', count); return write_items(out, reply, version);
    case Reply::Kind::kMap:
      version == Version::kResp3 ? write_number(out, '%', count / 2)
                                 : write_number(out, '*', count);
      return write_items(out, reply, version);
  }
}

}  // namespace kahuna::gateway::redis
