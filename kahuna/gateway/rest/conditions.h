// The ETags of keys, and the headers If-Match and If-None-Match (RFC 9110, 13.1).
//
// An ETag is a key's revision and the hash of its value, such as "3-5f0c1e2d3a4b6978". The revision
// alone would not do, since it repeats after a restore, and after a deleted key is forgotten. The ETag
// of a deletion is "4-deleted". A condition may also name only a revision, such as "3".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/codec/http/exchange.h"

namespace kahuna::gateway::rest {

// A number, in quotes or without.
std::optional<int64_t> read_revision(std::string_view text);

struct Etag {
  static Etag of_value(int64_t revision, std::string_view value);
  static Etag of_deletion(int64_t revision);
  // With its quotes.
  std::string text() const;
  bool is_deletion() const;

  int64_t revision = -1;
  std::string content;  // empty: the tag of a condition, which names only the revision
};

// The value of one header.
struct Etags {
  bool is_any = false;     // *
  std::vector<Etag> tags;  // without those that no key can have
  bool is_malformed = false;

  // No tag: the key has expired.
  bool matches(const std::optional<Etag>& current) const;
};

struct Conditions {
  std::optional<Etags> match, none_match;

  // If-Match compares strongly, so a weak tag in it matches nothing.
  static Conditions of(const http::Head& head);
  // Simple conditions that hold until the next write of a key in that state.
  static Conditions until_changed(const std::optional<Etag>& current);

  bool is_malformed() const;
  bool hold(const std::optional<Etag>& current) const;
  // A write can check them by itself: they have one bare revision in If-Match at most, and no other.
  bool are_simple() const;
};

}  // namespace kahuna::gateway::rest
