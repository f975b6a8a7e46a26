// The headers If-Match and If-None-Match (RFC 9110, 13.1). The ETag of a key is its revision.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/codec/http/exchange.h"

namespace kahuna::gateway::rest {

std::string etag_of(int64_t revision);
// A number, in quotes or without.
std::optional<int64_t> read_revision(std::string_view text);

// The value of one header.
struct Etags {
  bool is_any = false;             // *
  std::vector<int64_t> revisions;  // without the tags that no key can have
  bool is_malformed = false;

  // No revision: there is no such key.
  bool matches(std::optional<int64_t> revision) const;
};

struct Conditions {
  std::optional<Etags> match, none_match;

  // If-Match compares strongly, so a weak tag in it matches nothing.
  static Conditions of(const http::Head& head);
  // Conditions that hold for that state of the key, and for no other.
  static Conditions exactly(std::optional<int64_t> revision);

  bool is_malformed() const;
  bool hold(std::optional<int64_t> revision) const;
  // A write can check them by itself: they have one revision in If-Match at most, and no other.
  bool are_simple() const;
};

}  // namespace kahuna::gateway::rest
