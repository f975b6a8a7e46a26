#include "schemas/table_writer.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include "kahuna/node/transport/wire_requests.h"

namespace kahuna::node {
namespace {

// Half of all fields have their default, and are left out.
uint64_t any_field() {
  return *rc::gen::arbitrary<bool>() ? 0 : *rc::gen::arbitrary<uint64_t>();
}

std::string any_field_text() {
  return any_field() == 0 ? "" : *rc::gen::arbitrary<std::string>();
}

Response any_response() {
  Response r{.answer = static_cast<Answer>(any_field() % 5),
             .revision = Revision(*rc::gen::inRange(-1, 2)),
             .stamp = Watermark(any_field()),
             .version = Timestamp(any_field()),
             .at = Timestamp(any_field()),
             .replayed = any_field() != 0,
             .provisional = any_field() != 0,
             .uncertain = any_field() != 0,
             .waited = any_field() != 0,
             .age = Timestamp(any_field()),
             .value = any_field_text(),
             .body = any_field_text(),
             .status = any_field_text()};
  if (any_field() != 0) r.error = {ErrorCode::kNotLeader, any_field_text()};
  r.route = Route{{PartitionId(any_field()), any_field(), "s", any_field_text()},
                  NodeId(any_field()),
                  any_field_text()};
  r.page.emplace().cursor = any_field_text();
  for (size_t left = any_field() % 30; left > 0; --left)
    r.page->items.push_back({any_field_text(),
                             {.value = any_field_text(), .version = Timestamp(any_field())},
                             any_field(),
                             any_field()});
  return r;
}

auto compared_fields(const Response& r) {
  return std::tie(r.error.code, r.error.text, r.answer, r.revision, r.stamp, r.version, r.at,
                  r.replayed, r.provisional, r.uncertain, r.waited, r.age, r.value, r.body,
                  r.status, r.route->partition, r.route->leader, r.route->address, r.page->cursor);
}

bool are_equal_items(const partition::ScanItem& a, const partition::ScanItem& b) {
  return a.key == b.key && a.record.value == b.record.value &&
         a.record.revision == b.record.revision && a.record.version == b.record.version &&
         a.ttl_ms == b.ttl_ms && a.identity == b.identity;
}

TEST(TableWriter, WritesTablesThatTheLibraryVerifiesAndReads) {
  ASSERT_TRUE(rc::check([] {
    TableWriter writer;
    const Response sent = any_response();
    const wire::Response* stored = decode_response(encode(sent, 7, Watermark(9), writer));
    RC_ASSERT(stored != nullptr && stored->id() == 7 && stored->watermark() == 9);
    const Response read = to_response(*stored);
    const bool is_equal = compared_fields(read) == compared_fields(sent);
    RC_ASSERT(is_equal);
    RC_ASSERT(std::ranges::equal(read.page->items, sent.page->items, are_equal_items));
  }));
}

TEST(TableWriter, LeavesNoBytesOfAnEarlierBuffer) {
  ASSERT_TRUE(rc::check([] {
    TableWriter one, other;
    encode(Response{.value = std::string(20'000, 'a')}, 1, {}, one);
    encode(Response{.value = std::string(20'000, 'b')}, 2, {}, other);
    const Response sent = any_response();
    RC_ASSERT(std::ranges::equal(encode(sent, 0, {}, one), encode(sent, 0, {}, other)));
  }));
}

}  // namespace
}  // namespace kahuna::node
