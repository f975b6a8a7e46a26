#include "sim/frontends/redis/model/collections.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/frontends/redis/model/arguments.h"

namespace kahuna::sim::redis {
namespace {

// One command on a copy of a collection's elements.
class CollectionEdit {
 public:
  CollectionEdit(const Command& command, Elements& elements)
      : words_(command), name_(command[0]), all_(elements) {}

  Value read() {
    if (name_ == "LLEN" || name_.ends_with("CARD")) return size();
    if (name_ == "SMEMBERS")
      return Value::list(elements_reply(all_, false).items, Value::Form::kUnordered);
    if (name_.ends_with("COUNT")) return Value::integer(std::ssize(range()));
    if (name_ == "LPOS") return position();
    if (is_reversed()) std::ranges::reverse(all_);
    if (name_.contains("RANGE"))
      return elements_reply(words_.limited(range()), words_.has("WITHSCORES"));
    if (name_ == "LINDEX") return at_index() ? Value::bulk(at_index()->first) : Value::nil();
    if (name_ != "SMISMEMBER" && name_ != "ZMSCORE") return look_up(words_[2]);
    Value replies = Value::list({});
    for (const std::string& member : words_.from(2)) replies.items.push_back(look_up(member));
    return replies;
  }

  Value write() {
    if (name_.contains("PUSH")) return name_.ends_with('X') && all_.empty() ? size() : push();
    if (name_.contains("POP")) return pop();
    if (name_ == "LSET") return set();
    if (name_ == "LINSERT") return insert();
    if (name_ == "LREM") return remove_equal();
    if (name_ == "LTRIM") return trim();
    if (name_ == "SADD") return add_members();
    if (name_ == "ZADD" || name_ == "ZINCRBY") return add_scores();
    if (name_ == "SREM" || name_ == "ZREM") return remove_members();
    const std::span<Element> removed = range();
    const auto first = all_.begin() + (removed.data() - all_.data());
    all_.erase(first, first + std::ssize(removed));
    return Value::integer(std::ssize(removed));
  }

 private:
  Value look_up(const std::string& member) {
    const auto found = find(member);
    if (name_.ends_with("ISMEMBER")) return Value::integer(found != all_.end());
    if (found == all_.end()) return Value::nil();
    const Value rank = Value::integer(found - all_.begin()), score = Value::bulk(found->second);
    if (words_.has("WITHSCORE")) return Value::list({rank, score});
    return name_.ends_with("RANK") ? rank : score;
  }
  Value position() {
    const int64_t rank = words_.number_after("RANK", 1), count = words_.limit_after("COUNT", 1);
    const int64_t compared = std::min(size().number, words_.limit_after("MAXLEN"));
    std::vector<Value> places;
    for (int64_t i = 0, found = 0; i < compared && std::ssize(places) < count; ++i) {
      const int64_t place = rank < 0 ? size().number - 1 - i : i;
      if (all_[place].first != words_[2]) continue;
      if (++found >= std::abs(rank)) places.push_back(Value::integer(place));
    }
    if (words_.has("COUNT")) return Value::list(std::move(places));
    return places.empty() ? Value::nil() : places[0];
  }
  Value push() {
    for (const std::string& word : words_.from(2))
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
    return has_count || has_scores ? elements_reply(taken, has_scores)
                                   : Value::bulk(taken[0].first);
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
    for (const std::string& word : words_.from(2))
      if (find(word) == all_.end()) all_.emplace_back(word, "");
    std::ranges::sort(all_);
    return Value::integer(std::ssize(all_) - before);
  }
  Value remove_members() {
    int64_t count = 0;
    for (const std::string& word : words_.from(2)) count += erase(word) ? 1 : 0;
    return Value::integer(count);
  }
  Value add_scores() {
    const bool increments = name_ == "ZINCRBY" || words_.has("INCR");
    const bool only_new = words_.has("NX"), only_old = words_.has("XX"),
               counts_changes = words_.has("CH");
    const bool only_up = words_.has("GT"), only_down = words_.has("LT");
    size_t i = 2;
    while (words_[i][0] >= 'A' && words_[i][0] <= 'Z') ++i;
    int64_t count = 0;
    for (; i < words_.size(); i += 2) {
      const auto found = find(words_[i + 1]);
      const bool is_new = found == all_.end();
      const double before = is_new ? 0 : score_of(*found);
      const double score = std::stod(words_[i]) + (increments ? before : 0);
      if (is_new ? only_old
                 : only_new || (only_up && score <= before) || (only_down && score >= before))
        continue;
      set_score(words_[i + 1], score);
      if (increments) return Value::bulk(score_text(score));
      if (is_new || (counts_changes && score != before)) ++count;
    }
    return increments ? Value::nil() : Value::integer(count);
  }

  Value size() const { return Value::integer(std::ssize(all_)); }
  int64_t number(size_t place) const { return words_.number(place); }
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
  void set_score(const std::string& member, double score) {
    erase(member);
    const auto place = std::ranges::partition_point(all_, [&](const Element& each) {
      return score_of(each) != score ? score_of(each) < score : each.first < member;
    });
    all_.emplace(place, member, score_text(score));
  }
  std::span<Element> by_rank() {
    const int64_t first = std::clamp<int64_t>(index(2), 0, size().number);
    return {all_.begin() + first, all_.begin() + std::clamp(index(3) + 1, first, size().number)};
  }
  bool is_reversed() const { return name_.contains("REV") || words_.has("REV"); }
  // The elements are in the command's direction.
  std::span<Element> range() {
    const bool by_name = name_.contains("LEX") || words_.has("BYLEX");
    if (!by_name && name_ != "ZCOUNT" && !name_.ends_with("SCORE") && !words_.has("BYSCORE"))
      return by_rank();
    const auto order = [&](const Element& element, const std::string& bound) {
      const std::partial_ordering forward = compare(element, bound, by_name);
      return is_reversed() ? std::is_lt(forward) <=> std::is_gt(forward) : forward;
    };
    const std::string &start = words_[2], &stop = words_[3];
    const auto first = std::ranges::partition_point(all_, [&](const Element& each) {
      return start[0] == '(' ? std::is_lteq(order(each, start)) : std::is_lt(order(each, start));
    });
    const auto end = std::partition_point(first, all_.end(), [&](const Element& each) {
      return stop[0] == '(' ? std::is_lt(order(each, stop)) : std::is_lteq(order(each, stop));
    });
    return {first, end};
  }
  static std::partial_ordering compare(const Element& element, const std::string& bound,
                                       bool by_name) {
    if (!by_name) return score_of(element) <=> std::stod(bound.substr(bound[0] == '(' ? 1 : 0));
    if (bound == "-") return std::partial_ordering::greater;
    if (bound == "+") return std::partial_ordering::less;
    return element.first <=> bound.substr(1);
  }

  const Arguments words_;
  const std::string& name_;
  Elements& all_;
};

}  // namespace

Elements elements_at(const Store& store, const std::string& key) {
  return store.find(key) ? store.find(key)->fields : Elements();
}

Value elements_reply(std::span<const Element> elements, bool with_scores) {
  Value reply = Value::list({}, with_scores ? Value::Form::kPairs : Value::Form::kPlain);
  for (const auto& [member, score] : elements) {
    reply.items.push_back(Value::bulk(member));
    if (with_scores) reply.items.push_back(Value::bulk(score));
  }
  return reply;
}

double score_of(const Element& element) {
  return element.second.empty() ? 1 : std::stod(element.second);
}

std::string score_text(double score) {
  return score == 0 ? "0" : fmt::format("{}", score);
}

Value apply_to_collection(Store& store, const Command& command) {
  const std::string& key = command[1];
  const Entry* entry = store.find(key);
  Elements elements = elements_at(store, key);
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
