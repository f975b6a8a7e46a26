// URLs of HTTP. They are written in the canonical form of Signature Version 4, so a request is sent as
// it was signed.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace kahuna::backup::s3 {

using Query = std::map<std::string, std::string>;

struct Url {
  bool is_https = true;
  std::string authority;  // the host, and the port unless it is the default
  std::string path = {};  // decoded; empty, or with a leading slash
  Query query = {};       // decoded

  std::string host() const;
  std::string origin() const { return (is_https ? "https://" : "http://") + authority; }
  std::string encoded_path() const;
  std::string text() const;
};

// Accepts http and https, without a user name.
std::optional<Url> parse_url(std::string_view text);
std::string encode_query(const Query& query);
std::string percent_encoded(std::string_view text, std::string_view also_plain = "");
// A malformed escape stays as it is.
std::string percent_decoded(std::string_view text, bool plus_is_blank);

std::string lower_case(std::string_view text);
// The text is not empty, and has only ASCII letters, digits and `others`.
bool is_word(std::string_view text, std::string_view others);

}  // namespace kahuna::backup::s3
