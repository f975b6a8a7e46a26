#include "kahuna/collections/tree.h"

#include <algorithm>
#include <limits>
#include <ranges>
#include <set>
#include <vector>

#include "kahuna/collections/encoding.h"

namespace kahuna::collections {
namespace {

constexpr uint64_t kLastRank = std::numeric_limits<uint64_t>::max();
// A longer walk checks that it meets no page twice.
constexpr size_t kUncheckedPagesMax = 16;

void add_entry(std::string& out, Entry entry) {
  add_string(out, entry.key);
  add_string(out, entry.payload);
}

bool take_entry(std::string_view& in, Entry& entry) {
  return take_string(in, entry.key) && take_string(in, entry.payload);
}

// Most keys differ in their first bytes, where a loop is faster than a call of memcmp.
bool is_below(std::string_view a, std::string_view b) {
  const size_t head = std::min({a.size(), b.size(), size_t{8}});
  for (size_t i = 0; i < head; ++i)
    if (a[i] != b[i]) return static_cast<uint8_t>(a[i]) < static_cast<uint8_t>(b[i]);
  return a < b;
}

struct Child {
  std::string_view bound;
  uint64_t page = 0;
  uint64_t count = 0;
};

// The page number has a fixed width, so that a search reads the count without it.
constexpr size_t kPageNumberBytes = 4;

std::string encode(const Child& child) {
  std::string payload, out;
  add_little_endian(payload, child.page, kPageNumberBytes);
  append_varint(payload, child.count);
  add_entry(out, {child.bound, payload});
  return out;
}

bool read_count(const Entry& entry, uint64_t& count) {
  if (entry.payload.size() <= kPageNumberBytes) return false;
  std::string_view rest = entry.payload;
  rest.remove_prefix(kPageNumberBytes);
  return take_varint(rest, count);
}

bool read_child(Entry entry, Child& child) {
  child.bound = entry.key;
  return read_count(entry, child.count) &&
         take_little_endian(entry.payload, kPageNumberBytes, child.page) && child.page != 0;
}

bool take_child(std::string_view& in, Child& child) {
  Entry entry;
  return take_entry(in, entry) && read_child(entry, child);
}

// The children after `page` in that direction, and then those before it.
std::vector<uint64_t> siblings_of(std::string_view node, uint64_t page,
                                  Direction direction = Direction::kForward) {
  std::vector<uint64_t> pages;
  for (Child child; !node.empty() && take_child(node, child);) pages.push_back(child.page);
  if (direction == Direction::kBackward) std::ranges::reverse(pages);
  std::ranges::rotate(pages, std::ranges::find(pages, page));
  std::erase(pages, page);
  return pages;
}

// Replaces the bound of an inner node's first entry.
Result<> set_first_bound(std::string& node, std::string_view bound) {
  std::string_view rest = node;
  Child first;
  if (!take_child(rest, first)) return damaged();
  first.bound = bound;
  node.replace(0, node.size() - rest.size(), encode(first));
  return {};
}

// The entries of a node that is being split.
struct Layout {
  size_t bytes_max = 0;
  std::vector<Entry> entries;
  std::vector<size_t> offsets{0};  // of each entry, and of the end
  std::vector<uint64_t> ranks{0};  // likewise

  bool read(std::string_view node, uint64_t height) {
    for (std::string_view rest = node; !rest.empty();) {
      uint64_t count = 1;
      if (!take_entry(rest, entries.emplace_back())) return false;
      if (height > 0 && !read_count(entries.back(), count)) return false;
      offsets.push_back(node.size() - rest.size());
      ranks.push_back(ranks.back() + count);
    }
    return true;
  }

  // Halves the entries [begin, end) until TRE3 holds, and appends the end of each part.
  void cut(size_t begin, size_t end, size_t entries_min, std::vector<size_t>& ends) const {
    if (offsets[end] - offsets[begin] <= bytes_max || end - begin < 2 * entries_min)
      return ends.push_back(end);
    const auto half = std::ranges::lower_bound(offsets, (offsets[begin] + offsets[end]) / 2);
    const size_t middle = std::clamp(static_cast<size_t>(half - offsets.begin()),
                                     begin + entries_min, end - entries_min);
    cut(begin, middle, entries_min, ends);
    cut(middle, end, entries_min, ends);
  }
};

// The shortest prefix of `right` that is above `left`.
std::string_view separator(std::string_view left, std::string_view right) {
  return right.substr(0, std::ranges::mismatch(left, right).in2 - right.begin() + 1);
}

}  // namespace

// An entry of a node, or the end of a leaf.
struct Tree::Spot {
  size_t previous = 0, begin = 0, end = 0;  // offsets; `previous` begins the entry before it
  uint64_t skipped = 0;                     // leaf entries before it in this node
  Entry entry;
  Child child;  // of an inner node
};

struct Tree::Edit {
  Position position;
  uint64_t erases = 0;  // at most so many entries; with a key, only the entry of that key
  std::string inserted;

  // Set on the way down.
  bool is_first = true, is_last = true;  // the position is at this end of the tree
  uint64_t erased = 0;
  bool shrinks = false;

  uint64_t added() const { return inserted.empty() ? 0 : 1; }
};

struct Tree::Walk {
  Direction direction;
  const Visit& visit;
  size_t pages = 0;
  std::set<uint64_t> seen;
};

// Makes the rank of `position` relative to the child that it finds.
[[gnu::flatten]] Result<Tree::Spot> Tree::locate(std::string_view node, uint64_t height,
                                                 Position& position) {
  Spot spot;
  for (std::string_view rest = node; !rest.empty();) {
    Entry entry;
    uint64_t count = 1;
    if (!take_entry(rest, entry) || (height > 0 && !read_count(entry, count))) return damaged();
    spot.entry = entry;
    spot.end = node.size() - rest.size();
    bool is_here = height > 0 && rest.empty();
    if (!position.key) {
      // Rank 0 is the first child even in a tree without counts.
      is_here |= position.rank == 0 || position.rank - spot.skipped < count;
    } else if (height == 0) {
      is_here = !is_below(entry.key, *position.key);
    } else if (std::string_view ahead = rest, bound; take_string(ahead, bound)) {
      is_here = is_below(*position.key, bound);
    }
    if (is_here) break;
    spot.skipped += count;
    spot.previous = spot.begin;
    spot.begin = spot.end;
  }
  if (height > 0 && !read_child(spot.entry, spot.child)) return damaged();
  if (!position.key) position.rank -= spot.skipped;
  return spot;
}

Result<Tree::Found> Tree::find(std::string_view key) {
  Found found;
  Position position{.key = key};
  std::string_view node = root_.node;
  for (uint64_t height = root_.height;; --height) {
    ASSIGN_OR_RETURN(const Spot spot, locate(node, height, position));
    found.rank += spot.skipped;
    if (height == 0) {
      if (spot.begin < spot.end && spot.entry.key == key) found.payload = spot.entry.payload;
      return found;
    }
    const auto siblings = [&] { return siblings_of(node, spot.child.page); };
    ASSIGN_OR_RETURN(node, pages_.read(spot.child.page, siblings));
  }
}

Result<> Tree::walk(Position from, Direction direction, const Visit& visit) {
  Walk walk{.direction = direction, .visit = visit};
  RETURN_IF_ERROR(walk_node(root_.node, root_.height, from, walk));
  return {};
}

// False: the walk has ended.
Result<bool> Tree::walk_node(std::string_view node, uint64_t height, Position from, Walk& walk) {
  const bool is_forward = walk.direction == Direction::kForward;
  const auto enter = [&](const Entry& entry) -> Result<bool> {
    if (height == 0) return walk.visit(entry);
    Child child;
    if (!read_child(entry, child)) return damaged();
    if (++walk.pages > kUncheckedPagesMax && !walk.seen.insert(child.page).second) return damaged();
    const auto siblings = [&] { return siblings_of(node, child.page, walk.direction); };
    ASSIGN_OR_RETURN(const std::string_view bytes, pages_.read(child.page, std::cref(siblings)));
    const Position start = std::exchange(from, {.rank = is_forward ? 0 : kLastRank});
    return walk_node(std::string(bytes), height - 1, start, walk);
  };
  ASSIGN_OR_RETURN(const Spot spot, locate(node, height, from));
  if (spot.begin < spot.end)
    if (Result<bool> goes_on = enter(spot.entry); !goes_on || !*goes_on) return goes_on;
  std::vector<Entry> before;
  for (std::string_view rest = is_forward ? node.substr(spot.end) : node.substr(0, spot.begin);
       !rest.empty();) {
    Entry entry;
    if (!take_entry(rest, entry)) return damaged();
    if (!is_forward)
      before.push_back(entry);
    else if (Result<bool> goes_on = enter(entry); !goes_on || !*goes_on)
      return goes_on;
  }
  for (const Entry& entry : std::views::reverse(before))
    if (Result<bool> goes_on = enter(entry); !goes_on || !*goes_on) return goes_on;
  return true;
}

Result<> Tree::put(Entry entry) {
  Edit edit{.position = {.key = entry.key}, .erases = 1};
  add_entry(edit.inserted, entry);
  return apply(edit);
}

Result<> Tree::erase(std::string_view key) {
  Edit edit{.position = {.key = key}, .erases = 1};
  return apply(edit);
}

Result<> Tree::insert_at(uint64_t rank, Entry entry) {
  Edit edit{.position = {.rank = rank}};
  add_entry(edit.inserted, entry);
  return apply(edit);
}

Result<> Tree::replace_at(uint64_t rank, Entry entry) {
  Edit edit{.position = {.rank = rank}, .erases = 1};
  add_entry(edit.inserted, entry);
  return apply(edit);
}

// Each round removes one subtree, or a part of one leaf.
Result<> Tree::erase_at(uint64_t rank, uint64_t count) {
  while (count > 0) {
    Edit edit{.position = {.rank = rank}, .erases = count};
    RETURN_IF_ERROR(apply(edit));
    count -= edit.erased;
  }
  return {};
}

Result<> Tree::apply(Edit& edit) {
  RETURN_IF_ERROR(edit_node(root_.node, root_.height, edit));
  if (edit.erased + edit.added() == 0) return damaged();
  return fit_root(edit);
}

// False: `node` is unchanged.
Result<bool> Tree::edit_node(std::string& node, uint64_t height, Edit& edit) {
  ASSIGN_OR_RETURN(Spot spot, locate(node, height, edit.position));
  edit.is_first &= spot.begin == 0;
  edit.is_last &= (height == 0 ? spot.begin : spot.end) == node.size();
  if (height == 0) return edit_leaf(node, spot, edit);

  const auto unlink = [&]() -> Result<bool> {
    node.erase(spot.begin, spot.end - spot.begin);
    if (spot.begin == 0 && !node.empty()) RETURN_IF_ERROR(set_first_bound(node, {}));
    return true;
  };
  if (!edit.position.key && edit.inserted.empty() && edit.position.rank == 0 &&
      spot.child.count <= edit.erases) {
    RETURN_IF_ERROR(drop(node, spot.child.page, height - 1));
    edit.erased = spot.child.count;
    edit.shrinks = true;
    return unlink();
  }
  const auto siblings = [&] { return siblings_of(node, spot.child.page); };
  ASSIGN_OR_RETURN(Pages::Page page, pages_.take(spot.child.page, siblings));
  ASSIGN_OR_RETURN(const bool is_changed, edit_node(page.bytes, height - 1, edit));
  const size_t size = page.bytes.size();
  if (size == 0) {
    pages_.remove(page.number);
    return unlink();
  }
  if (is_changed && size > bytes_max(height - 1))
    return split(node, spot, std::move(page), height - 1, edit);
  page.is_dirty |= is_changed;
  pages_.put(std::move(page));
  const size_t size_before = node.size();
  const bool has_sibling = spot.end - spot.begin < node.size();
  const bool is_recounted = is_counted_ && edit.added() != edit.erased;
  if (is_recounted) {
    spot.child.count += edit.added() - edit.erased;
    node.replace(spot.begin, spot.end - spot.begin, encode(spot.child));
  }
  if (is_changed && edit.shrinks && size < bytes_max(height - 1) / 4 && has_sibling)
    RETURN_IF_ERROR(merge(node, spot.previous, height - 1));
  return is_recounted || node.size() != size_before;
}

Result<bool> Tree::edit_leaf(std::string& node, const Spot& spot, Edit& edit) {
  std::string_view rest = std::string_view(node).substr(spot.begin);
  if (!edit.position.key || spot.entry.key == *edit.position.key)
    for (Entry entry; edit.erased < edit.erases && !rest.empty(); ++edit.erased)
      if (!take_entry(rest, entry)) return damaged();
  const size_t size = node.size() - rest.size() - spot.begin;
  if (node.compare(spot.begin, size, edit.inserted) == 0) return false;
  node.replace(spot.begin, size, edit.inserted);
  root_.leaf_bytes += edit.inserted.size() - size;
  edit.shrinks = edit.inserted.size() < size;
  return true;
}

// Stores `page`, of that height, as one or more pages, and links them in place of `spot`.
// False: `parent` is unchanged.
Result<bool> Tree::split(std::string& parent, const Spot& spot, Pages::Page page, uint64_t height,
                         const Edit& edit) {
  Layout layout{.bytes_max = bytes_max(height)};
  if (!layout.read(page.bytes, height)) return damaged();
  const size_t count = layout.entries.size(), entries_min = height == 0 ? 1 : 2;
  // An insertion at an end of the tree starts a new page, and leaves the old one full. So does one
  // beside a single entry, which may be large.
  const bool is_pair = height == 0 && count == 2;
  const bool is_first = is_pair ? page.bytes.starts_with(edit.inserted) : edit.is_first;
  const bool extends = edit.erased == 0 && (is_pair || edit.is_first || edit.is_last) &&
                       page.bytes.size() > layout.bytes_max && count >= 2 * entries_min;
  const size_t first_end = !extends ? count : is_first ? 1 : count - 1;
  std::vector<size_t> ends;
  layout.cut(0, first_end, entries_min, ends);
  if (extends) layout.cut(first_end, count, entries_min, ends);
  const size_t keeps_number = extends && is_first ? count : ends.front();
  const bool keeps_bytes = extends && height == 0 && ends.size() == 2 && !page.is_dirty;

  std::string links;
  size_t begin = 0;
  for (const size_t end : ends) {
    Child child{.bound = spot.child.bound, .page = page.number};
    if (is_counted_) child.count = layout.ranks[end] - layout.ranks[begin];
    std::string bytes =
        page.bytes.substr(layout.offsets[begin], layout.offsets[end] - layout.offsets[begin]);
    if (begin > 0) {
      const std::string_view first = layout.entries[begin].key;
      child.bound = height == 0 ? separator(layout.entries[begin - 1].key, first) : first;
      if (height > 0) RETURN_IF_ERROR(set_first_bound(bytes, {}));
    }
    if (end != keeps_number) {
      ASSIGN_OR_RETURN(child.page, pages_.allocate());
    }
    pages_.put({child.page, std::move(bytes), end != keeps_number || !keeps_bytes});
    links += encode(child);
    begin = end;
  }
  if (parent.compare(spot.begin, spot.end - spot.begin, links) == 0) return false;
  parent.replace(spot.begin, spot.end - spot.begin, links);
  return true;
}

// Joins the child at that offset and the next one, both of that height, if they fit in a page.
Result<> Tree::merge(std::string& parent, size_t left_at, uint64_t height) {
  std::string_view rest = std::string_view(parent).substr(left_at);
  Child left, right;
  if (!take_child(rest, left) || !take_child(rest, right)) return damaged();
  size_t size = height > 0 ? right.bound.size() + 1 : 0;
  for (const uint64_t number : {left.page, right.page}) {
    ASSIGN_OR_RETURN(const size_t bytes, pages_.size_of(number));
    size += bytes;
  }
  // The room that is left keeps the next insertion from splitting the page again.
  if (size > bytes_max(height) / 8 * 7) return {};
  ASSIGN_OR_RETURN(Pages::Page joined, pages_.take(left.page));
  ASSIGN_OR_RETURN(Pages::Page gone, pages_.take(right.page));
  if (height > 0) RETURN_IF_ERROR(set_first_bound(gone.bytes, right.bound));
  joined.bytes += gone.bytes;
  joined.is_dirty = true;
  pages_.remove(right.page);
  pages_.put(std::move(joined));
  left.count += right.count;
  parent.replace(left_at, parent.size() - rest.size() - left_at, encode(left));
  return {};
}

// Moves a large root into pages, and a small only child into the root.
Result<> Tree::fit_root(const Edit& edit) {
  if (root_.node.empty()) root_.height = 0;
  while (root_.node.size() > kRootBytesMax) {
    if (root_.height == kHeightMax) return damaged();
    ASSIGN_OR_RETURN(const uint64_t number, pages_.allocate());
    Pages::Page page{number, std::exchange(root_.node, {}), /*is_dirty=*/true};
    RETURN_IF_ERROR(split(root_.node, {}, std::move(page), root_.height++, edit));
  }
  while (edit.shrinks && root_.height > 0) {
    std::string_view rest = root_.node;
    Child only;
    if (!take_child(rest, only)) return damaged();
    if (!rest.empty()) break;
    ASSIGN_OR_RETURN(const size_t size, pages_.size_of(only.page));
    if (size > kRootBytesMax / 2) break;
    ASSIGN_OR_RETURN(root_.node, pages_.read(only.page));
    --root_.height;
    pages_.remove(only.page);
  }
  return {};
}

Result<> Tree::drop(std::string_view parent, uint64_t number, uint64_t height) {
  const auto siblings = [&] { return siblings_of(parent, number); };
  std::string children;
  if (height == 0) {
    ASSIGN_OR_RETURN(const size_t size, pages_.size_of(number, siblings));
    root_.leaf_bytes -= size;
  } else {
    ASSIGN_OR_RETURN(children, pages_.read(number, siblings));
  }
  pages_.remove(number);
  for (std::string_view rest = children; !rest.empty();) {
    Child child;
    if (!take_child(rest, child)) return damaged();
    RETURN_IF_ERROR(drop(children, child.page, height - 1));
  }
  return {};
}

Result<> Tree::copy_pages(Pages& to, size_t& budget) {
  return copy_below(root_.node, root_.height, to, budget);
}

Result<> Tree::copy_below(std::string_view node, uint64_t height, Pages& to, size_t& budget) {
  for (std::string_view rest = node; height > 0 && !rest.empty();) {
    Child child;
    if (!take_child(rest, child)) return damaged();
    const auto siblings = [&] { return siblings_of(node, child.page); };
    ASSIGN_OR_RETURN(Pages::Page page, pages_.take(child.page, siblings));
    if (page.bytes.size() > budget)
      return fail(ErrorCode::kTooLarge, "the collection is too large to copy or rename");
    budget -= page.bytes.size();
    RETURN_IF_ERROR(copy_below(page.bytes, height - 1, to, budget));
    page.is_dirty = true;
    to.put(std::move(page));
  }
  return {};
}

}  // namespace kahuna::collections
