// The reader of JSON bodies against arbitrary bytes.
//
// Input: the body of a request. The test checks:
// 1. Every field can be read as every kind. A field that is absent reads as absent.
// 2. Fields that are written again are read as they were, and nothing is wrong with them.
// 3. Any bytes, written as a text and in base64, are read again.
#include <string>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "runtime/check.h"

namespace kahuna::gateway::rest {
namespace {

// Of requests, with those of a moment.
constexpr std::string_view kNames[] = {"key",   "value", "revision", "readTimestamp",
                                       "items", "n",     "l",        "c"};
constexpr int64_t kAbsent = -7;

void check_absent(const text::Reader& in, std::string_view name) {
  CHECK(!in.text_if(name) && !in.bytes(name) && !in.objects(name));
  CHECK(!in.truth(name) && !in.moment<compat::Moment>(name));
  CHECK_EQ(in.long_integer(name, kAbsent), kAbsent);
  CHECK_EQ(in.natural(name), 0u);
}

// Writes the field as each kind that it is, and reads it again.
void check_field(const text::Reader& in, std::string_view name) {
  const auto text = in.text_if(name);
  if (text) {
    const std::string json = text::Object().text(name, *text).json();
    const auto again = text::Reader::parse(json);
    CHECK(again && again->text(name) == *text && again->wrong().empty());
  }
  if (const auto bytes = in.bytes(name)) {
    CHECK(text.has_value());
    const auto again = text::Reader::parse(text::Object().bytes(name, bytes).json());
    CHECK(again && again->bytes(name) == bytes && again->wrong().empty());
  }
  const int64_t number = in.long_integer(name, kAbsent);
  const auto same = text::Reader::parse(text::Object().number(name, number).json());
  CHECK(same && same->long_integer(name) == number && same->wrong().empty());
  if (number >= 0) CHECK_EQ(in.natural(name), same->natural(name));
  const compat::Moment moment = in.moment<compat::Moment>(name);
  const auto again = text::Reader::parse(text::Object().moment(name, moment).json());
  CHECK(again && again->moment<compat::Moment>(name) == moment && again->wrong().empty());
  (void)in.truth(name);
  (void)in.integer(name);
}

void check_fields(const text::Reader& in) {
  for (const std::string_view name : kNames) {
    if (!in.has(name)) {
      check_absent(in, name);
      continue;
    }
    check_field(in, name);
    if (const auto items = in.objects(name))
      for (const text::Reader& item : *items) check_fields(item);
  }
}

void check(std::string_view text) {
  const auto in = text::Reader::parse(text);
  if (in)
    check_fields(*in);
  else
    CHECK(in.error().code == ErrorCode::kInvalid && !in.error().text.empty());
  const std::string bytes(text);
  const auto written =
      text::Reader::parse(text::Object().text("key", text).bytes("value", bytes).json());
  CHECK(written && written->has("key"));
  CHECK(written->bytes("value") == bytes);
  CHECK(written->wrong().empty());
}

}  // namespace
}  // namespace kahuna::gateway::rest

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::gateway::rest::check({reinterpret_cast<const char*>(data), size});
  return 0;
}
