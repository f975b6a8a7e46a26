#include "kahuna/gateway/redis/protocol/writer.h"

#include <algorithm>
#include <array>
#include <charconv>

namespace kahuna::gateway::redis {
namespace {

constexpr std::string_view kCrLf = "\r\n";
constexpr size_t kFormatBytes = 4;  // of a verbatim string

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

void write_items(std::string& out, const Reply& reply, Version version, const Drain* drain) {
  for (const Reply& item : reply.items) write(out, item, version, drain);
}

}  // namespace

void write_bulk(std::string& out, std::string_view text, const Drain* drain) {
  write_number(out, '$', static_cast<int64_t>(text.size()));
  for (; drain && text.size() > kDrainedBytes; text.remove_prefix(kDrainedBytes)) {
    out += text.substr(0, kDrainedBytes);
    (*drain)();
  }
  out += text;
  out += kCrLf;
}

void write(std::string& out, const Reply& reply, Version version, const Drain* drain) {
  if (drain && out.size() >= kDrainedBytes) (*drain)();
  const auto count = static_cast<int64_t>(reply.items.size());
  const bool is_resp3 = version == Version::kResp3;
  switch (reply.kind) {
    case Reply::Kind::kSimple: return write_line(out, '+', reply.text);
    case Reply::Kind::kError: return write_line(out, '-', reply.text);
    case Reply::Kind::kInteger: return write_number(out, ':', reply.number);
    case Reply::Kind::kBulk: return write_bulk(out, reply.text, drain);
    case Reply::Kind::kNil: out += version == Version::kResp3 ? "_\r\n" : "$-1\r\n"; return;
    case Reply::Kind::kNilList: out += version == Version::kResp3 ? "_\r\n" : "*-1\r\n"; return;
    case Reply::Kind::kList:
      write_number(out, '*', count);
      return write_items(out, reply, version, drain);
    case Reply::Kind::kMap:
      version == Version::kResp3 ? write_number(out, '%', count / 2)
                                 : write_number(out, '*', count);
      return write_items(out, reply, version, drain);
    case Reply::Kind::kPairs:
      write_number(out, '*', is_resp3 ? count / 2 : count);
      for (size_t i = 0; i < reply.items.size(); ++i) {
        if (is_resp3 && i % 2 == 0) out += "*2\r\n";
        write(out, reply.items[i], version, drain);
      }
      return;
    case Reply::Kind::kKeyed:
      write_number(out, is_resp3 ? '%' : '*', count / 2);
      for (size_t i = 0; i < reply.items.size(); ++i) {
        if (!is_resp3 && i % 2 == 0) out += "*2\r\n";
        write(out, reply.items[i], version, drain);
      }
      return;
    case Reply::Kind::kSet:
    case Reply::Kind::kPush:
      write_number(out, !is_resp3 ? '*' : reply.kind == Reply::Kind::kSet ? '~' : '>', count);
      return write_items(out, reply, version, drain);
    case Reply::Kind::kDouble:
      return is_resp3 ? write_line(out, ',', reply.text) : write_bulk(out, reply.text);
    case Reply::Kind::kBigNumber:
      return is_resp3 ? write_line(out, '(', reply.text) : write_bulk(out, reply.text);
    case Reply::Kind::kVerbatim:
      if (!is_resp3) return write_bulk(out, std::string_view(reply.text).substr(kFormatBytes));
      write_number(out, '=', static_cast<int64_t>(reply.text.size()));
      out.append(reply.text).append(kCrLf);
      return;
    case Reply::Kind::kBoolean:
      return is_resp3 ? write_line(out, '#', reply.number != 0 ? "t" : "f")
                      : write_number(out, ':', reply.number);
  }
}

}  // namespace kahuna::gateway::redis
