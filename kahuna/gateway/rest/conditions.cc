#include "kahuna/gateway/rest/conditions.h"

#include <algorithm>

#include "kahuna/gateway/rest/parameters.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/typed.h"
#include "runtime/hash.h"

namespace kahuna::gateway::rest {
namespace {

constexpr std::string_view kDeletedContent = "deleted";

bool is_in_quotes(std::string_view tag) {
  return tag.size() >= 2 && tag.starts_with('"') && tag.ends_with('"');
}

std::optional<Etag> read_etag(std::string_view tag) {
  if (const auto revision = read_revision(tag)) return Etag{*revision};
  if (is_in_quotes(tag)) tag = tag.substr(1, tag.size() - 2);
  const size_t dash = tag.rfind('-');
  if (dash == std::string_view::npos || dash + 1 == tag.size()) return std::nullopt;
  return read_revision(tag.substr(0, dash)).transform([&](int64_t revision) {
    return Etag{revision, std::string(tag.substr(dash + 1))};
  });
}

std::optional<Etags> read_etags(const http::Head& head, std::string_view name, bool takes_weak) {
  const std::optional<std::string> header = header_of(head, name);
  if (!header) return std::nullopt;
  if (*header == "*") return Etags{.is_any = true};
  constexpr std::string_view kSeparators = ", \t";
  Etags tags{.is_malformed = header->find_first_not_of(kSeparators) == std::string::npos};
  for (std::string_view list = *header; !list.empty();) {
    std::string_view tag = list.substr(0, list.find_first_of(kSeparators));
    list.remove_prefix(std::min(list.size(), tag.size() + 1));
    if (tag.empty()) continue;
    const bool is_weak = tag.starts_with("W/");
    if (is_weak) tag.remove_prefix(2);
    std::optional<Etag> etag = read_etag(tag);
    tags.is_malformed |= !etag && !is_in_quotes(tag);
    if (etag && (takes_weak || !is_weak)) tags.tags.push_back(*std::move(etag));
  }
  return tags;
}

}  // namespace

std::optional<int64_t> read_revision(std::string_view text) {
  if (is_in_quotes(text)) text = text.substr(1, text.size() - 2);
  const Result<int64_t> revision = text::read_integer(text);
  return revision ? std::optional(*revision) : std::nullopt;
}

Etag Etag::of_value(int64_t revision, std::string_view value) {
  const uint64_t hash = hash64(as_bytes(value));
  return {revision, text::to_hex({reinterpret_cast<const char*>(&hash), sizeof hash})};
}

Etag Etag::of_deletion(int64_t revision) {
  return {revision, std::string(kDeletedContent)};
}

std::string Etag::text() const {
  return '"' + std::to_string(revision) + '-' + content + '"';
}

bool Etag::is_deletion() const {
  return content == kDeletedContent;
}

bool Etags::matches(const std::optional<Etag>& current) const {
  if (!current) return false;
  const auto names_current = [&](const Etag& tag) {
    return tag.revision == current->revision &&
           (tag.content.empty() || tag.content == current->content);
  };
  return is_any ? !current->is_deletion() : std::ranges::any_of(tags, names_current);
}

Conditions Conditions::of(const http::Head& head) {
  return {read_etags(head, "if-match", /*takes_weak=*/false),
          read_etags(head, "if-none-match", /*takes_weak=*/true)};
}

Conditions Conditions::until_changed(const std::optional<Etag>& current) {
  if (current) return {.match = Etags{.tags = {{current->revision}}}};
  return {.none_match = Etags{.is_any = true}};
}

bool Conditions::is_malformed() const {
  return (match && match->is_malformed) || (none_match && none_match->is_malformed);
}

bool Conditions::hold(const std::optional<Etag>& current) const {
  const bool exists = current && !current->is_deletion();
  return (!match || match->matches(current)) &&
         !(exists && none_match && none_match->matches(current));
}

bool Conditions::are_simple() const {
  return (!match || match->is_any || (match->tags.size() == 1 && match->tags[0].content.empty())) &&
         (!none_match || (none_match->is_any && !match));
}

}  // namespace kahuna::gateway::rest
