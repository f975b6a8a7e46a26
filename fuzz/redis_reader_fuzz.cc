// The reader of Redis' protocol against arbitrary bytes.
//
// Input: the first byte seeds the cuts; the rest is what a client sends. The test checks:
// 1. The same bytes give the same requests and the same verdict however they are cut.
// 2. Requests written again, as arrays, are read as they were.
// 3. The memory of the reader grows with the bytes that have come, not with those that are announced.
#include <string>
#include <vector>

#include "kahuna/gateway/redis/protocol/reader.h"
#include "runtime/check.h"
#include "runtime/random.h"

namespace kahuna::gateway::redis {
namespace {

struct Outcome {
  std::vector<std::vector<std::string>> requests;  // without words: one that was too large
  std::string error;                               // empty: the client may go on
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

Outcome read(std::string_view text, RandomStream* cuts) {
  Outcome outcome;
  Reader reader;
  const size_t sent = text.size();
  while (!text.empty()) {
    const size_t size = cuts ? cuts->between(1, std::min<size_t>(text.size(), 64)) : text.size();
    // Bytes that the reader still needs after keep() must be its own.
    const std::string piece(text.substr(0, size));
    text.remove_prefix(size);
    reader.add(as_bytes(piece));
    while (true) {
      const Result<Reader::Found> found = reader.next();
      if (!found) {
        outcome.error = found.error().text;
        CHECK(!outcome.error.empty());
        return outcome;
      }
      if (*found == Reader::Found::kNothing) break;
      auto& args = outcome.requests.emplace_back();
      if (*found == Reader::Found::kTooLarge) {
        CHECK(!reader.refusal().empty());
        continue;
      }
      CHECK(!reader.args().empty());
      args.assign(reader.args().begin(), reader.args().end());
    }
    reader.keep();
    CHECK_LE(reader.kept_bytes(), 2 * sent + 64);
  }
  return outcome;
}

std::string write(const std::vector<std::string>& args) {
  std::string text = "*" + std::to_string(args.size()) + "\r\n";
  for (const std::string& arg : args)
    text += "$" + std::to_string(arg.size()) + "\r\n" + arg + "\r\n";
  return text;
}

void check(std::string_view text, uint64_t seed) {
  Outcome whole = read(text, nullptr);
  RandomStream cuts(seed, "fuzz.cuts");
  CHECK(whole == read(text, &cuts));
  std::erase_if(whole.requests, [](const auto& args) { return args.empty(); });
  std::string plain;
  for (const auto& args : whole.requests) plain += write(args);
  const Outcome again = read(plain, nullptr);
  CHECK(again.requests == whole.requests && again.error.empty());
}

}  // namespace
}  // namespace kahuna::gateway::redis

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  kahuna::gateway::redis::check({reinterpret_cast<const char*>(data) + 1, size - 1}, data[0]);
  return 0;
}
