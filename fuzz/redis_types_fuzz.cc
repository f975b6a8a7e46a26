// The commands of hashes, lists, sets, sorted sets, streams and HyperLogLogs against arbitrary arguments.
//
// Input: one command a line, with spaces between its words. The word `*N` stands for 2N numbers,
// and `#N` for a text of 16N bytes, where N is a byte. The test checks:
// 1. Only the limit of memory makes a command fail without a reply.
// 2. A command that only reads, or that replies with an error, changes no key.
// 3. In the end every key is a sound stream or HyperLogLog, or a readable collection that is not empty.
#include <algorithm>
#include <map>
#include <ranges>
#include <string>
#include <vector>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/hyperloglog.h"
#include "kahuna/collections/whole_stream.h"
#include "kahuna/gateway/redis/streams/streams.h"
#include "kahuna/gateway/redis/types/types.h"
#include "runtime/check.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kCommandsMax = 40, kWordsMax = 1000, kReservedBytesMax = size_t{1} << 20;

// Unlike the database of tests/gateway, it limits the memory of a reply.
struct BoundedDatabase final : Database {
  Result<Seen> lookup(std::string_view key) override {
    const auto found = values.find(std::string(key));
    return found == values.end() ? Seen() : Seen{.exists = true, .value = found->second};
  }
  Result<> reserve(size_t bytes) override {
    reserved += bytes;
    if (reserved > kReservedBytesMax) return fail(ErrorCode::kOverloaded, "no memory");
    return {};
  }
  void put(std::string_view key, std::string_view value, std::optional<int64_t>) override {
    replace(key, value);
  }
  void replace(std::string_view key, std::string_view value) override {
    values[std::string(key)] = value;
  }
  void expire(std::string_view, std::optional<int64_t>) override {}
  void remove(std::string_view key) override { values.erase(std::string(key)); }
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
  int64_t now_ms() override { return time_ms; }

  std::map<std::string, std::string> values;
  std::map<std::pair<std::string, collections::PageId>, std::string> pages;
  size_t reserved = 0;
  uint64_t draws = 0;
  int64_t time_ms = 5000;
};

std::vector<std::string> words_of(std::string_view line) {
  std::vector<std::string> arguments;
  for (const auto part : std::views::split(line, ' ')) {
    if (arguments.size() >= kWordsMax) break;
    const std::string_view word(part.begin(), part.end());
    const size_t count = word.size() == 2 ? static_cast<uint8_t>(word[1]) : 0;
    if (count > 0 && word[0] == '*') {
      for (size_t i = 0; i < 2 * count; ++i) arguments.push_back(std::to_string(1000 + i));
    } else if (count > 0 && word[0] == '#') {
      arguments.emplace_back(16 * count, 'x');
    } else {
      arguments.emplace_back(word);
    }
  }
  return arguments;
}

void execute(std::string_view line, BoundedDatabase& db) {
  static const std::vector<Command> kCommands = [] {
    std::vector<Command> all = streams::stream_commands([] { return Now{5000}; });
    for (Command& each : collection_commands()) all.push_back(std::move(each));
    return all;
  }();
  const std::vector<std::string> arguments = words_of(line);
  if (arguments.empty()) return;
  const auto command = std::ranges::find(kCommands, arguments[0], &Command::name);
  if (command == kCommands.end() || !command->takes(arguments.size())) return;
  const auto before = db.values;
  db.reserved = 0;
  db.time_ms += 500;
  const Result<Reply> reply =
      command->run(std::vector<std::string_view>(arguments.begin(), arguments.end()), db);
  CHECK(reply || db.reserved > kReservedBytesMax);
  if (!command->writes || (reply && reply->kind == Reply::Kind::kError)) CHECK(db.values == before);
}

void check(std::string_view text) {
  BoundedDatabase db;
  for (const auto line : std::views::split(text, '\n') | std::views::take(kCommandsMax))
    execute({line.begin(), line.end()}, db);
  db.time_ms = 0;  // no field has expired
  for (const auto& [key, value] : db.values) {
    if (collections::type_of(value) == collections::Type::kString) {
      CHECK(collections::HyperLogLog::read(value));
      continue;
    }
    if (collections::type_of(value) == collections::Type::kStream) {
      const auto whole = collections::read_stream(db, key, value);
      CHECK(whole && check_stream(*whole) && whole->entries.size() == collections::size_of(value));
      continue;
    }
    auto collection = collections::Collection::open(db, key, collections::type_of(value), value);
    CHECK(collection && collection->size() > 0);
    const auto items = collection->items();
    CHECK(items && items->size() == collection->size());
  }
}

}  // namespace
}  // namespace kahuna::gateway::redis

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::gateway::redis::check({reinterpret_cast<const char*>(data), size});
  return 0;
}
