#include "kahuna/gateway/rest/conditions.h"

#include <algorithm>

#include "kahuna/gateway/rest/parameters.h"
#include "kahuna/text/typed.h"

namespace kahuna::gateway::rest {
namespace {

bool is_in_quotes(std::string_view tag) {
  return tag.size() >= 2 && tag.starts_with('"') && tag.ends_with('"');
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
    const std::optional<int64_t> revision = read_revision(tag);
    tags.is_malformed |= !revision && !is_in_quotes(tag);
    if (revision && (takes_weak || !is_weak)) tags.revisions.push_back(*revision);
  }
  return tags;
}

}  // namespace

std::string etag_of(int64_t revision) {
  return "\"" + std::to_string(revision) + "\"";
}

std::optional<int64_t> read_revision(std::string_view text) {
  if (is_in_quotes(text)) text = text.substr(1, text.size() - 2);
  const Result<int64_t> revision = text::read_integer(text);
  return revision ? std::optional(*revision) : std::nullopt;
}

bool Etags::matches(std::optional<int64_t> revision) const {
  return revision && (is_any || std::ranges::find(revisions, *revision) != revisions.end());
}

Conditions Conditions::of(const http::Head& head) {
  return {read_etags(head, "if-match", /*takes_weak=*/false),
          read_etags(head, "if-none-match", /*takes_weak=*/true)};
}

Conditions Conditions::exactly(std::optional<int64_t> revision) {
  if (revision) return {.match = Etags{.revisions = {*revision}}};
  return {.none_match = Etags{.is_any = true}};
}

bool Conditions::is_malformed() const {
  return (match && match->is_malformed) || (none_match && none_match->is_malformed);
}

bool Conditions::hold(std::optional<int64_t> revision) const {
  return (!match || match->matches(revision)) && !(none_match && none_match->matches(revision));
}

bool Conditions::are_simple() const {
  return (!match || match->is_any || match->revisions.size() == 1) &&
         (!none_match || (none_match->is_any && !match));
}

}  // namespace kahuna::gateway::rest
