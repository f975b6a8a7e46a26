// The reader of HTTP/1.1 against arbitrary bytes.
//
// Input: the first byte seeds the cuts; the rest is what a client sends. The test checks:
// 1. The same bytes give the same requests and the same verdict however they are cut.
// 2. Requests written again, in the plainest form, are read as they were: no reader behind ours can
//    find other requests in them.
#include <string>

#include "net/codec/http/h1.h"
#include "runtime/check.h"
#include "runtime/random.h"

namespace kahuna::gateway::http {
namespace {

struct Request {
  Head head;
  std::string body;
  bool is_whole = false;
};

struct Outcome {
  std::vector<Request> requests;
  bool is_sound = true;
};

Outcome read(std::string_view text, RandomStream* cuts) {
  Outcome outcome;
  H1Reader reader;
  while (!text.empty()) {
    const size_t size = cuts ? cuts->between(1, std::min<size_t>(text.size(), 64)) : text.size();
    reader.add(as_bytes(text.substr(0, size)));
    text.remove_prefix(size);
    for (;;) {
      auto event = reader.next();
      outcome.is_sound = event.has_value();
      if (!event) return outcome;
      if (!*event) break;
      using Kind = H1Reader::Event::Kind;
      if ((*event)->kind == Kind::kHead)
        outcome.requests.push_back({.head = std::move((*event)->head)});
      else if ((*event)->kind == Kind::kBody)
        outcome.requests.back().body += (*event)->body;
      else
        outcome.requests.back().is_whole = true;
    }
  }
  return outcome;
}

std::string write(const Request& request) {
  const Head& head = request.head;
  std::string text = head.method + " " + head.path + (head.query.empty() ? "" : "?" + head.query) +
                     (head.version == 10 ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n");
  for (const Header& header : head.headers)
    if (header.name != "content-length" && header.name != "transfer-encoding")
      text += header.name + ": " + header.value + "\r\n";
  return text + "content-length: " + std::to_string(request.body.size()) + "\r\n\r\n" +
         request.body;
}

void check_same(const Outcome& a, const Outcome& b) {
  CHECK_EQ(a.requests.size(), b.requests.size());
  for (size_t i = 0; i < a.requests.size(); ++i) {
    const Request &one = a.requests[i], &other = b.requests[i];
    CHECK(one.head.method == other.head.method && one.head.path == other.head.path);
    CHECK(one.head.query == other.head.query && one.head.version == other.head.version);
    CHECK(one.body == other.body);
    CHECK_EQ(one.is_whole, other.is_whole);
  }
}

void check(std::string_view text, uint64_t seed) {
  Outcome whole = read(text, nullptr);
  RandomStream cuts(seed, "fuzz.cuts");
  const Outcome pieces = read(text, &cuts);
  check_same(whole, pieces);
  CHECK_EQ(whole.is_sound, pieces.is_sound);
  std::string plain;
  std::erase_if(whole.requests, [](const Request& each) {
    return !each.is_whole || each.head.headers.size() >= kHeadersMax;
  });
  for (const Request& each : whole.requests) plain += write(each);
  check_same(whole, read(plain, nullptr));
}

}  // namespace
}  // namespace kahuna::gateway::http

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  kahuna::gateway::http::check({reinterpret_cast<const char*>(data) + 1, size - 1}, data[0]);
  return 0;
}
