// `kahuna scan`: the keys of one bucket, a page at a time, from one snapshot.
#include <unistd.h>

#include <algorithm>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/json_listing.h"
#include "kahuna/cli/calls/pager.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

constexpr uint32_t kScanPageLimit = 500;

struct ScanOptions {
  std::string bucket, cursor;
  uint64_t limit = 0;  // keys in all; 0 = every key
  std::string from, to, as_of;
  bool reverse = false, keys_only = false, count = false;
};

class Scan {
 public:
  Scan(World& world, const ConnectOptions& connect, const ScanOptions& options)
      : world_(world), connect_(connect), options_(options), client_(make_client(world, connect)) {}

  int run() {
    const auto at = resolve(world_, *client_, options_.as_of);
    if (!at) return failed(at.error(), connect_);
    how_.at = *at;
    how_.descending = options_.reverse;
    how_.cursor = options_.cursor;
    if (options_.keys_only) how_.only = client::RangeOptions::Only::kKeys;
    if (options_.count) how_.only = client::RangeOptions::Only::kCount;
    // "foo/" means the bucket of foo/1, unless there are keys like foo//1. A cursor is a key.
    std::string bucket = options_.bucket;
    while (!how_.cursor.empty() && bucket.ends_with('/') && !how_.cursor.starts_with(bucket + "/"))
      bucket.pop_back();
    left_ = options_.limit == 0 ? UINT64_MAX : options_.limit;
    listing_.emplace(connect_, "items");
    bool again = false;
    do {
      const auto page = next_page(bucket);
      if (!page) return listing_->fail_midway(page.error());
      show(*page);
      again =
          count_ == 0 && how_.cursor.empty() && options_.cursor.empty() && bucket.ends_with('/');
      if (again) bucket.pop_back();
    } while (again || (!how_.cursor.empty() && left_ > 0));
    finish();
    return kSuccess;
  }

 private:
  // Bounds may be written without the bucket.
  static std::string key_in(const std::string& bucket, const std::string& bound) {
    return bound.empty() || bound.starts_with(bucket + "/") ? bound : bucket + "/" + bound;
  }

  // One page is strictly serializable, and needs no timestamp. Ephemeral keys have no snapshots.
  Result<client::Range> next_page(const std::string& bucket) {
    ASSIGN_OR_RETURN(client::Range range, ask_page(bucket));
    const bool is_last = range.page.cursor.empty() || range.count >= left_;
    if (is_last || how_.at != kLatest || connect_.ephemeral) return range;
    ASSIGN_OR_RETURN(how_.at, ask<Timestamp>(world_, *client_, client::timestamp, std::nullopt));
    return ask_page(bucket);
  }

  Result<client::Range> ask_page(const std::string& bucket) {
    how_.from = key_in(bucket, options_.from);
    how_.to = key_in(bucket, options_.to);
    how_.limit = static_cast<uint32_t>(std::min<uint64_t>(left_, kScanPageLimit));
    return ask<client::Range>(world_, *client_, client::range, bucket, how_);
  }

  void show(const client::Range& range) {
    std::string text;
    for (const client::Item& item : range.page.items) {
      if (connect_.json)
        text += listing_->next(to_json(item));
      else if (options_.keys_only)
        text += console::listed(item.key) + "\n";
      else
        text += console::listed(item.key) + "\t" + console::listed_value(item.value.value) + "\n";
      first_ = false;
    }
    count_ += range.count;
    left_ -= std::min<uint64_t>(left_, range.count);
    how_.cursor = range.page.cursor;
    if (!how_.cursor.empty() && left_ > 0) pager_.keep(how_.at);
    pager_.write(text);
  }

  Object to_json(const client::Item& item) const {
    Object out;
    out.text_or_bytes("key", item.key);
    if (!options_.keys_only) out.text_or_bytes("value", item.value.value);
    out.number("revision", item.value.revision.value()).number("stamp", item.value.stamp.value());
    out.append(version_fields(item.value.version));
    return out.append(expiry_fields(item.ttl, item.lease));
  }

  void finish() const {
    if (connect_.json) {
      Object rest;
      rest.text_or_bytes("cursor", how_.cursor);
      listing_->finish(options_.count ? rest.number("count", count_) : rest);
    } else if (options_.count) {
      console::print("{}\n", count_);
    } else if (!how_.cursor.empty()) {
      console::print_error("kahuna: more follows; continue with --cursor {}\n",
                           shell_word(how_.cursor));
    } else if (first_ && ::isatty(STDERR_FILENO) == 1) {
      console::print_error(
          "kahuna: no key is in the bucket {}. A bucket is the text before the last '/' of a key:\n"
          "  'kahuna scan foo' prints foo/1, but neither foo/bar/1 nor foo; 'kahuna list foo' "
          "prints "
          "all\n",
          shell_word(options_.bucket));
    }
  }

  World& world_;
  const ConnectOptions& connect_;
  const ScanOptions& options_;
  const std::shared_ptr<client::Client> client_;
  Pager pager_{world_, *client_};
  std::optional<JsonListing> listing_;
  client::RangeOptions how_;
  uint64_t left_ = 0, count_ = 0;
  bool first_ = true;
};

class ScanVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("scan", "list the keys of one bucket, in order");
    syntax.argument("bucket", options_.bucket,
                    "the text before the last '/' of a key: foo, or foo/, lists foo/1");
    syntax.option("--limit", options_.limit, "keys at most; 0 = all");
    syntax.option("--cursor", options_.cursor, "resume an earlier scan", Takes::kBytes);
    syntax.option("--from", options_.from, "start at this key", Takes::kBytes);
    syntax.option("--to", options_.to, "stop before this key", Takes::kBytes);
    syntax.option("--reverse", options_.reverse, "in descending order");
    syntax.option("--keys-only", options_.keys_only, "print no values");
    syntax.option("--count", options_.count, "print only the number of keys");
    syntax.option("--as-of", options_.as_of, kAsOfHelp);
  }
  Result<> check() override {
    if (!options_.as_of.empty()) RETURN_IF_ERROR(read_moment("--as-of", options_.as_of));
    if (options_.count && (options_.keys_only || options_.limit > 0))
      return fail(ErrorCode::kInvalid, "--count counts all keys, and prints none");
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    return Scan(world, connect, options_).run();
  }

 private:
  ScanOptions options_;
};

}  // namespace

std::shared_ptr<Verb> scan_verb() {
  return std::make_shared<ScanVerb>();
}

}  // namespace kahuna::cli
