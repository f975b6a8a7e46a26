#include "kahuna/partition/list.h"

#include <algorithm>
#include <map>
#include <optional>

#include "kahuna/partition/scan.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

constexpr size_t kListLimitMax = 1000;
// Records that one page looks at in one space, deleted ones included, and spaces.
constexpr size_t kRecordsPerSpaceMax = 2'000;
constexpr size_t kSpacesMax = 5'000;
constexpr size_t kNamesAtOnce = 64;

// The smallest keys from `from` on. Keys at or after `bound` were not all examined.
class Finder {
 public:
  Finder(engine::Engine& engine, const HeadCache& heads, const Derived& derived,
         const Descriptor& descriptor, const ListRequest& request, std::string_view from,
         size_t limit)
      : engine_(engine),
        heads_(heads),
        derived_(derived),
        descriptor_(descriptor),
        request_(request),
        from_(std::max(from, request.prefix)),
        limit_(limit) {}

  Result<> run() {
    // A space whose name is shorter than `from` may have keys after it: one that `from` would be
    // in, or inside, or beside, as "a" is to "a-b".
    for (size_t end = 0; end < from_.size(); ++end)
      if (from_[end] <= '/' && may_match(from_.substr(0, end)) &&
          !MUTANT(listing_skips_shorter_spaces))
        RETURN_IF_ERROR(look_into(from_.substr(0, end)));
    // Names come first, since the engine cannot be called during a scan.
    std::string from = from_;
    for (size_t spaces = 0;;) {
      ASSIGN_OR_RETURN(const std::vector<std::string> names, names_from(from));
      for (const std::string& space : names) {
        if (is_enough(space)) return {};
        if (is_hidden(space)) continue;
        if (spaces++ == kSpacesMax) {
          bound(space);
          return {};
        }
        RETURN_IF_ERROR(look_into(space));
      }
      if (names.size() < kNamesAtOnce) return {};
      from = names.back() + '\0';
      if (is_hidden(names.back())) from = std::string(kNamedPrefix) + '\xff';
    }
  }

  std::map<std::string, ListItem> found;
  std::optional<std::string> bounded;  // nullopt: all keys were examined

 private:
  Result<std::vector<std::string>> names_from(std::string_view from) const {
    std::vector<std::string> names;
    RETURN_IF_ERROR(derived_.visit_spaces(engine_, from, [&](std::string_view space) {
      if (!space.starts_with(request_.prefix)) return false;
      names.emplace_back(space);
      return names.size() < kNamesAtOnce;
    }));
    return names;
  }

  // The name is not a key, and was not requested.
  bool is_hidden(std::string_view name) const {
    return name.starts_with(kNamedPrefix) && !request_.prefix.starts_with(kNamedPrefix);
  }
  // Keys of a space match when its name begins with the prefix, or when it holds the prefix itself.
  bool may_match(std::string_view space) const {
    return space.starts_with(request_.prefix) || space == space_of(request_.prefix);
  }
  // Nothing from this key on will be in the page.
  bool is_enough(std::string_view key) {
    if (found.size() == limit_ && key > found.rbegin()->first) bound(key);
    return bounded && key >= *bounded;
  }
  void bound(std::string_view key) {
    if (!bounded || key < *bounded) bounded = key;
  }

  Result<> look_into(std::string_view space) {
    PositionRange all = positions_of_space(space);
    all.start = std::max(position_in(space, from_), descriptor_.start);
    if (!descriptor_.end.empty()) all.end = std::min(all.end, descriptor_.end);
    if (all.start >= all.end) return {};
    size_t records = 0;
    return visit_records(engine_, heads_, {.range = std::move(all), .at = request_.at},
                         [&](std::string_view position, const Head& head) {
                           return offer(space, position, head, records);
                         });
  }

  bool offer(std::string_view space, std::string_view position, const Head& head, size_t& records) {
    const std::string key = key_of(position);
    if (key.empty() || space_of(key) != space) return true;  // only its hash is the same
    if (is_hidden(key)) return true;
    if (!key.starts_with(request_.prefix) || is_enough(key)) return false;
    if (records++ == kRecordsPerSpaceMax) {
      SOMETIMES(listing_bounded_in_a_space);
      bound(key);
      return false;
    }
    if (!head.alive) return true;
    found.emplace(key, ListItem{.key = key, .revision = head.revision, .version = head.version});
    if (found.size() > limit_) {
      bound(found.rbegin()->first);
      found.erase(std::prev(found.end()));
    }
    return true;
  }

  engine::Engine& engine_;
  const HeadCache& heads_;
  const Derived& derived_;
  const Descriptor& descriptor_;
  const ListRequest& request_;
  const std::string from_;
  const size_t limit_;
};

// The folder that the key is in, seen from the prefix; none when it is in no folder.
std::optional<std::string> folder_of(std::string_view key, std::string_view prefix) {
  const size_t slash = key.find('/', prefix.size());
  if (slash == std::string_view::npos) return std::nullopt;
  return std::string(key.substr(0, slash + 1));
}

}  // namespace

std::string after(const ListItem& item) {
  std::string next = item.key;
  if (item.folder)
    next.back() = '/' + 1;
  else
    next.push_back('\0');
  return next;
}

Result<ListPage> list_keys(engine::Engine& engine, const HeadCache& heads, const Derived& derived,
                           const Descriptor& descriptor, const ListRequest& request) {
  if (request.limit < 1 || request.limit > kListLimitMax)
    return fail(ErrorCode::kInvalid, "the limit of a listing is 1 to 1000");
  if (!derived.complete())
    return fail(ErrorCode::kUnavailable,
                "this node is still making its list of names, after a split, an upgrade or a "
                "replacement of its data; try again in a moment");
  ListPage page;
  page.next = std::string(request.from);
  do {
    // Folders are found one by one: the keys inside one are skipped.
    Finder finder(engine, heads, derived, descriptor, request, page.next,
                  request.folders ? 1 : request.limit);
    RETURN_IF_ERROR(finder.run());
    page.next = finder.bounded.value_or("");
    for (auto& [key, item] : finder.found) {
      if (finder.bounded && key >= *finder.bounded) break;
      if (auto folder = request.folders ? folder_of(key, request.prefix) : std::nullopt) {
        item = {.key = *std::move(folder), .folder = true};
        page.next = after(item);
      }
      page.items.push_back(std::move(item));
    }
    if (finder.found.empty()) break;  // all of it, or as much as one page looks at
  } while (request.folders && !page.next.empty() && page.items.size() < request.limit);
  return page;
}

}  // namespace kahuna::partition
