// Keys in memory, where no time passes.
#pragma once

#include <map>
#include <string>

#include "kahuna/gateway/redis/commands/database.h"

namespace kahuna::gateway::redis {

class MemoryDatabase final : public Database {
 public:
  Result<Seen> lookup(std::string_view key) override {
    ++looks;
    if (broken) return fail(*broken);
    const auto found = keys.find(key);
    return found == keys.end() ? Seen() : found->second;
  }
  void put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) override {
    keys[std::string(key)] = {.exists = true, .value = std::string(value), .ttl_ms = ttl_ms};
  }
  void replace(std::string_view key, std::string_view value) override {
    keys[std::string(key)].exists = true;
    keys[std::string(key)].value = value;
  }
  void expire(std::string_view key, std::optional<int64_t> ttl_ms) override {
    if (const auto found = keys.find(key); found != keys.end()) found->second.ttl_ms = ttl_ms;
  }
  void remove(std::string_view key) override {
    if (const auto found = keys.find(key); found != keys.end()) keys.erase(found);
  }
  Result<std::string_view> read_page(std::string_view key, collections::PageId id) override {
    return pages[{std::string(key), id}];
  }
  void write_page(std::string_view key, collections::PageId id, std::string bytes) override {
    pages[{std::string(key), id}] = std::move(bytes);
  }
  void remove_page(std::string_view key, collections::PageId id) override {
    pages.erase({std::string(key), id});
  }
  uint64_t random() override { return ++draws; }

  std::map<std::pair<std::string, collections::PageId>, std::string> pages;
  uint64_t draws = 0;
  std::map<std::string, Seen, std::less<>> keys;
  std::optional<Error> broken;  // the answer of lookup()
  int looks = 0;
};

}  // namespace kahuna::gateway::redis
