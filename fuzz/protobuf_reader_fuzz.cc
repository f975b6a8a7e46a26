// The messages of gRPC calls against arbitrary bytes: their frames, and the protobuf in them.
//
// Input: the first byte seeds the cuts; the rest is the body of a call. The test checks:
// 1. The same bytes give the same messages and the same verdict however they are cut.
// 2. The fields of a message, written again, are read as they were.
// 3. A message whose end is missing shows no field that the whole one does not have.
// 4. Keys that are read from a request are written to a reply whole.
#include <algorithm>
#include <string>
#include <vector>

#include "kahuna/gateway/grpc/entries.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "runtime/check.h"
#include "runtime/random.h"

namespace kahuna::gateway::grpc {
namespace {

constexpr int kDepthMax = 4;

struct Outcome {
  std::vector<Message> messages;
  bool is_sound = true;
};

Outcome read(std::string_view text, RandomStream* cuts) {
  Outcome outcome;
  FrameReader reader;
  while (!text.empty()) {
    const size_t size = cuts ? cuts->between(1, std::min<size_t>(text.size(), 64)) : text.size();
    reader.add(as_bytes(text.substr(0, size)));
    text.remove_prefix(size);
    for (;;) {
      auto message = reader.next();
      outcome.is_sound = message.has_value();
      if (!message) return outcome;
      if (!*message) break;
      outcome.messages.push_back(std::move(**message));
    }
  }
  return outcome;
}

void check_rewritten(const Fields& fields) {
  Writer writer;
  for (Number number = 1; number <= Fields::kNumberMax; ++number)
    writer.optional_number(number, fields.optional_number(number))
        .optional_text(number, fields.optional_text(number));
  const std::string bytes = writer.take();
  const Fields again(bytes);
  CHECK(again.is_valid());
  for (Number number = 1; number <= Fields::kNumberMax; ++number) {
    CHECK(again.optional_number(number) == fields.optional_number(number));
    CHECK(again.optional_text(number) == fields.optional_text(number));
    const std::vector<int64_t> values = fields.numbers(number);
    const std::string packed = Writer().numbers(number, values).take();
    CHECK(Fields(packed).numbers(number) == values);
  }
}

void check_cut(std::string_view bytes, const Fields& whole, RandomStream& cuts) {
  const Fields cut(bytes.substr(0, cuts.below(bytes.size() + 1)), /*is_cut=*/true);
  CHECK(cut.is_valid());
  for (Number number = 1; number <= Fields::kNumberMax; ++number) {
    const auto text = cut.optional_text(number);
    const auto all = whole.all(number);
    CHECK(!text || std::ranges::find(all, *text) != all.end());
  }
}

void check_entry(const Fields& request) {
  using In = pb::TryGetKeyValueRequest;
  using Out = pb::TryGetManyValuesResponseItem;
  const compat::Read read = read_read<In>(request);
  const compat::Key key = read_key<In>(request);
  CHECK(read.key == key.key && read.ephemeral == key.ephemeral);
  const compat::Bounds bounds = read_bounds<pb::GetByRangeRequest>(request);
  CHECK(bounds.prefix == read.key);
  const compat::Entry entry{
      .key = key.key, .value = bounds.end, .revision = read.revision, .modified = read.at};
  const std::string bytes = written<Out>(entry);
  const Fields reply(bytes);
  CHECK(reply.is_valid() && reply.text(Out::kKey) == entry.key &&
        reply.optional_text(Out::kValue) == entry.value);
  CHECK_EQ(reply.number(Out::kRevision), entry.revision);
  CHECK(read_moment(reply, Out::kLastModifiedNode) == entry.modified);
}

void check_message(std::string_view bytes, RandomStream& cuts, int depth) {
  const Fields fields(bytes);
  if (!fields.is_valid()) {
    for (Number number = 1; number <= Fields::kNumberMax; ++number)
      CHECK(fields.bytes(number).empty() && fields.number(number) == 0 &&
            fields.all(number).empty());
    return;
  }
  check_rewritten(fields);
  check_cut(bytes, fields, cuts);
  check_entry(fields);
  if (depth == kDepthMax) return;
  for (Number number = 1; number <= Fields::kNumberMax; ++number)
    for (const std::string_view item : fields.all(number)) check_message(item, cuts, depth + 1);
}

void check(std::string_view text, uint64_t seed) {
  const Outcome whole = read(text, nullptr);
  RandomStream cuts(seed, "fuzz.cuts");
  const Outcome pieces = read(text, &cuts);
  CHECK_EQ(whole.is_sound, pieces.is_sound);
  CHECK_EQ(whole.messages.size(), pieces.messages.size());
  for (size_t i = 0; i < whole.messages.size(); ++i) {
    const Message& message = whole.messages[i];
    CHECK(message.bytes == pieces.messages[i].bytes && message.is_cut == pieces.messages[i].is_cut);
    check_message(message.bytes, cuts, 0);
  }
  const auto timeout = parse_timeout(text);
  CHECK(!timeout || *timeout >= Duration());
  CHECK(std::ranges::all_of(percent_encoded(text), [](char c) { return c >= ' ' && c <= '~'; }));
}

}  // namespace
}  // namespace kahuna::gateway::grpc

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  kahuna::gateway::grpc::check({reinterpret_cast<const char*>(data) + 1, size - 1}, data[0]);
  return 0;
}
