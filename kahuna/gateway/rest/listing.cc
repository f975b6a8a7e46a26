// GET /v1/keys?prefix=…: all keys at one snapshot, sent page by page as the client takes them.
#include <algorithm>
#include <charconv>
#include <utility>

#include "kahuna/gateway/rest/keys_api.h"
#include "kahuna/text/writer.h"
#include "runtime/probe.h"

namespace kahuna::gateway::rest {
namespace {

// The sizes of values are not known before they are read, so each page goes by the one before it.
constexpr size_t kFirstPageKeys = 16, kPageKeysMax = 1000, kListingPageBytes = size_t{1} << 20;
constexpr Duration kUnsentPause = Duration::millis(5);

class Listing {
 public:
  Listing(Suspend s, compat::Operations& operations, http::Answer& answer, compat::Read read)
      : s_(s), operations_(operations), answer_(answer), read_(std::move(read)) {}

  void send(size_t limit) {
    read_.cursor.emplace();
    while (read_.cursor && count_ < limit && answer_.is_there()) {
      read_.limit = std::min(page_keys_, limit - count_);
      const size_t charged = s_.charge()->bytes();
      compat::Page page = operations_.prefix(s_, read_);
      s_.charge()->set(charged);
      if (page.type == compat::Type::kGot) {
        add(std::move(page));
      } else if (page.is_too_large && page_keys_ > 1) {
        page_keys_ /= 2;
      } else {
        return has_begun_ ? answer_.abort() : refuse_type(answer_, page.type);
      }
      if (text_.size() >= kListingPageBytes) flush();
    }
    text_ += "]}\n";
    if (!has_begun_) return respond(answer_, 200, text_, {{"cache-control", "no-cache"}});
    answer_.send(text_);
    answer_.end();
  }

 private:
  void add(compat::Page page) {
    const size_t before = text_.size();
    for (const compat::Entry& entry : page.items) {
      if (count_++ > 0) text_ += ',';
      text_ += Object()
                   .key(entry.key)
                   .bytes("value", entry.value)
                   .number("revision", entry.revision)
                   .json();
    }
    const size_t fitting = page_keys_ * kListingPageBytes / (text_.size() - before + 1);
    page_keys_ = std::clamp<size_t>(fitting, 1, std::min(8 * page_keys_, kPageKeysMax));
    read_.cursor = std::move(page.cursor);
    s_.charge()->add(text_.size() - before);
  }

  void flush() {
    SOMETIMES(long_listing_is_sent_in_pages);
    if (!std::exchange(has_begun_, true))
      answer_.begin(200, {{"content-type", "application/json; charset=utf-8"},
                          {"cache-control", "no-cache"}});
    answer_.send(std::exchange(text_, {}));
    while (answer_.is_there() && answer_.unsent_bytes() > kListingPageBytes)
      s_.sleep_until(s_.fibers().clock().now() + kUnsentPause);
  }

  Suspend s_;
  compat::Operations& operations_;
  http::Answer& answer_;
  compat::Read read_;
  std::string text_ = "{\"keys\":[";  // not sent yet
  size_t count_ = 0, page_keys_ = kFirstPageKeys;
  bool has_begun_ = false;
};

}  // namespace

void answer_listing(Suspend s, compat::Operations& operations, const Asked& asked) {
  const auto prefix = asked.query.find("prefix");
  if (prefix == asked.query.end() || prefix->second.empty())
    return refuse(*asked.answer, 400, "name what the keys begin with: /v1/keys?prefix=config/");
  size_t limit = SIZE_MAX;
  if (const auto its = asked.query.find("limit"); its != asked.query.end()) {
    const char* const end = its->second.data() + its->second.size();
    limit = 0;
    if (std::from_chars(its->second.data(), end, limit).ptr != end || limit == 0)
      return refuse(*asked.answer, 400, "'limit' must be a number from 1");
  }
  Listing(s, operations, *asked.answer,
          {.key = prefix->second, .ephemeral = asked.query.contains("ephemeral")})
      .send(limit);
}

}  // namespace kahuna::gateway::rest
