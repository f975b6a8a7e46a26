#include "kahuna/collections/collection.h"

#include <algorithm>
#include <charconv>
#include <tuple>
#include <utility>

#include "kahuna/collections/encoding.h"
#include "kahuna/collections/format.h"
#include "kahuna/collections/paged_string.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::collections {
namespace {

// An operation on a flat collection is linear. After so many of them, a collection of more elements
// becomes a tree, at least in memory.
constexpr size_t kFlatOperationsMax = 16, kFlatElementsMax = 128;
// Redis' defaults: it scans smaller collections in one call, and keeps smaller sets of integers sorted.
constexpr size_t kScannedAtOnceMax = 128, kSortedIntegersMax = 512;
// Pages that a command writes by its own choice. A transaction takes a little more.
constexpr size_t kRewrittenBytesMax = size_t{7} << 18;

// A new score rewrites three leaves of a sorted set, so short members get smaller leaves. Ranges
// read only the tree by rank.
constexpr size_t kRankedLeafEntries = 24, kNamedLeafEntries = 12;

Result<> check_size(const Storage& storage, Type type, const Element& element) {
  size_t size = element.name.size() + element.value.size();
  size_t size_max = type == Type::kSortedSet ? size_t{128} << 10 : kStoredBytesMax - 24;
  if (size > size_max && storage.has_large_values()) {
    size = std::max(element.name.size(), element.value.size());
    size_max = kElementBytesMax;
  }
  if (size <= size_max) return {};
  const std::string what = type == Type::kHash        ? "a field with its value"
                           : type == Type::kList      ? "an element of a list"
                           : type == Type::kSortedSet ? "a member of a sorted set"
                                                      : "a member of a set";
  return fail(ErrorCode::kTooLarge, what + " is too long: " + std::to_string(size) +
                                        " bytes, at most " + std::to_string(size_max));
}

// Compares two elements of the same name.
bool is_same(Type type, const Element& a, const Element& b) {
  return type == Type::kSortedSet ? a.score == b.score : a.value == b.value;
}

// Only the canonical form counts.
std::optional<int64_t> integer_of(std::string_view text) {
  int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  if (std::to_string(number) != text) return std::nullopt;
  return number;
}

// `numbers` has one number for each item.
template <class Number>
void sort_by(const std::vector<Number>& numbers, std::vector<Item>& items) {
  std::vector<std::pair<Number, size_t>> order;
  for (size_t i = 0; i < items.size(); ++i) order.emplace_back(numbers[i], i);
  std::ranges::sort(order);
  std::vector<Item> sorted;
  sorted.reserve(items.size());
  for (const auto& [number, i] : order) sorted.push_back(std::move(items[i]));
  items = std::move(sorted);
}

std::vector<Element>::iterator first_not_below(std::vector<Element>& sorted, double score,
                                               std::string_view name) {
  return std::ranges::find_if(sorted, [&](const Element& element) {
    return std::tie(element.score, element.name) >= std::tie(score, name);
  });
}

}  // namespace

void sort_if_integers(std::vector<Item>& members) {
  if (members.size() > kSortedIntegersMax) return;
  std::vector<int64_t> numbers;
  for (const Item& member : members) {
    const std::optional<int64_t> number = integer_of(member.name);
    if (!number) return;
    numbers.push_back(*number);
  }
  sort_by(numbers, members);
}

Result<std::string> copy(Storage& storage, std::string_view from_key, std::string_view value,
                         std::string_view to_key) {
  if (!value.starts_with(partition::kTreeBegin)) return std::string(value);
  if (const uint64_t bytes = bytes_of(value); bytes > kCopiedBytesMax)
    return fail(ErrorCode::kTooLarge,
                "the collection is too large to copy or rename: " + std::to_string(bytes) +
                    " bytes, at most " + std::to_string(kCopiedBytesMax));
  if (is_paged_string(value)) {
    ASSIGN_OR_RETURN(const std::string text, read_string(storage, from_key, std::string(value)));
    return write_string(storage, to_key, text);
  }
  ASSIGN_OR_RETURN(Header header, read_header(value));
  Pages from(storage, from_key, header.tree, header.next_page);
  Pages to(storage, to_key, {}, header.next_page);
  size_t budget = kCopiedBytesMax;  // bytes_of() leaves out long separators
  for (Root& root : header.roots)
    RETURN_IF_ERROR(Tree(from, root, /*is_counted=*/false).copy_pages(to, budget));
  RETURN_IF_ERROR(to.flush());
  header.tree = *to.tree();
  header.next_page = to.next();
  return write_header(header);
}

Result<Collection> Collection::open(Storage& storage, std::string_view key, Type type,
                                    std::string value) {
  Collection collection(storage, key, type);
  if (value.starts_with(partition::kTreeBegin)) {
    ASSIGN_OR_RETURN(Header header, read_header(value));
    if (header.type != type) return damaged();
    collection.is_flat_ = false;
    collection.pages_ = Pages(storage, key, header.tree, header.next_page);
    collection.roots_ = std::move(header.roots);
    collection.size_ = header.size;
    collection.sequence_ = header.sequence;
    if (type == Type::kHash && !header.tail.empty())
      RETURN_IF_ERROR(collection.count_expired(header.tail));
  } else if (!value.empty()) {
    const std::string_view kept = collection.texts_.emplace_front(std::move(value));
    ASSIGN_OR_RETURN(collection.flat_, read_flat(type, kept));
  }
  return collection;
}

size_t Collection::leaf_bytes_for(const Root& root, size_t entries) const {
  if (type_ != Type::kSortedSet || root.height < 2) return kPageBytes;
  return std::clamp<size_t>(root.leaf_bytes * entries / (size_ + 1), kPageBytes / 4, kPageBytes);
}

Tree Collection::by_rank() {
  return {pages_, roots_[0], /*is_counted=*/true, leaf_bytes_for(roots_[0], kRankedLeafEntries)};
}

Tree Collection::by_name() {
  if (type_ != Type::kSortedSet) return by_rank();
  return {pages_, roots_[1], /*is_counted=*/false, leaf_bytes_for(roots_[1], kNamedLeafEntries)};
}

std::string_view Collection::keep(std::string_view text) {
  return text.empty() ? std::string_view() : texts_.emplace_front(text);
}

// Called once for each linear operation.
Result<bool> Collection::stays_flat(size_t added_bytes) {
  if (added_bytes > kPageBytes) RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(added_bytes)));
  if (is_flat_ && ((added_bytes > kPartBytes && pages_.storage().has_large_values()) ||
                   (++flat_operations_ > kFlatOperationsMax && flat_.size() > kFlatElementsMax)))
    RETURN_IF_ERROR(make_tree());
  return is_flat_;
}

Result<> Collection::make_tree() {
  is_flat_ = false;
  const std::vector<Element> elements = std::exchange(flat_, {});
  for (const Element& element : elements) RETURN_IF_ERROR(put_in_tree(element));
  if (size_ != elements.size()) return damaged();
  return {};
}

Result<> Collection::make_flat() {
  ASSIGN_OR_RETURN(const std::vector<Item> all, items());
  clear();
  for (const Item& item : all) flat_.push_back({keep(item.name), keep(item.value), item.score});
  return {};
}

// The partition removes the pages when the value no longer names their tree.
void Collection::clear() {
  *this = Collection(pages_.storage(), key(), type_);
}

Result<bool> Collection::visit_unless_expired(uint64_t rank, const Visit& visit) {
  bool is_live = false;
  const auto visit_entry = [&](const Entry& entry) -> Result<bool> {
    ASSIGN_OR_RETURN(Named named, read_named(type_, entry));
    RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(named.element.name.size())));
    ASSIGN_OR_RETURN(is_live, add_deadline(named.element));
    if (is_live) RETURN_IF_ERROR(visit(named.element));
    return false;
  };
  RETURN_IF_ERROR(by_rank().walk({.rank = rank}, Direction::kForward, std::cref(visit_entry)));
  return is_live;
}

Result<> Collection::visit(uint64_t first, uint64_t count, Direction direction,
                           const Visit& visit) {
  if (count == 0) return {};
  if (first > size() || count > size() - first) return damaged();
  const bool is_forward = direction == Direction::kForward;
  if (is_flat_) {
    RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(0) * static_cast<int64_t>(count)));
    for (uint64_t i = 0; i < count; ++i) {
      ASSIGN_OR_RETURN(const bool goes_on, visit(flat_[first + (is_forward ? i : count - 1 - i)]));
      if (!goes_on) break;
    }
    return {};
  }
  const auto visit_entry = [&](const Entry& entry) -> Result<bool> {
    ASSIGN_OR_RETURN(const Element element, read_ranked(type_, entry));
    RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(element.name.size())));
    ASSIGN_OR_RETURN(const bool goes_on, visit(element));
    count = goes_on ? count - 1 : 0;
    return count > 0;
  };
  const Position from{.rank = is_forward ? first : first + count - 1};
  RETURN_IF_ERROR(by_rank().walk(from, direction, std::cref(visit_entry)));
  if (count > 0) return damaged();
  return {};
}

Result<std::vector<Item>> Collection::items(const std::function<Result<>(size_t)>& reserve) {
  std::vector<Item> all;
  const auto add = [&](const Element& element) -> Result<bool> {
    if (reserve) RETURN_IF_ERROR(reserve(element.name.size() + element.value.size()));
    all.push_back(Item::of(element));
    return true;
  };
  if (is_flat_ || type_ == Type::kList || type_ == Type::kSortedSet) {
    RETURN_IF_ERROR(visit(0, size(), Direction::kForward, add));
  } else {
    std::vector<uint64_t> sequences;
    uint64_t visited = 0;
    const auto add_entry = [&](const Entry& entry) -> Result<bool> {
      if (visited++ == size_) return damaged();
      ASSIGN_OR_RETURN(Named named, read_named(type_, entry));
      ASSIGN_OR_RETURN(const bool is_live, add_deadline(named.element));
      if (!is_live) return true;
      sequences.push_back(named.sequence);
      return add(named.element);
    };
    RETURN_IF_ERROR(by_name().walk({}, Direction::kForward, add_entry));
    if (all.size() != size()) return damaged();
    sort_by(sequences, all);
  }
  if (type_ == Type::kSet) sort_if_integers(all);
  return all;
}

Result<std::optional<Element>> Collection::find(std::string_view name) {
  RETURN_IF_ERROR(pages_.storage().spend(work_of_bytes(name.size())));
  ASSIGN_OR_RETURN(const bool is_flat, stays_flat());
  if (is_flat) {
    const auto found = std::ranges::find(flat_, name, &Element::name);
    return found == flat_.end() ? std::nullopt : std::optional(*found);
  }
  Element field{.name = name};
  ASSIGN_OR_RETURN(const bool is_live, add_deadline(field));
  if (!is_live) return std::nullopt;
  const std::string key = name_key(name);
  ASSIGN_OR_RETURN(const Tree::Found found, by_name().find(key));
  if (!found.payload) return std::nullopt;
  ASSIGN_OR_RETURN(Named named, read_named(type_, {key, *found.payload}));
  named.element.name = name;
  named.element.expires_ms = field.expires_ms;
  return named.element;
}

Result<bool> Collection::put(const Element& element) {
  RETURN_IF_ERROR(check_size(pages_.storage(), type_, element));
  ASSIGN_OR_RETURN(const bool is_flat, stays_flat(element.name.size() + element.value.size()));
  if (type_ == Type::kHash && (element.expires_ms != 0 || has_deadlines())) {
    if (is_flat) RETURN_IF_ERROR(make_tree());
    RETURN_IF_ERROR(erase_if_expired(element.name));
    RETURN_IF_ERROR(put_in_tree(element));
    RETURN_IF_ERROR(set_deadline(element.name, element.expires_ms));
    return true;
  }
  if (!is_flat) return put_in_tree(element);
  auto place =
      type_ == Type::kList ? flat_.end() : std::ranges::find(flat_, element.name, &Element::name);
  if (place != flat_.end()) {
    if (is_same(type_, *place, element)) return false;
    place = flat_.erase(place);
  }
  if (type_ == Type::kSortedSet) place = first_not_below(flat_, element.score, element.name);
  const double score = element.score == 0 ? 0 : element.score;  // never -0
  flat_.insert(place, {keep(element.name), keep(element.value), score});
  return true;
}

Result<bool> Collection::put_in_tree(const Element& element) {
  if (type_ == Type::kList) {
    RETURN_IF_ERROR(by_rank().insert_at(size_++, {.payload = element.name}));
    return true;
  }
  const std::string key = name_key(element.name);
  ASSIGN_OR_RETURN(const Tree::Found found, by_name().find(key));
  const bool is_new = !found.payload;
  Named old;
  if (is_new) {
    old.sequence = sequence_++;
    ++size_;
    ++added_;
  } else {
    ASSIGN_OR_RETURN(old, read_named(type_, {key, *found.payload}));
    if (is_same(type_, old.element, element)) return false;
  }
  RETURN_IF_ERROR(by_name().put({key, named_payload(type_, element, old.sequence)}));
  if (type_ == Type::kSortedSet) {
    if (!is_new) RETURN_IF_ERROR(by_rank().erase(score_key(old.element.score, element.name)));
    RETURN_IF_ERROR(by_rank().put({.key = score_key(element.score, element.name)}));
  }
  return true;
}

Result<bool> Collection::erase(std::string_view name) {
  ASSIGN_OR_RETURN(const std::optional<Element> found, find(name));
  if (!found) return false;
  if (is_flat_) {
    flat_.erase(std::ranges::find(flat_, name, &Element::name));
    return true;
  }
  if (size_-- == 0) return damaged();
  RETURN_IF_ERROR(by_name().erase(name_key(name)));
  if (type_ == Type::kSortedSet) RETURN_IF_ERROR(by_rank().erase(score_key(found->score, name)));
  if (found->expires_ms != 0) RETURN_IF_ERROR(deadlines().change(name, found->expires_ms, 0));
  return true;
}

Result<uint64_t> Collection::scan(uint64_t cursor, uint64_t count, const Visit& visit) {
  if (is_flat_ || (cursor == 0 && size_ <= kScannedAtOnceMax && leaf_bytes() <= 16 * kPageBytes)) {
    ASSIGN_OR_RETURN(const std::vector<Item> all, items());
    for (const Item& item : all) RETURN_IF_ERROR(visit(item.view()));
    return 0;
  }
  if (cursor >> (8 * kNameHashBytes) != 0) return 0;
  std::string from;
  add_big_endian(from, cursor, kNameHashBytes);
  uint64_t next = 0, visited = 0;
  const auto visit_entry = [&](const Entry& entry) -> Result<bool> {
    ASSIGN_OR_RETURN(Named named, read_named(type_, entry));
    if (named.hash < cursor) return damaged();
    // A cursor cannot point between names of the same hash.
    if (visited++ >= std::max<uint64_t>(count, 1) && named.hash != cursor) {
      next = named.hash;
      return false;
    }
    cursor = named.hash;
    if (expired_ == 0) return visit(named.element);
    ASSIGN_OR_RETURN(const bool is_live, add_deadline(named.element));
    return is_live ? visit(named.element) : true;
  };
  RETURN_IF_ERROR(by_name().walk({.key = from}, Direction::kForward, visit_entry));
  return next;
}

Result<> Collection::insert_at(uint64_t rank, std::string_view name) {
  RETURN_IF_ERROR(check_size(pages_.storage(), type_, {.name = name}));
  ASSIGN_OR_RETURN(const bool is_flat, stays_flat(name.size()));
  if (is_flat) {
    flat_.insert(flat_.begin() + static_cast<ptrdiff_t>(rank), {.name = keep(name)});
    return {};
  }
  ++size_;
  return by_rank().insert_at(rank, {.payload = name});
}

Result<> Collection::replace_at(uint64_t rank, std::string_view name) {
  RETURN_IF_ERROR(check_size(pages_.storage(), type_, {.name = name}));
  if (!is_flat_) return by_rank().replace_at(rank, {.payload = name});
  flat_[rank].name = keep(name);
  return {};
}

Result<> Collection::erase_at(uint64_t first, uint64_t count) {
  if (first > size() || count > size() - first) return damaged();
  if (is_flat_) {
    const auto begin = flat_.begin() + static_cast<ptrdiff_t>(first);
    flat_.erase(begin, begin + static_cast<ptrdiff_t>(count));
    return {};
  }
  const uint64_t rest = size_ - count;
  if (is_cheaper_to_rebuild(rest)) return rebuild({{0, first}, {first + count, rest - first}});
  if (type_ == Type::kSortedSet) {
    const auto erase_name = [&](const Element& element) -> Result<bool> {
      RETURN_IF_ERROR(by_name().erase(name_key(element.name)));
      return true;
    };
    RETURN_IF_ERROR(visit(first, count, Direction::kForward, erase_name));
  }
  size_ = rest;
  return by_rank().erase_at(first, count);
}

Result<> Collection::keep_only(uint64_t first, uint64_t count) {
  if (!is_flat_ && is_cheaper_to_rebuild(count)) return rebuild({{first, count}});
  RETURN_IF_ERROR(erase_at(first + count, size() - first - count));
  return erase_at(0, first);
}

// A list drops a page for about a tenth of the cost of writing it. A sorted set must also find each
// erased member in its second tree.
bool Collection::is_cheaper_to_rebuild(uint64_t kept) const {
  return size_ - kept > kept * (type_ == Type::kList ? 10 : 1) &&
         leaf_bytes() / size_ * kept <= kRewrittenBytesMax / 2;
}

// Starts a new collection from some ranks. Each pair is a first rank and a count.
Result<> Collection::rebuild(std::initializer_list<std::pair<uint64_t, uint64_t>> kept) {
  Collection rest(pages_.storage(), key(), type_);
  const auto add = [&](const Element& element) -> Result<bool> {
    const uint64_t before = rest.size();
    RETURN_IF_ERROR(rest.put(element));
    if (rest.size() == before) return damaged();
    return true;
  };
  for (const auto& [first, count] : kept)
    RETURN_IF_ERROR(visit(first, count, Direction::kForward, add));
  *this = std::move(rest);
  return {};
}

Result<uint64_t> Collection::rank(double score, std::string_view name) {
  if (is_flat_) return static_cast<uint64_t>(first_not_below(flat_, score, name) - flat_.begin());
  ASSIGN_OR_RETURN(const Tree::Found found, by_rank().find(score_key(score, name)));
  if (found.rank > size_) return damaged();
  return found.rank;
}

Result<std::string> Collection::save() {
  if (size() == 0) return std::string();
  const bool is_stored_tree = pages_.tree().has_value();
  RETURN_IF_ERROR(erase_some_expired());
  if (has_deadlines()) return save_tree();
  if (!is_flat_) {
    // A stored tree must shrink to half of the limit, so that it does not change form often.
    const uint64_t bytes_max = is_stored_tree ? kFlatBytesMax / 2 : 4 * kFlatBytesMax;
    if (roots_[0].leaf_bytes > bytes_max || size_ > bytes_max) return save_tree();
    RETURN_IF_ERROR(make_flat());
  }
  std::string flat = write_flat(type_, flat_);
  if (flat.size() <= kFlatBytesMax) return flat;
  const bool may_stay_flat = type_ == Type::kHash && flat.size() <= kStoredBytesMax;
  RETURN_IF_ERROR(make_tree());
  // Every page repeats the key. A large flat hash with a long key must remain writable.
  if (may_stay_flat && pages_.dirty_bytes() > kRewrittenBytesMax) return flat;
  return save_tree();
}

Result<std::string> Collection::save_tree() {
  std::string tail;
  if (has_deadlines()) {
    ASSIGN_OR_RETURN(DeadlineSummary summary, deadlines().summarize(size_));
    ASSIGN_OR_RETURN(summary.expired_ms, last_expired_ms());
    tail = summary.bytes();
  }
  RETURN_IF_ERROR(pages_.flush());
  return write_header({*pages_.tree(), type_, size_, pages_.next(), ++sequence_, std::move(roots_),
                       std::move(tail)});
}

}  // namespace kahuna::collections
