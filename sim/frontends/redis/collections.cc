#include "sim/frontends/redis/collections.h"

#include <algorithm>

namespace kahuna::sim::redis {
namespace {

// One command on a copy of a collection's elements.
class CollectionEdit {
 public:
  using Element = std::pair<std::string, std::string>;  // a member and its score
  using Elements = std::vector<Element>;

  CollectionEdit(const Command& command, Elements& elements)
      : words_(command), name_(command[0]), all_(elements) {}

  Value read() {
    if (name_ == "LLEN" || name_.ends_with("CARD")) return size();
    if (name_ == "SMEMBERS")
      return Value::list(reply_of(all_, false).items, Value::Form::kUnordered);
    if (name_ == "ZCOUNT") return Value::integer(std::ssize(by_score()));
    const bool with_scores = words_.back() == "WITHSCORES";
    if (name_.ends_with("BYSCORE")) return reply_of(limited_by_score(), with_scores);
    if (name_ == "LPOS") return position();
    if (name_ == "ZREVRANGE") std::ranges::reverse(all_);
    if (name_.ends_with("RANGE")) return reply_of(by_rank(), with_scores);
    if (name_ == "LINDEX") return at_index() ? Value::bulk(at_index()->first) : Value::nil();
    const auto found = find(words_[2]);
    if (name_ == "SISMEMBER") return Value::integer(found != all_.end());
    if (found == all_.end()) return Value::nil();
    return name_ == "ZRANK" ? Value::integer(found - all_.begin()) : Value::bulk(found->second);
  }

  Value write() {
    if (name_.contains("PUSH")) return name_.ends_with('X') && all_.empty() ? size() : push();
    if (name_.contains("POP")) return pop();
    if (name_ == "LSET") return set();
    if (name_ == "LINSERT") return insert();
    if (name_ == "LREM") return remove_equal();
    if (name_ == "LTRIM") return trim();
    if (name_ == "SADD") return add_members();
    if (name_ == "ZADD") return add_scores();
    if (name_ == "ZINCRBY") return increment();
    if (name_ == "SREM" || name_ == "ZREM") return remove_members();
    const std::span<Element> range = name_ == "ZREMRANGEBYRANK" ? by_rank() : by_score();
    const auto first = all_.begin() + (range.data() - all_.data());
    all_.erase(first, first + std::ssize(range));
    return Value::integer(std::ssize(range));
  }

 private:
  Value position() {
    int64_t left = std::abs(number(4));
    for (int64_t i = 0; i < size().number; ++i) {
      const int64_t place = number(4) < 0 ? size().number - 1 - i : i;
      if (all_[place].first == words_[2] && --left == 0) return Value::integer(place);
    }
    return Value::nil();
  }
  Value push() {
    for (const std::string& word : std::span(words_).subspan(2))
      all_.emplace(name_[0] == 'L' ? all_.begin() : all_.end(), word, "");
    return size();
  }
  Value pop() {
    const bool has_count = words_.size() > 2, has_scores = name_[0] == 'Z';
    if (all_.empty() && !has_scores) return Value::nil();
    Elements taken;
    for (int64_t left = has_count ? number(2) : 1; left > 0 && !all_.empty(); --left) {
      const auto end = name_ == "LPOP" || name_ == "ZPOPMIN" ? all_.begin() : all_.end() - 1;
      taken.push_back(*end);
      all_.erase(end);
    }
    return has_count || has_scores ? reply_of(taken, has_scores) : Value::bulk(taken[0].first);
  }
  Value set() {
    if (!at_index())
      return Value::error(all_.empty() ? "ERR no such key" : "ERR index out of range");
    at_index()->first = words_[3];
    return Value::status("OK");
  }
  Value insert() {
    const auto pivot = find(words_[3]);
    if (pivot == all_.end()) return Value::integer(all_.empty() ? 0 : -1);
    all_.emplace(words_[2] == "AFTER" ? pivot + 1 : pivot, words_[4], "");
    return size();
  }
  Value remove_equal() {
    const int64_t most = number(2) == 0 ? INT64_MAX : std::abs(number(2));
    int64_t count = 0;
    if (number(2) < 0) std::ranges::reverse(all_);
    while (count < most && erase(words_[3])) ++count;
    if (number(2) < 0) std::ranges::reverse(all_);
    return Value::integer(count);
  }
  Value trim() {
    const std::span<Element> kept = by_rank();
    all_ = Elements(kept.begin(), kept.end());
    return Value::status("OK");
  }

  Value add_members() {
    const int64_t before = std::ssize(all_);
    for (const std::string& word : std::span(words_).subspan(2))
      if (find(word) == all_.end()) all_.emplace_back(word, "");
    std::ranges::sort(all_);
    return Value::integer(std::ssize(all_) - before);
  }
  Value remove_members() {
    int64_t count = 0;
    for (const std::string& word : std::span(words_).subspan(2)) count += erase(word) ? 1 : 0;
    return Value::integer(count);
  }
  Value add_scores() {
    const int64_t before = std::ssize(all_);
    for (size_t i = 2 + words_.size() % 2; i < words_.size(); i += 2) {
      const auto found = find(words_[i + 1]);
      if (found != all_.end() && words_[2] == (number(i) < score_of(*found) ? "GT" : "LT"))
        continue;
      if (words_[2] != (found == all_.end() ? "XX" : "NX")) set_score(words_[i + 1], number(i));
    }
    return Value::integer(std::ssize(all_) - before);
  }
  Value increment() {
    const auto found = find(words_[3]);
    const int64_t score = number(2) + (found == all_.end() ? 0 : score_of(*found));
    set_score(words_[3], score);
    return Value::bulk(std::to_string(score));
  }

  static int64_t score_of(const Element& element) { return std::stoll(element.second); }
  static Value reply_of(std::span<const Element> elements, bool with_scores) {
    Value reply = Value::list({}, with_scores ? Value::Form::kPairs : Value::Form::kPlain);
    for (const auto& [member, score] : elements) {
      reply.items.push_back(Value::bulk(member));
      if (with_scores) reply.items.push_back(Value::bulk(score));
    }
    return reply;
  }

  Value size() const { return Value::integer(std::ssize(all_)); }
  int64_t number(size_t place) const { return std::stoll(words_[place]); }
  // Negative indexes count from the end.
  int64_t index(size_t place) const {
    return number(place) + (number(place) < 0 ? size().number : 0);
  }
  Element* at_index() {
    return index(2) >= 0 && index(2) < size().number ? &all_[index(2)] : nullptr;
  }
  Elements::iterator find(const std::string& member) {
    return std::ranges::find(all_, member, &Element::first);
  }
  bool erase(const std::string& member) {
    const auto found = find(member);
    if (found == all_.end()) return false;
    all_.erase(found);
    return true;
  }
  void set_score(const std::string& member, int64_t score) {
    erase(member);
    const auto place = std::ranges::partition_point(all_, [&](const Element& each) {
      return score_of(each) != score ? score_of(each) < score : each.first < member;
    });
    all_.emplace(place, member, std::to_string(score));
  }
  // Both ranges include their bounds.
  std::span<Element> by_rank() {
    const int64_t first = std::clamp<int64_t>(index(2), 0, size().number);
    return {all_.begin() + first, all_.begin() + std::clamp(index(3) + 1, first, size().number)};
  }
  std::span<Element> by_score(size_t low = 2, size_t high = 3) {
    const auto first = std::ranges::lower_bound(all_, number(low), {}, score_of);
    return {first, std::ranges::upper_bound(first, all_.end(), number(high), {}, score_of)};
  }
  std::span<Element> limited_by_score() {
    const bool is_reversed = name_.contains("REV");
    std::span<Element> range = is_reversed ? by_score(3, 2) : by_score();
    if (is_reversed) std::ranges::reverse(range);
    if (words_.size() < 7) return range;
    range = range.subspan(std::min<size_t>(number(5), range.size()));
    return range.first(std::min<size_t>(number(6), range.size()));
  }

  const Command& words_;
  const std::string& name_;
  Elements& all_;
};

}  // namespace

Value apply_to_collection(Store& store, const Command& command) {
  const std::string& key = command[1];
  const Entry* entry = store.find(key);
  CollectionEdit::Elements elements = entry ? entry->fields : CollectionEdit::Elements();
  CollectionEdit edit(command, elements);
  if (!is_write(command)) return edit.read();
  Value reply = edit.write();
  if (elements.empty()) {
    store.erase(key);
  } else if (entry && elements == entry->fields) {
    store.set_expiry(key, entry->expiry);  // a write that changes nothing may abort a WATCH
  } else {
    const char letter = command[0][0];
    Entry& changed = store.write(key);
    changed.kind = letter == 'Z' ? Kind::kSortedSet : letter == 'S' ? Kind::kSet : Kind::kList;
    changed.fields = std::move(elements);
  }
  return reply;
}

}  // namespace kahuna::sim::redis
