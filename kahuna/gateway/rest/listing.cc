// GET /v1/keys?prefix=…: all keys at one snapshot, sent page by page as the client takes them.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/rest/keys_api.h"
#include "kahuna/text/typed.h"
#include "kahuna/text/writer.h"
#include "runtime/probe.h"

namespace kahuna::gateway::rest {
namespace {

// The sizes of values are not known before they are read, so each page goes by the one before it.
constexpr size_t kFirstPageKeys = 16, kPageKeysMax = 1000, kListingPageBytes = size_t{1} << 20;
constexpr Duration kUnsentPause = Duration::millis(5);

class Listing {
 public:
  Listing(Suspend s, compat::Operations& operations, http::Response& response, compat::Read read)
      : s_(s), operations_(operations), response_(response), read_(std::move(read)) {}

  void send(size_t limit) {
    read_.cursor.emplace();
    while (read_.cursor && count_ < limit && response_.is_open()) {
      const bool is_short = FAULT_POINT(listing_page_is_short);
      read_.limit = std::min(is_short ? 1 : page_keys_, limit - count_);
      const size_t charged = s_.charge()->bytes();
      compat::Page page = operations_.prefix(s_, read_);
      s_.charge()->set(charged);
      if (page.type == compat::Type::kGot) {
        add(std::move(page));
      } else if (page.is_too_large && page_keys_ > 1) {
        page_keys_ /= 2;
      } else if (page.cause == Reason::kWrongType && !has_begun_) {
        return refuse(response_, 409, page.cause, page.reason);
      } else {
        return has_begun_ ? response_.abort() : refuse_type(response_, page.type, page.cause);
      }
      if (text_.size() >= kListingPageBytes || is_short) flush();
    }
    text_ += "]}\n";
    if (!has_begun_) return respond(response_, 200, text_, {{"cache-control", "no-cache"}});
    response_.send(text_);
    response_.end();
  }

 private:
  void add(compat::Page page) {
    const size_t before = text_.size();
    for (const compat::Entry& entry : page.items) {
      if (count_++ > 0) text_ += ',';
      text_ += text::Object()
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
      response_.begin(200, {{"content-type", "application/json; charset=utf-8"},
                            {"cache-control", "no-cache"}});
    response_.send(std::exchange(text_, {}));
    while (response_.is_open() && response_.unsent_bytes() > kListingPageBytes)
      s_.sleep_until(s_.fibers().clock().now() + kUnsentPause);
  }

  Suspend s_;
  compat::Operations& operations_;
  http::Response& response_;
  compat::Read read_;
  std::string text_ = "{\"keys\":[";  // not sent yet
  size_t count_ = 0, page_keys_ = kFirstPageKeys;
  bool has_begun_ = false;
};

}  // namespace

void serve_listing(Suspend s, compat::Operations& operations, const KeysRequest& request) {
  const auto prefix = request.query.find("prefix");
  if (prefix == request.query.end() || prefix->second.empty())
    return refuse(*request.response, 400, "give a prefix: /v1/keys?prefix=config/");
  size_t limit = SIZE_MAX;
  if (const auto its = request.query.find("limit"); its != request.query.end()) {
    const Result<uint64_t> count = text::read_count(its->second);
    if (!count) return refuse(*request.response, 400, "'limit': " + count.error().text);
    if (*count == 0) return refuse(*request.response, 400, "'limit' must be a number from 1");
    limit = *count;
  }
  Listing(s, operations, *request.response,
          {.key = prefix->second,
           .ephemeral = request.query.contains("ephemeral"),
           .takes_stored_form = request.query.contains("stored_form")})
      .send(limit);
}

}  // namespace kahuna::gateway::rest
