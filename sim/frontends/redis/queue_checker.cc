#include "sim/frontends/redis/queue_checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {
namespace {

class QueueChecker {
 public:
  using Complaint = std::optional<std::string>;

  explicit QueueChecker(const Transcript& transcript) : transcript_(transcript) {
    for (const Push& push : transcript.pushes)
      for (size_t i = 0; i < push.elements.size(); ++i)
        queues_[push.key].push_back(&(elements_[push.elements[i]] = {&push, i}));
  }

  Complaint check() {
    for (const Pop& pop : transcript_.pops)
      if (Complaint complaint = take(pop)) return complaint;
    for (const auto& [key, elements] : queues_)
      if (Complaint complaint = check_order(key, elements)) return complaint;
    for (const auto& [key, texts] : transcript_.destinations)
      if (Complaint complaint = check_destination(key, texts)) return complaint;
    return std::nullopt;
  }

 private:
  struct Element {
    const Push* push = nullptr;
    size_t place = 0;          // in the push
    const Pop* pop = nullptr;  // null: no reply has named it
    size_t pop_place = 0;

    bool is_ahead_of(const Element& other) const {
      return push == other.push ? place < other.place : push->call.precedes(other.push->call);
    }
    std::string text() const {
      return fmt::format("{} (pushed to {} by #{})", push->elements[place], push->key,
                         push->call.operation);
    }
  };

  // RQ1 and RQ2.
  Complaint take(const Pop& pop) {
    const uint32_t number = pop.call.operation;
    if (pop.elements.size() > pop.count) return fmt::format("#{} pops too many elements", number);
    for (size_t i = 0; i < pop.elements.size(); ++i) {
      const auto found = elements_.find(pop.elements[i]);
      if (found == elements_.end())
        return fmt::format("#{} finds {}, which was never pushed", number, pop.elements[i]);
      Element& element = found->second;
      if (element.push->key != pop.key || !names(pop, pop.key))
        return fmt::format("#{} finds {} in another queue", number, element.text());
      if (element.push->call.is_refused() || pop.call.precedes(element.push->call))
        return fmt::format("#{} finds {}, whose push was refused or later", number, element.text());
      if (element.pop)
        return fmt::format("#{} and #{} both find {}", element.pop->call.operation, number,
                           element.text());
      element.pop = &pop;
      element.pop_place = i;
    }
    return std::nullopt;
  }

  // RQ3 and RQ4.
  Complaint check_order(std::string_view key, const std::vector<const Element*>& elements) const {
    std::vector<const Pop*> emptying, unknown;
    for (const Pop& pop : transcript_.pops) {
      if (!names(pop, key) || pop.call.is_refused()) continue;
      if (!pop.call.is_done()) unknown.push_back(&pop);
      const bool takes_later_key =
          std::ranges::find(pop.keys, key) < std::ranges::find(pop.keys, pop.key);
      if (pop.call.is_done() && (pop.elements.size() < pop.count || takes_later_key))
        emptying.push_back(&pop);
    }
    std::vector<std::pair<const Pop*, const Element*>> missing;
    for (const Element* element : elements) {
      const Pop* first = nullptr;  // the first reply which shows that the element has left
      const auto note = [&](const Pop* pop) {
        if (!first || pop->call.ended < first->call.ended) first = pop;
      };
      for (const Pop* pop : emptying)
        if (element->push->call.precedes(pop->call)) note(pop);
      for (const Element* other : elements) {
        if (!other->pop || !element->is_ahead_of(*other)) continue;
        if (other->pop == element->pop && other->pop_place < element->pop_place)
          return fmt::format("#{} finds {} ahead of {}", other->pop->call.operation, other->text(),
                             element->text());
        note(other->pop);
      }
      if (first && !element->pop) missing.emplace_back(first, element);
      if (first && element->pop && first->call.precedes(element->pop->call))
        return fmt::format("#{} passes over {}, which #{} finds later", first->call.operation,
                           element->text(), element->pop->call.operation);
    }
    std::ranges::stable_sort(missing, {}, [](const auto& each) { return each.first->call.ended; });
    for (size_t i = 0; i < missing.size(); ++i) {
      const auto [first, element] = missing[i];
      size_t allowed = 0;
      for (const Pop* pop : unknown) allowed += first->call.precedes(pop->call) ? 0 : pop->count;
      if (i >= allowed)
        return fmt::format("#{} shows that {} is lost; pops of unknown outcome explain {} losses",
                           first->call.operation, element->text(), allowed);
    }
    return std::nullopt;
  }

  // RQ5.
  Complaint check_destination(const std::string& key, const std::vector<std::string>& texts) const {
    std::multiset<std::string_view> rest(texts.begin(), texts.end());
    size_t unknown = 0;
    for (const Pop& pop : transcript_.pops) {
      if (pop.destination != key || pop.call.is_refused()) continue;
      if (!pop.call.is_done()) ++unknown;
      for (const std::string& text : pop.elements)
        if (rest.erase(text) != 1)
          return fmt::format("{} does not hold {} of #{} once", key, text, pop.call.operation);
    }
    for (const std::string_view text : rest) {
      const auto found = elements_.find(text);
      // A late BLMOVE may follow the final read of its source.
      if (rest.size() > unknown || rest.count(text) > 1 || found == elements_.end() ||
          (found->second.pop && found->second.pop->count != SIZE_MAX))
        return fmt::format("{} holds {}, which no BLMOVE explains", key, text);
    }
    return std::nullopt;
  }

  static bool names(const Pop& pop, std::string_view key) {
    return std::ranges::find(pop.keys, key) != pop.keys.end();
  }

  const Transcript& transcript_;
  std::map<std::string_view, Element> elements_;
  std::map<std::string_view, std::vector<const Element*>> queues_;
};

}  // namespace

Judgement check_queues(const Transcript& transcript) {
  if (std::optional<std::string> text = QueueChecker(transcript).check())
    return violation(*std::move(text));
  return {.checked = transcript.pops.size()};
}

}  // namespace kahuna::sim::redis
