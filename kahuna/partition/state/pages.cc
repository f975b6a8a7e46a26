#include "kahuna/partition/state/pages.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

using KeptLengths = std::array<uint32_t, 2>;

// One entry removes pages of so many bytes, and counts each page as kPageWorkMin at least.
constexpr size_t kPageWorkMax = size_t{256} << 10, kPageWorkMin = 1024;

// The value of page 0 is the position at which the removal goes on.
void schedule_removal(Change& change, const std::string& position, const Head& found,
                      std::string_view from) {
  change.put_copy(position, found, from,
                  {.deadline = deadline_of(0, change), .type = kDroppedTreeType});
}

// The length of the common start or end.
size_t common_bytes(std::string_view a, std::string_view b, bool at_end) {
  constexpr size_t kStep = 16;
  const size_t size = std::min(a.size(), b.size());
  size_t same = 0;
  const auto goes_on = [&](size_t bytes) {
    return same + bytes <= size &&
           std::memcmp(&a[at_end ? a.size() - same - bytes : same],
                       &b[at_end ? b.size() - same - bytes : same], bytes) == 0;
  };
  while (goes_on(kStep)) same += kStep;
  while (goes_on(1)) ++same;
  return same;
}

}  // namespace

[[gnu::flatten]] std::string make_patch(std::string_view before, std::string_view after) {
  const size_t start = common_bytes(before, after, /*at_end=*/false);
  before.remove_prefix(start);
  after.remove_prefix(start);
  const size_t end = common_bytes(before, after, /*at_end=*/true);
  const KeptLengths kept{static_cast<uint32_t>(start), static_cast<uint32_t>(end)};
  std::string patch(sizeof kept, '\0');
  std::memcpy(patch.data(), kept.data(), sizeof kept);
  patch.append(after.substr(0, after.size() - end));
  return patch;
}

std::string patched(std::string_view before, std::string_view patch) {
  KeptLengths kept{};
  if (patch.size() < sizeof kept) return std::string(before);
  std::memcpy(kept.data(), patch.data(), sizeof kept);
  std::string value;
  value.reserve(before.size() + patch.size());
  value.append(before.substr(0, kept[0])).append(patch.substr(sizeof kept));
  value.append(before.substr(before.size() - std::min<size_t>(kept[1], before.size())));
  value.resize(std::min(value.size(), kValueBytesMax));
  return value;
}

Result<> drop_tree(Change& change, std::string_view position, uint64_t tree) {
  if (!is_user_key(position)) return {};
  const std::string first = position_of(page_key(key_of(position), tree, 0));
  ASSIGN_OR_RETURN(const Head* found, change.newest(first));
  schedule_removal(change, first, *found, {});
  return {};
}

bool marks_staged_tree(std::string_view position, SemanticLevel level) {
  return level >= kLargeValuesLevel && owner_bytes_of_page(position) > 0 &&
         position.substr(0, position.size() - 2).ends_with("00000000");
}

Result<> remove_pages(Change& change, const std::string& position, size_t& work) {
  const std::string tree = position.substr(0, position.size() - 2 - (kPageDigits - kTreeDigits));
  const std::string name = key_of(position);
  const std::string_view key = owner_of_page(name);
  ASSIGN_OR_RETURN(const Head* owner, change.newest(position_of(key)));
  // A backup may show page 0 before the write that has dropped the tree.
  const std::optional<uint64_t> named = tree_of(owner->value);
  const bool is_in_use = named && page_key(key, *named, 0) == name;
  ASSIGN_OR_RETURN(const Head* marker, change.newest(position));
  // The engine's rows of page 0 begin with its position, so a range from just behind that has them.
  const std::string first = position.substr(0, position.size() - 1) + '\2';
  const PositionRange rest{std::max(std::string(marker->value), first), tree + '\xff'};
  std::vector<std::string> pages;
  std::string next;
  // A transaction that has committed may not have settled all its pages yet.
  if (change.transactions().blocker_of({tree, rest.end}, kLatest)) {
    next = rest.start;
  } else if (!is_in_use && rest.start < rest.end) {
    RETURN_IF_ERROR(change.visit(rest, [&](std::string_view page, const Head& head) {
      if (work >= kPageWorkMax) {
        next = page;
        return false;
      }
      work += std::max(head.value.size(), kPageWorkMin);
      pages.emplace_back(page);
      return true;
    }));
  }
  for (const std::string& page : pages) {
    ASSIGN_OR_RETURN(const Head* found, change.newest(page));
    change.remove(page, *found, /*expired=*/true);
  }
  ASSIGN_OR_RETURN(marker, change.newest(position));
  if (next.empty()) {
    SOMETIMES(pages_of_a_tree_are_removed);
    change.remove(position, *marker, /*expired=*/true);
  } else {
    schedule_removal(change, position, *marker, next);
  }
  return {};
}

}  // namespace kahuna::partition
