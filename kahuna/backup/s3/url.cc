#include "kahuna/backup/s3/url.h"

#include <fmt/format.h>

#include <algorithm>

#include "kahuna/text/encoding.h"

namespace kahuna::backup::s3 {

std::string Url::host() const {
  return authority.substr(0, authority.ends_with(']') ? std::string::npos : authority.rfind(':'));
}

std::string Url::encoded_path() const {
  return path.empty() ? "/" : percent_encoded(path, "/");
}

std::string Url::text() const {
  return origin() + encoded_path() + (query.empty() ? "" : "?") + encode_query(query);
}

std::optional<Url> parse_url(std::string_view text) {
  const auto take_until = [&text](std::string_view ends) {
    const std::string_view taken = text.substr(0, text.find_first_of(ends));
    text.remove_prefix(taken.size());
    return taken;
  };
  const std::string scheme = lower_case(take_until(":"));
  if ((scheme != "http" && scheme != "https") || !text.starts_with("://")) return {};
  text.remove_prefix(3);
  Url url{scheme == "https", lower_case(take_until("/?#"))};
  if (!is_word(url.authority, ".-_:[]")) return {};
  if (url.authority.ends_with(url.is_https ? ":443" : ":80")) url.authority = url.host();
  url.path = percent_decoded(take_until("?#"), /*plus_is_blank=*/false);
  while (text.starts_with('?') || text.starts_with('&')) {
    text.remove_prefix(1);
    const std::string name = percent_decoded(take_until("=&#"), /*plus_is_blank=*/true);
    if (text.starts_with('=')) text.remove_prefix(1);
    url.query[name] = percent_decoded(take_until("&#"), /*plus_is_blank=*/true);
  }
  url.query.erase("");
  return url;
}

std::string encode_query(const Query& query) {
  Query sorted;
  for (const auto& [name, value] : query) sorted[percent_encoded(name)] = percent_encoded(value);
  std::string text;
  for (const auto& [name, value] : sorted) text += (text.empty() ? "" : "&") + name + "=" + value;
  return text;
}

std::string percent_encoded(std::string_view text, std::string_view also_plain) {
  std::string out;
  for (const char c : text) {
    if (is_word({&c, 1}, "-._~") || also_plain.contains(c))
      out += c;
    else
      out += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

std::string percent_decoded(std::string_view text, bool plus_is_blank) {
  std::string out;
  while (!text.empty()) {
    const auto byte =
        text[0] == '%' && text.size() >= 3 ? text::from_hex(text.substr(1, 2)) : std::nullopt;
    out += byte.value_or(std::string(1, plus_is_blank && text[0] == '+' ? ' ' : text[0]));
    text.remove_prefix(byte ? 3 : 1);
  }
  return out;
}

std::string lower_case(std::string_view text) {
  std::string out(text);
  for (char& c : out)
    if (c >= 'A' && c <= 'Z') c += 'a' - 'A';
  return out;
}

bool is_word(std::string_view text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(lower_case(text), [others](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || others.contains(c);
  });
}

}  // namespace kahuna::backup::s3
