// An RDB file is imported over existing keys. The import may stop or pause while it stages a tree.
// Each key must then be whole or unchanged, and the pages of an abandoned tree must go.
#include <algorithm>
#include <map>
#include <set>

#include "kahuna/client/keys.h"
#include "kahuna/collections/encoding.h"
#include "kahuna/importer/rdb_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/rdb/dump.h"
#include "runtime/probe.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

// It is also the import's scratch file, and a view of the cluster's pages.
class ImportModel final : importer::Scratch, collections::Storage {
 public:
  explicit ImportModel(ModelTest& test) : test_(test) {}

  void run() {
    draw_file();
    std::string damaged = file_;
    damaged[random_.between(rdb::kHeaderBytes, file_.size() - 1)] ^= 1;
    const auto summary = importer::check_rdb(source_of(damaged));
    test_.expect(!summary || !summary->has_checksum, "a damaged file is refused");
    test_.expect(importer::check_rdb(source_of(file_)).has_value(), "an intact file is accepted");
    if (!test_.going()) return;
    const Result<> done = run_import();
    test_.log(done ? "the import has ended" : done.error().text);
    test_.expect(done || done.error().code != ErrorCode::kInvalid,
                 "the import's requests are valid");
    for (const auto& [name, key] : keys_) check(name, key, done.has_value());
    if (test_.going() && done) SOMETIMES(sim_model_imports_a_file);
    if (has_interrupted_) await_removal();
  }

 private:
  using Type = collections::Type;
  enum class Trouble : uint8_t { kNone, kStop, kPause };
  struct Key {
    std::string before, dump;  // payloads of DUMP; empty: none, and none that may arrive
    bool expires = false, is_left_out = false;
  };
  static constexpr Duration kShortStagingTtl = Duration::seconds(2);

  rdb::Source source_of(std::string_view rest) {
    return [this, rest]() mutable -> Result<std::string_view> {
      const std::string_view piece = rest.substr(0, random_.between(1, 500));
      rest.remove_prefix(piece.size());
      return piece;
    };
  }

  std::string draw_dump(Type type, uint64_t size) {
    std::vector<collections::Item> items;
    collections::WholeStream stream{.history = {{size, 0}, {}, size}};
    for (uint64_t i = 1; i <= size; ++i) {
      const std::string text = fmt::format("{:x<100}", random_.next());
      items.push_back({text, "v", static_cast<double>(i)});
      stream.entries.push_back({{i, 0}, {"f", text}});
    }
    stream.groups.push_back({"g", {1, 0}, 1, {{"c", 5, 5}}, {{{1, 0}, "c", 5, 2}}});
    return type == Type::kStream ? rdb::write_dump(stream) : rdb::write_dump(type, items);
  }

  Key& add_key(std::string_view dump, int64_t expires_ms) {
    const std::string name = fmt::format("{}/{}", test_.name(), keys_.size());
    if (expires_ms != rdb::kNever) collections::add_little_endian(file_ += '\xfc', expires_ms, 8);
    collections::add_string(file_ += dump[0], name);
    file_ += dump.substr(1, dump.size() - 1 - rdb::kVersionBytes - rdb::kChecksumBytes);
    Key& key = keys_[name] = {.expires = expires_ms != rdb::kNever};
    if (random_.chance(1, 2)) return key;
    key.before = rdb::write_dump(Type::kString, std::vector<collections::Item>{{"old"}});
    test_.call<client::WriteReply>(
        "put " + name, [&](auto done) { test_.client().set(name, "old", {}, std::move(done)); });
    return key;
  }

  void draw_file() {
    constexpr int64_t kFarMs = int64_t{1} << 46;
    for (const uint64_t size : {1, 7, 35}) {
      const Type type{static_cast<uint8_t>(random_.between(size == 1 ? 0 : 1, 5))};
      const std::string dump = draw_dump(type, size);
      add_key(dump, random_.chance(1, 2) ? kFarMs : rdb::kNever).dump = dump;
    }
    add_key(draw_dump(Type::kString, 1), -kFarMs);
    const std::string hash = rdb::write_dump(
        Type::kHash, std::vector<collections::Item>{{"a", "v"}, {"b", "v", 0, kFarMs / 2}});
    add_key(hash, rdb::kNever).dump = hash;
    file_ += "\xfe\x10";  // selects database 16, which Kahuna lacks
    add_key(draw_dump(Type::kString, 1), rdb::kNever).is_left_out = true;
    file_ += '\xff';
    collections::add_little_endian(file_, rdb::checksum_of(file_), rdb::kChecksumBytes);
  }

  Result<> run_import() {
    importer::WriteOptions options{.if_absent = if_absent_, .commit_bytes = 1500};
    if (trouble_ != Trouble::kNone) options.staging_ttl = kShortStagingTtl;
    importer::KeyWriter writer(test_.client(), options);
    importer::PageStore pages(random_.next(), this, /*memory_bytes=*/1024);
    const auto on_key = [&](importer::StoredKey key) {
      if (const auto tree = partition::tree_of(key.value); tree && !has_interrupted_)
        first_page_ = partition::page_key(key.name, *tree, 1);
      is_writing_ = true;
      Result<> added = writer.add(test_.suspend(), std::move(key), pages);
      is_writing_ = false;
      return added;
    };
    const auto on_left_out = [&](const rdb::Record& record, auto) {
      left_out_.insert(record.name);
    };
    RETURN_IF_ERROR(importer::read_rdb_keys(
        source_of(file_), {*test_.host().clock, pages, on_key, on_left_out, false, 9000}));
    return writer.flush(test_.suspend());
  }

  void check(const std::string& name, const Key& key, bool has_ended) {
    const std::optional<client::Found> found = get(name);
    const std::string dump =
        found ? rdb::dump_of(*this, name, found->value.value).value_or("damaged") : "";
    if (test_.has_met_the_flush()) return;
    const bool arrives = !key.dump.empty() && (!if_absent_ || key.before.empty());
    const bool has_arrived = arrives && dump == key.dump;
    test_.expect(has_arrived || dump == key.before, "an imported key is whole or unchanged", name);
    if (has_arrived) test_.expect_equal(found->ttl.has_value(), key.expires, "an imported expiry");
    if (!has_ended) return;
    test_.expect_equal(has_arrived, arrives, "a key has arrived");
    test_.expect_equal(left_out_.contains(name), key.is_left_out, "a key is named as left out");
  }

  void await_removal() {
    constexpr int kPausesMax = 5;
    for (int i = 0; i < kPausesMax && get(first_page_); ++i) test_.sleep(kShortStagingTtl);
    // An import that has paused in vain goes on, and then its tree is in use.
    if (trouble_ == Trouble::kStop)
      test_.expect_when_calm(!get(first_page_), "the pages of a stopped import are removed");
  }

  std::optional<client::Found> get(const std::string& name) {
    return test_.call<std::optional<client::Found>>(
        "get " + name, [&](auto done) { client::read(test_.client(), name, {}, std::move(done)); });
  }

  Result<> write(uint64_t offset, std::string_view bytes) override {
    scratch_[offset] = bytes;
    return {};
  }
  // The trouble comes between two commits of a staged tree.
  Result<> read(uint64_t offset, std::span<char> bytes) override {
    std::ranges::copy(scratch_.at(offset), bytes.begin());
    if (trouble_ == Trouble::kNone || !is_writing_ || has_interrupted_ || !get(first_page_))
      return {};
    has_interrupted_ = true;
    SOMETIMES(sim_model_interrupts_an_import);
    if (trouble_ == Trouble::kStop) return fail(ErrorCode::kIo, "the import is stopped");
    await_removal();
    return {};
  }

  Result<std::string_view> read_page(std::string_view key, collections::PageId id) override {
    page_ = get(partition::page_key(key, id.tree, id.page)).value_or(client::Found()).value.value;
    return page_;
  }
  void write_page(std::string_view, collections::PageId, std::string) override {}
  void remove_page(std::string_view, collections::PageId) override {}
  uint64_t random() override { return 0; }

  ModelTest& test_;
  RandomStream& random_ = test_.random();
  const bool if_absent_ = random_.chance(1, 3);
  const Trouble trouble_{static_cast<uint8_t>(random_.below(3))};
  std::string file_ = "REDIS0012", first_page_, page_;
  std::map<std::string, Key> keys_;
  std::set<std::string> left_out_;
  std::map<uint64_t, std::string> scratch_;
  bool is_writing_ = false, has_interrupted_ = false;
};

}  // namespace

void test_import(ModelTest& test) {
  test.use_collections();
  ImportModel(test).run();
}

}  // namespace kahuna::sim
