#include "kahuna/partition/indexes/tree_sizes.h"

#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::partition {
namespace {

// Further dropped trees count as live until their pages are gone.
constexpr size_t kOfferedTreesMax = 4096, kDroppedTreesMax = 32'768;

std::string_view tree_start(std::string_view page) {
  return page.substr(0, page.size() - 2 - (kPageDigits - kTreeDigits));
}

}  // namespace

Result<std::string> RecordWalk::step(PositionRange range, const RecordVisitor& visit) {
  if (budget.records == 0 || budget.bytes == 0) return std::move(range.start);
  std::string next;
  const auto take = [&](std::string_view position, const Head& head) {
    if (!budget.spend(head.value.size()) || (head.alive && !visit(position, head))) next = position;
    return next.empty();
  };
  RETURN_IF_ERROR(visit_records(engine, heads, {.range = std::move(range)}, take));
  return next;
}

void TreeSizes::on_write(std::string_view position, const Head& before, const Head& after) {
  const std::string_view start = tree_start(position);
  for (Trees* trees : {&offered_, &dropped_}) {
    const auto found = trees->find(start);
    if (found == trees->end()) continue;
    Count& its = found->second;
    if (its.cursor.empty() || position < its.cursor)
      its.bytes += after.value.size() - before.value.size();
  }
  if (before.fields.type == kDroppedTreeType && after.fields.type != kDroppedTreeType)
    dropped_.erase(std::string(start));
  on_found(position, after);
}

void TreeSizes::on_found(std::string_view position, const Head& head) {
  if (head.fields.type != kDroppedTreeType || dropped_.size() == kDroppedTreesMax) return;
  const std::string start(tree_start(position));
  if (auto counted = offered_.extract(start)) dropped_.insert(std::move(counted));
  dropped_.try_emplace(start, Count{.cursor = start});
}

Result<std::optional<uint64_t>> TreeSizes::count(RecordWalk& walk, Trees::value_type& tree) {
  Count& its = tree.second;
  if (its.cursor.empty()) return its.bytes;
  uint64_t bytes = 0;
  const auto add = [&](std::string_view, const Head& head) {
    bytes += head.value.size();
    return true;
  };
  ASSIGN_OR_RETURN(its.cursor, walk.step({its.cursor, tree.first + '\xff'}, add));
  its.bytes += bytes;
  return its.cursor.empty() ? std::optional(its.bytes) : std::nullopt;
}

Result<std::optional<uint64_t>> TreeSizes::bytes_of(RecordWalk& walk, std::string_view position,
                                                    uint64_t tree) {
  const std::string start(tree_start(position_of(page_key(key_of(position), tree, 0))));
  if (offered_.size() == kOfferedTreesMax) offered_.clear();
  return count(walk, *offered_.try_emplace(start, Count{.cursor = start}).first);
}

Result<> TreeSizes::visit_dropped(
    RecordWalk& walk, const std::function<void(std::string_view, std::optional<uint64_t>)>& visit) {
  for (Trees::value_type& tree : dropped_) {
    ASSIGN_OR_RETURN(const auto bytes, count(walk, tree));
    visit(tree.first, bytes);
  }
  return {};
}

}  // namespace kahuna::partition
