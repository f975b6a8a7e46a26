// Hashes, lists, sets and sorted sets. A small one is flat: all of it is the value of its key. A
// larger one is a tree (tree.h) whose root is in that value.
//
//   COL1 an operation on one element of a tree reads and writes O(log n) pages;
//   COL2 nothing is written before save(), and a flat collection reads no page;
//   COL3 values and pages may hold any bytes. Damage is an error with the code kInvalid;
//   COL4 a field whose deadline has passed (Storage::now_ms()) is absent for all calls but visit().
//        Each save() removes some of these fields;
//   COL5 save() records the expiry of the others. So they stay absent for a node with a slower clock.
#pragma once

#include <array>
#include <cstdint>
#include <forward_list>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/collections/field_deadlines.h"
#include "kahuna/collections/storage.h"
#include "kahuna/collections/tree.h"

namespace kahuna::collections {

// The numbers are stored.
enum class Type : uint8_t { kString, kHash, kList, kSet, kSortedSet, kStream };

inline constexpr std::string_view kHashBegin{"\xff\0kahuna hash 1\0", 16};
// A longer flat value becomes a tree.
inline constexpr size_t kFlatBytesMax = 512;
// Of a name, and of a value.
inline constexpr size_t kElementBytesMax = kStringBytesMax;
inline constexpr size_t kCopiedBytesMax = size_t{80} << 20;

// These three look only at the value. A damaged collection of no known type counts as a hash.
Type type_of(std::string_view value);
// The number of elements. 0: a string, or damaged.
uint64_t size_of(std::string_view value);
// About the bytes of the value and all of its pages.
uint64_t bytes_of(std::string_view value);
// As Redis' TYPE has it.
std::string_view name_of(Type type);

// The value for `to_key`. The pages of a tree are written under that key, with a new id. Fails with
// kTooLarge above kCopiedBytesMax.
Result<std::string> copy(Storage& storage, std::string_view from_key, std::string_view value,
                         std::string_view to_key);

struct Element {
  std::string_view name;   // a field, a member, or an element of a list
  std::string_view value;  // of a hash's field
  double score = 0;        // in a sorted set; never NaN
  int64_t expires_ms = 0;  // of a hash's field, since 1970; 0: never
};

// An element that owns its bytes.
struct Item {
  std::string name, value;
  double score = 0;
  int64_t expires_ms = 0;

  static Item of(const Element& from) {
    return {std::string(from.name), std::string(from.value), from.score, from.expires_ms};
  }
  Element view() const { return {name, value, score, expires_ms}; }
  friend bool operator==(const Item&, const Item&) = default;
};

// Sorts up to 512 members by number if all of them are integers, as Redis lists such a set.
void sort_if_integers(std::vector<Item>& members);

// One collection during one command. Calls may suspend as Storage does. It must not be used after
// an error, or after save().
//
// Ranks count from 0, in the order of a list, or by score and then name. The ranks of a hash or a
// set follow no useful order, and any other call may change them.
class Collection {
 public:
  // `value` is empty for a new collection, or else of that type. `storage` and `key` outlive it.
  static Result<Collection> open(Storage& storage, std::string_view key, Type type,
                                 std::string value = {});
  Collection(Collection&&) = default;
  Collection& operator=(Collection&&) = default;
  ~Collection() = default;

  Type type() const { return type_; }
  std::string_view key() const { return pages_.key(); }
  uint64_t size() const { return is_flat_ ? flat_.size() : size_ - expired_; }
  // Those that the hash still stores.
  uint64_t expired_fields() const { return expired_; }
  // Whether a field has expired only by the clock of Storage, so that save() must record it (COL5).
  Result<bool> has_unrecorded_expiry();

  // Returns false to end the visit. The element is valid during the call. The function may use
  // Storage and other collections, but not this one.
  using Visit = std::function<Result<bool>(const Element&)>;
  // Visits the ranks [first, first + count), which must exist.
  Result<> visit(uint64_t first, uint64_t count, Direction direction, const Visit& visit);
  // All elements as Redis lists them: by rank, or for a hash or a set in insertion order (but see
  // sort_if_integers). `reserve` gets the bytes of each one, and can end the call with an error.
  Result<std::vector<Item>> items(const std::function<Result<>(size_t)>& reserve = {});

  // Appends to a list. Otherwise adds the element, or replaces the one of its name. False: an
  // equal element was there. Fails with kTooLarge above kElementBytesMax.
  Result<bool> put(const Element& element);
  void clear();

  // --- Not for lists ---
  // The result is valid until the next call, here or to Storage.
  Result<std::optional<Element>> find(std::string_view name);
  // False: it was not there.
  Result<bool> erase(std::string_view name);
  // Visits about `count` elements, at least one, and returns the next cursor, which is below 2^48.
  // A scan begins and ends with 0. It meets each element that is there all the time.
  Result<uint64_t> scan(uint64_t cursor, uint64_t count, const Visit& visit);

  // --- For hashes ---
  // The field exists. 0 removes its deadline.
  Result<> set_deadline(std::string_view name, int64_t expires_ms);
  // Some field has expired, and the rank counts those, too. False: its field is one of them.
  Result<bool> visit_unless_expired(uint64_t rank, const Visit& visit);

  // --- For lists ---
  Result<> insert_at(uint64_t rank, std::string_view name);
  Result<> replace_at(uint64_t rank, std::string_view name);
  // Erases all other ranks.
  Result<> keep_only(uint64_t first, uint64_t count);
  // --- For lists and sorted sets ---
  Result<> erase_at(uint64_t first, uint64_t count);
  // --- For sorted sets ---
  // The number of elements below that score and name.
  Result<uint64_t> rank(double score, std::string_view name);

  // Writes the changed pages, and returns the value that the caller must then give the key. Empty:
  // the caller must remove the key.
  Result<std::string> save();

 private:
  Collection(Storage& storage, std::string_view key, Type type)
      : type_(type), pages_(storage, key) {}

  // A sorted set has two trees. In the other types, these are the same.
  Tree by_rank();
  Tree by_name();
  size_t leaf_bytes_for(const Root& root, size_t entries) const;
  uint64_t leaf_bytes() const { return roots_[0].leaf_bytes + roots_[1].leaf_bytes; }

  std::string_view keep(std::string_view text);
  Result<bool> stays_flat(size_t added_bytes = 0);
  Result<> make_tree();
  Result<> make_flat();
  bool is_cheaper_to_rebuild(uint64_t kept) const;
  Result<> rebuild(std::initializer_list<std::pair<uint64_t, uint64_t>> kept);
  Result<bool> put_in_tree(const Element& element);
  Result<std::string> save_tree();
  // collection_deadlines.cc
  FieldDeadlines deadlines() { return {pages_, roots_[1]}; }
  bool has_deadlines() const { return type_ == Type::kHash && roots_[1].leaf_bytes > 0; }
  bool is_over(int64_t expires_ms) const { return expires_ms != 0 && expires_ms <= now_ms_; }
  Result<> count_expired(std::string_view tail);
  // 0: no expired field is stored.
  Result<int64_t> last_expired_ms();
  // False: the field has expired.
  Result<bool> add_deadline(Element& element);
  Result<> erase_field(std::string_view name, int64_t expires_ms);
  Result<> erase_if_expired(std::string_view name);
  Result<> erase_some_expired();

  Type type_;
  Pages pages_;

  bool is_flat_ = true;
  std::vector<Element> flat_;  // views into texts_
  std::forward_list<std::string> texts_;
  size_t flat_operations_ = 0;

  std::array<Root, 2> roots_;
  uint64_t size_ = 0;
  uint64_t expired_ = 0;     // of these, by now_ms_
  uint64_t added_ = 0;       // since it was opened
  int64_t now_ms_ = 0;       // 0: the hash had no deadlines when it was opened
  int64_t recorded_ms_ = 0;  // DeadlineSummary::expired_ms, when it was opened
  // Numbers the insertions into a hash or a set. Every save adds one, so that the value changes.
  uint64_t sequence_ = 0;
};

}  // namespace kahuna::collections
