#include "kahuna/gateway/etcd/codec/bolt_writer.h"

#include <utility>

namespace kahuna::gateway::etcd {
namespace {

namespace bolt = keyspace::bolt;

// The branches have keys of 17 bytes at most.
constexpr size_t kBoltPageBytes = 4096, kBoltChildren = 100;
constexpr uint64_t kFreelistPage = 2, kFirstLeafPage = 3;

template <class Struct>
std::string raw(const Struct& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

uint64_t pages_for(size_t bytes) {
  return (bytes + kBoltPageBytes - 1) / kBoltPageBytes;
}

std::string bolt_page(uint64_t id, uint16_t flags, size_t count, const std::string& content) {
  const uint64_t pages = pages_for(sizeof(bolt::PageHead) + content.size());
  std::string page = raw(bolt::PageHead{id, flags, static_cast<uint16_t>(count),
                                        static_cast<uint32_t>(pages - 1)}) +
                     content;
  page.resize(pages * kBoltPageBytes);
  return page;
}

std::string leaf_page(uint64_t id, std::span<const BoltWriter::Entries::value_type> entries,
                      uint32_t flags) {
  std::string elements;
  std::string data;
  for (const auto& [key, value] : entries) {
    const size_t offset =
        (entries.size() * sizeof(bolt::LeafElement)) - elements.size() + data.size();
    elements += raw(bolt::LeafElement{flags, static_cast<uint32_t>(offset),
                                      static_cast<uint32_t>(key.size()),
                                      static_cast<uint32_t>(value.size())});
    data.append(key).append(value);
  }
  return bolt_page(id, bolt::kLeaf, entries.size(), elements + data);
}

}  // namespace

// As in bbolt, a leaf takes two entries even if they run over.
void BoltWriter::pack(std::vector<Leaf>& leaves, std::string_view key, size_t value_bytes) {
  const size_t bytes = sizeof(bolt::LeafElement) + key.size() + value_bytes;
  if (leaves.empty() ||
      (leaves.back().entries >= 2 && leaves.back().bytes + bytes > kBoltPageBytes))
    leaves.push_back({std::string(key)});
  ++leaves.back().entries;
  leaves.back().bytes += bytes;
}

void BoltWriter::plan(std::string_view key, size_t value_bytes) {
  pack(leaves_, key, value_bytes);
}

uint64_t BoltWriter::append_leaf(std::span<const Entries::value_type> entries, uint32_t flags) {
  const std::string page = leaf_page(pages_, entries, flags);
  last_pages_ += page;
  return std::exchange(pages_, pages_ + pages_for(page.size()));
}

uint64_t BoltWriter::append_branches(std::vector<Child> children) {
  if (children.empty()) return append_leaf({}, 0);
  while (children.size() > 1) {
    std::vector<Child> parents;
    for (std::span<const Child> rest = children; !rest.empty();) {
      // bbolt needs two children in every branch.
      const auto some = rest.first(rest.size() <= kBoltChildren + 1 ? rest.size() : kBoltChildren);
      std::string elements;
      std::string keys;
      for (const auto& [key, page] : some) {
        const size_t offset =
            (some.size() * sizeof(bolt::BranchElement)) - elements.size() + keys.size();
        elements += raw(bolt::BranchElement{static_cast<uint32_t>(offset),
                                            static_cast<uint32_t>(key.size()), page});
        keys += key;
      }
      last_pages_ += bolt_page(pages_, bolt::kBranch, some.size(), elements + keys);
      parents.push_back({some[0].first_key, pages_++});
      rest = rest.subspan(some.size());
    }
    children = std::move(parents);
  }
  return children[0].page;
}

uint64_t BoltWriter::append_bucket(const Entries& entries) {
  std::vector<Leaf> leaves;
  for (const auto& [key, value] : entries) pack(leaves, key, value.size());
  std::vector<Child> children;
  std::span rest = entries;
  for (const Leaf& leaf : leaves) {
    children.push_back({leaf.first_key, append_leaf(rest.first(leaf.entries), 0)});
    rest = rest.subspan(leaf.entries);
  }
  return append_branches(std::move(children));
}

std::string BoltWriter::begin(const std::string& streamed, std::map<std::string, Entries> buckets) {
  next_streamed_page_ = pages_ = kFirstLeafPage;
  std::vector<Child> children;
  children.reserve(leaves_.size());
  for (Leaf& leaf : leaves_)
    children.push_back(
        {std::move(leaf.first_key), std::exchange(pages_, pages_ + pages_for(leaf.bytes))});
  const uint64_t streamed_root = append_branches(std::move(children));
  buckets[streamed];
  Entries roots;
  for (const auto& [name, entries] : buckets)
    roots.emplace_back(
        name, raw(bolt::Bucket{name == streamed ? streamed_root : append_bucket(entries)}));
  bolt::Meta meta{.page_bytes = kBoltPageBytes,
                  .root = {append_leaf(roots, bolt::kIsBucket)},
                  .freelist = kFreelistPage};
  meta.pages = pages_;
  std::string first;
  for (; meta.transaction < 2; ++meta.transaction) {
    meta.checksum = meta.sum();
    first += bolt_page(meta.transaction, bolt::kMeta, 0, raw(meta));
  }
  return first + bolt_page(kFreelistPage, bolt::kFreelist, 0, "");
}

uint64_t BoltWriter::file_bytes() const {
  return pages_ * kBoltPageBytes;
}

bool BoltWriter::add(std::string key, std::string value, std::string& out) {
  if (next_leaf_ == leaves_.size()) return false;
  waiting_.emplace_back(std::move(key), std::move(value));
  if (waiting_.size() < leaves_[next_leaf_].entries) return true;
  const std::string page = leaf_page(next_streamed_page_, std::exchange(waiting_, {}), 0);
  out += page;
  next_streamed_page_ += pages_for(page.size());
  return pages_for(page.size()) == pages_for(leaves_[next_leaf_++].bytes);
}

std::string BoltWriter::finish() {
  return next_leaf_ == leaves_.size() ? std::move(last_pages_) : "";
}

}  // namespace kahuna::gateway::etcd
