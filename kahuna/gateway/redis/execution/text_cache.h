// Texts by a key, which all loops of a node share. The oldest leave first.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace kahuna::gateway::redis {

template <class Key>
class TextCache {
 public:
  using Text = std::shared_ptr<const std::string>;

  TextCache(size_t count_max, size_t bytes_max) : count_max_(count_max), bytes_max_(bytes_max) {}

  void add(const Key& key, std::string text) {
    text.shrink_to_fit();  // the limit counts only its size
    const std::scoped_lock lock(mutex_);
    erase(key);
    while (!order_.empty() && (order_.size() >= count_max_ || bytes_ + text.size() > bytes_max_))
      erase(Key(order_.begin()->second));
    bytes_ += text.size();
    items_[key] = {std::make_shared<const std::string>(std::move(text)), ++added_};
    order_[added_] = key;
  }
  // Null: there is none.
  Text find(const Key& key) const {
    const std::scoped_lock lock(mutex_);
    const auto found = items_.find(key);
    return found == items_.end() ? nullptr : found->second.text;
  }
  void remove(const Key& key) {
    const std::scoped_lock lock(mutex_);
    erase(key);
  }
  void clear() {
    const std::scoped_lock lock(mutex_);
    items_.clear();
    order_.clear();
    bytes_ = 0;
  }
  size_t size() const {
    const std::scoped_lock lock(mutex_);
    return items_.size();
  }

 private:
  struct Item {
    Text text;
    uint64_t number = 0;
  };
  void erase(const Key& key) {
    const auto item = items_.extract(key);
    if (!item) return;
    bytes_ -= item.mapped().text->size();
    order_.erase(item.mapped().number);
  }

  const size_t count_max_, bytes_max_;
  mutable std::mutex mutex_;
  std::map<Key, Item> items_;
  std::map<uint64_t, Key> order_;
  uint64_t added_ = 0;
  size_t bytes_ = 0;
};

}  // namespace kahuna::gateway::redis
