#include "kahuna/collections/collection.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "kahuna/collections/encoding.h"
#include "kahuna/collections/format.h"
#include "kahuna/collections/paged_string.h"
#include "runtime/check.h"
#include "runtime/random.h"

namespace kahuna::collections {
namespace {

using namespace std::string_literals;

constexpr Type kTypes[] = {Type::kHash, Type::kList, Type::kSet, Type::kSortedSet};

// One key. Like a partition, it drops a tree when the value no longer names it.
struct StoredKey final : Storage {
  explicit StoredKey(Type of) : type(of) {}

  Result<std::string_view> read_page(std::string_view, PageId id) override {
    read.insert(id);
    const auto found = pages.find(id);
    // A new buffer each time, so that a sanitizer sees a view that is kept too long.
    lent = found == pages.end() ? std::string() : std::string(found->second);
    return lent;
  }
  void write_page(std::string_view, PageId id, std::string bytes) override {
    CHECK(!bytes.empty() && bytes.size() <= kStoredBytesMax);
    ++writes;
    pages[id] = std::move(bytes);
  }
  void remove_page(std::string_view, PageId id) override {
    ++writes;
    pages.erase(id);
  }
  uint64_t random() override { return ++draws; }
  int64_t now_ms() override { return clock_ms; }

  Collection open() {
    read.clear();
    writes = 0;
    return Collection::open(*this, "key", type, value).value();
  }
  void save(Collection& collection) {
    EXPECT_EQ(writes, 0U);
    value = collection.save().value();
    const uint64_t tree = read_header(value).value_or(Header{}).tree;
    std::erase_if(pages, [&](const auto& page) { return page.first.tree != tree; });
  }
  Item numbered(size_t number) const {
    return {"element " + std::to_string(number), type == Type::kHash ? "value" : "",
            type == Type::kSortedSet ? static_cast<double>(number) : 0};
  }
  void fill(size_t count) {
    Collection collection = open();
    for (size_t i = 0; i < count; ++i) ASSERT_TRUE(collection.put(numbered(i).view()));
    save(collection);
  }

  Type type;
  std::string value, lent;
  std::map<PageId, std::string> pages;
  std::set<PageId> read;  // since open()
  size_t writes = 0;      // likewise
  uint64_t draws = 0;
  int64_t clock_ms = 0;
};

// Applies random operations to a collection and to a vector in the order of items().
class Model {
 public:
  Model(Type type, uint64_t seed) : key(type), type_(type), random_(seed, "collections") {}

  void command(bool grows) {
    Collection collection = key.open();
    for (uint64_t left = random_.between(1, random_.below(8) == 0 ? 40 : 3); left > 0; --left) {
      if (items.empty() || random_.below(10) < (grows ? 8U : 2U))
        add(collection);
      else
        remove(collection, grows);
      ASSERT_EQ(collection.size(), items.size());
    }
    key.save(collection);
    ASSERT_EQ(size_of(key.value), items.size());
  }

  void check() {
    Collection collection = key.open();
    ASSERT_TRUE(collection.items().value() == items);
    if (type_ != Type::kList) check_scan(collection);
    EXPECT_EQ(key.read.size(), key.pages.size()) << "a page has leaked";
    if (items.empty()) return;
    const size_t at = random_.below(items.size());
    if (type_ != Type::kList) {
      EXPECT_TRUE(Item::of(collection.find(items[at].name).value().value()) == items[at]);
    }
    if (type_ == Type::kSortedSet) {
      EXPECT_EQ(collection.rank(items[at].score, items[at].name).value(), at);
    }
    if (!is_ranked()) return;
    size_t next = at + 1;
    EXPECT_TRUE(collection.visit(0, at + 1, Direction::kBackward, [&](const Element& element) {
      return Item::of(element) == items[--next];
    }));
    EXPECT_EQ(next, 0U);
  }

  StoredKey key;
  std::vector<Item> items;

 private:
  bool is_ranked() const { return type_ == Type::kList || type_ == Type::kSortedSet; }
  auto place(size_t rank) { return items.begin() + static_cast<ptrdiff_t>(rank); }
  // Long names share their beginning, which makes long separators.
  std::string text() {
    const size_t size = random_.below(20) == 0 ? random_.below(3000) : random_.below(60);
    return std::string(size, 'x') + "n" + std::to_string(random_.below(100));
  }

  void add(Collection& collection) {
    Item item{.name = text()};
    const size_t at = random_.below(items.size() + 1);
    if (type_ == Type::kList) return add_to_list(collection, item, at);
    if (at < items.size() && random_.below(4) == 0) item.name = items[at].name;
    if (type_ == Type::kHash) item.value = text();
    if (type_ == Type::kSortedSet) item.score = static_cast<double>(random_.below(9)) / 2 - 2;
    auto found = std::ranges::find(items, item.name, &Item::name);
    EXPECT_EQ(collection.put(item.view()).value(), found == items.end() || *found != item);
    if (found != items.end()) found = items.erase(found);
    if (type_ == Type::kSortedSet)
      found = std::ranges::partition_point(items, [&](const Item& other) {
        return std::tie(other.score, other.name) < std::tie(item.score, item.name);
      });
    items.insert(found, item);
  }

  void add_to_list(Collection& collection, const Item& item, size_t at) {
    const uint64_t choice = random_.below(4);
    if (choice == 0 && at < items.size()) {
      EXPECT_TRUE(collection.replace_at(at, item.name));
      items[at] = item;
      return;
    }
    at = choice == 1 ? 0 : choice == 2 ? items.size() : at;
    EXPECT_TRUE(collection.insert_at(at, item.name));
    items.insert(place(at), item);
  }

  void remove(Collection& collection, bool grows) {
    const size_t at = random_.below(items.size());
    if (type_ != Type::kList && (!is_ranked() || random_.below(2) == 0)) {
      EXPECT_TRUE(collection.erase(items[at].name).value());
      EXPECT_FALSE(collection.erase(items[at].name).value());
      items.erase(place(at));
      return;
    }
    const size_t count = grows || random_.below(40) > 0 ? 1 : random_.between(1, items.size() - at);
    if (count > 1 && type_ == Type::kList && random_.below(3) == 0) {
      EXPECT_TRUE(collection.keep_only(at, count));
      items = std::vector(place(at), place(at + count));
      return;
    }
    EXPECT_TRUE(collection.erase_at(at, count));
    items.erase(place(at), place(at + count));
  }

  void check_scan(Collection& collection) {
    std::multiset<std::string> seen, wanted;
    const auto add_name = [&](const Element& element) {
      seen.emplace(element.name);
      return true;
    };
    uint64_t cursor = 0;
    do {
      cursor = collection.scan(cursor, 25, add_name).value();
    } while (cursor != 0);
    for (const Item& item : items) wanted.insert(item.name);
    EXPECT_TRUE(seen == wanted);
    // The scan of a small sorted set does not read its second tree.
    if (items.size() > 128) return;
    for (const Item& item : items) EXPECT_TRUE(collection.find(item.name).value());
  }

  Type type_;
  RandomStream random_;
};

TEST(Collection, FollowsAModelThroughGrowthAndShrinkage) {
  for (const Type type : kTypes) {
    uint64_t seed = 0, height = 0;
    for (const size_t peak : {8, 8, 8, 30, 30, 150, 150, 1000}) {
      SCOPED_TRACE(std::string(name_of(type)) + ", seed " + std::to_string(++seed));
      Model model(type, seed);
      for (const bool grows : {true, false}) {
        for (size_t i = 0; grows ? model.items.size() < peak : !model.items.empty(); ++i) {
          model.command(grows);
          if (i % (1 + peak / 10) == 0) model.check();
          if (HasFailure()) return;
          height =
              std::max(height, read_header(model.key.value).value_or(Header{}).roots[0].height);
        }
      }
      EXPECT_EQ(model.key.value, "");
    }
    EXPECT_GE(height, 2U);
  }
}

TEST(Collection, OneElementTouchesFewPages) {
  for (const Type type : kTypes) {
    StoredKey key(type);
    key.fill(5000);
    ASSERT_GT(key.pages.size(), 60U);
    const size_t pages_max = type == Type::kSortedSet ? 12 : 6;
    for (size_t i = 0; i < 600; ++i) {
      Collection collection = key.open();
      if (i % 2 == 0)
        ASSERT_TRUE(collection.put(key.numbered(5000 + i).view()));
      else if (type == Type::kList)
        ASSERT_TRUE(collection.erase_at(0, 1));
      else
        ASSERT_TRUE(collection.erase(key.numbered(i / 2).name).value());
      key.save(collection);
      ASSERT_LE(key.read.size(), pages_max) << name_of(type);
      ASSERT_LE(key.writes, pages_max) << name_of(type);
      ASSERT_LE(key.value.size(), 2 * kFlatBytesMax);
    }
  }
}

TEST(Collection, LargeElementsLieInPartsThatGoWithThem) {
  const std::string large(kStoredBytesMax + 100, 'x');
  for (const Type type : kTypes) {
    StoredKey key(type);
    key.fill(100);
    std::vector<Item> items = key.open().items().value();
    for (const char last : {'a', 'b', 'c'}) {
      Collection collection = key.open();
      items.push_back({large + last, "", type == Type::kSortedSet ? 100.0 : 0});
      ASSERT_TRUE(collection.put(items.back().view()));
      key.save(collection);
    }
    key.value = copy(key, "key", key.value, "other").value();
    for (; items.size() > 100; items.pop_back()) {
      Collection collection = key.open();
      ASSERT_TRUE(collection.items().value() == items);
      ASSERT_TRUE(type == Type::kList ? collection.erase_at(items.size() - 1, 1).has_value()
                                      : collection.erase(items.back().name).value());
      key.save(collection);
    }
    EXPECT_LT(key.pages.size(), kStoredBytesMax / kPartBytes) << name_of(type);
    EXPECT_EQ(key.open().put({.name = std::string(kElementBytesMax + 1, 'x')}).error().code,
              ErrorCode::kTooLarge);
  }
}

TEST(Collection, ASmallElementDoesNotRewriteItsLargeNeighbour) {
  StoredKey key(Type::kHash);
  const std::string large(2 * kStoredBytesMax, 'x');
  for (size_t i = 0; i < 20; ++i) {
    Collection collection = key.open();
    ASSERT_TRUE(collection.put({std::to_string(i), i == 0 ? large : "small"}));
    key.save(collection);
    EXPECT_TRUE(i == 0 || key.writes <= 2) << i;
  }
}

TEST(StoredString, FollowsAStringAcrossItsPages) {
  RandomStream random(1, "string");
  StoredKey key(Type::kString);
  std::string model(kStoredBytesMax - 50'000, 'm');
  key.value = write_string(key, "key", model);
  for (int i = 0; i < 60; ++i) {
    const std::string bytes(random.below(40'000), static_cast<char>('a' + i));
    const size_t at = model.size() - 60'000 + random.below(90'000);
    model.resize(std::max(model.size(), at + bytes.size()));
    model.replace(at, bytes.size(), bytes);
    key.read.clear();
    StoredString text = StoredString::open(key, "key", key.value).value();
    ASSERT_TRUE(text.write(at, bytes));
    ASSERT_TRUE(text.read(at - 5, 50'000).value() == model.substr(at - 5, 50'000));
    EXPECT_LE(key.read.size(), 6U);
    key.value = text.save();
  }
  ASSERT_TRUE(is_paged_string(key.value));
  EXPECT_TRUE(read_string(key, "key", key.value).value() == model);
  key.pages.erase(key.pages.begin());
  EXPECT_EQ(read_string(key, "key", key.value).error().code, ErrorCode::kInvalid);
}

TEST(Collection, ExpiredFieldsStayAbsentForASlowerClock) {
  constexpr int64_t kDeadlineMs = 1'800'000'000'000;
  StoredKey key(Type::kHash);
  key.clock_ms = kDeadlineMs - 100;
  key.fill(500);
  Collection hash = key.open();
  for (size_t i = 0; i < 400; ++i)
    ASSERT_TRUE(hash.set_deadline(key.numbered(i).name, kDeadlineMs));
  EXPECT_EQ(hash.has_unrecorded_expiry(), false);
  key.save(hash);

  key.clock_ms = kDeadlineMs + 50;
  hash = key.open();
  EXPECT_EQ(hash.has_unrecorded_expiry(), true);
  key.save(hash);

  key.clock_ms = kDeadlineMs - 100;
  hash = key.open();
  EXPECT_EQ(hash.size(), 100U);
  EXPECT_GT(hash.expired_fields(), 0U);
  EXPECT_EQ(hash.has_unrecorded_expiry(), false);
  // By this clock, the new deadline lies in the future.
  ASSERT_TRUE(hash.set_deadline(key.numbered(499).name, kDeadlineMs - 50));
  key.save(hash);
  EXPECT_EQ(key.open().size(), 100U);
}

TEST(Collection, CopyHasItsOwnPages) {
  for (const Type type : kTypes) {
    StoredKey key(type);
    key.fill(500);
    const std::vector<Item> items = key.open().items().value();
    const auto old_pages = key.pages;
    key.value = copy(key, "key", key.value, "other").value();
    for (const auto& [id, bytes] : old_pages) key.pages.erase(id);
    EXPECT_EQ(key.pages.size(), old_pages.size());
    EXPECT_TRUE(key.open().items().value() == items);
  }
}

Result<> read_and_change(StoredKey& key, uint64_t choice) {
  ASSIGN_OR_RETURN(Collection collection, Collection::open(key, "key", key.type, key.value));
  const bool is_ranked = key.type == Type::kList || key.type == Type::kSortedSet;
  if (choice == 0) RETURN_IF_ERROR(collection.items());
  if (choice == 1) RETURN_IF_ERROR(copy(key, "key", key.value, "other"));
  if (choice == 2 && is_ranked) RETURN_IF_ERROR(collection.erase_at(0, collection.size() / 2));
  for (size_t i = 0; i < 30; ++i) {
    RETURN_IF_ERROR(collection.put(key.numbered(1000 + i).view()));
    if (key.type != Type::kList) RETURN_IF_ERROR(collection.erase(key.numbered(3 * i).name));
  }
  RETURN_IF_ERROR(collection.save());
  return {};
}

TEST(Collection, DamageIsAnError) {
  RandomStream random(1, "damage");
  for (const Type type : kTypes) {
    StoredKey whole(type);
    whole.fill(300);
    size_t errors = 0;
    for (int round = 0; round < 300; ++round) {
      StoredKey key = whole;
      const auto any_page = [&]() -> std::string& {
        return std::next(key.pages.begin(), random.below(key.pages.size()))->second;
      };
      std::string& bytes = round % 2 == 0 ? key.value : any_page();
      const size_t at = random.below(bytes.size());
      switch (random.below(4)) {
        case 0: bytes.resize(at); break;
        case 1: bytes = any_page(); break;
        default: bytes[at] = static_cast<char>(random.below(256));
      }
      const Result<> done = read_and_change(key, random.below(4));
      if (done) continue;
      ++errors;
      EXPECT_EQ(done.error().code, ErrorCode::kInvalid) << done.error().text;
    }
    EXPECT_GT(errors, 50U);
  }
}

TEST(Collection, MissingPageIsAnError) {
  StoredKey key(Type::kList);
  key.fill(300);
  key.pages.erase(key.pages.begin());
  EXPECT_EQ(key.open().items().error().code, ErrorCode::kInvalid);
}

TEST(Collection, KeepsTheFormatOfReleasedHashes) {
  StoredKey key(Type::kHash);
  const std::string released = "\xff\0kahuna hash 1\0\1\0\0\0z\2\0\0\0xy\1\0\0\0k\0\0\0\0"s;
  key.value = released;
  Collection collection = key.open();
  EXPECT_TRUE(collection.items().value() == (std::vector<Item>{{"z", "xy"}, {"k", ""}}));
  key.save(collection);
  EXPECT_EQ(key.value, released);
}

TEST(Collection, ALargeFlatHashGetsPagesWithItsNextWrite) {
  StoredKey paged(Type::kHash), key(Type::kHash);
  paged.fill(500);
  const std::vector<Item> items = paged.open().items().value();
  key.value = kHashBegin;
  for (const Item& item : items)
    for (const std::string& text : {item.name, item.value}) {
      add_little_endian(key.value, text.size(), 4);
      key.value += text;
    }
  EXPECT_TRUE(key.open().items().value() == items);
  key.fill(1);
  EXPECT_FALSE(key.pages.empty());
  EXPECT_TRUE(key.open().items().value() == items);
}

}  // namespace
}  // namespace kahuna::collections
