#include "sim/frontends/redis/pages.h"

#include <fmt/core.h>

#include "kahuna/collections/format.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::sim::redis {
namespace {

Result<std::optional<client::Value>> get_stored(Suspend s, client::Client& client,
                                                const std::string& key) {
  return await<Result<std::optional<client::Value>>>(
      s, [&](auto done) { client.get(key, Duration::seconds(2), std::move(done)); });
}

}  // namespace

std::optional<PageTree> read_tree(Suspend s, Issuer& issuer, const std::string& key) {
  client::Options options = issuer.client_options();
  options.endpoints = issuer.client().known_nodes();
  options.entity = issuer.state().clients++;
  options.inspects = true;
  const auto found = get_stored(s, *client::Client::create(issuer.host(), std::move(options)), key);
  if (!found) return std::nullopt;
  if (!*found || !partition::tree_of((*found)->value)) return PageTree();
  const Result<collections::Header> header = collections::read_header((*found)->value);
  return header ? std::optional(PageTree{header->tree, header->next_page}) : std::nullopt;
}

void check_dropped_pages(Suspend s, Caller& caller, const std::string& key, PageTree tree) {
  constexpr Duration kReadTime = Duration::seconds(3), kPause = Duration::seconds(1);
  constexpr int kPausesMax = 20;
  const Clock& clock = s.fibers().clock();
  const Time end = clock.now() + kReadTime;
  const std::optional<PageTree> present = read_tree(s, caller.issuer, key);
  if (!present || present->id == tree.id) return;
  // The last pages go last, and a slow run has no time for all.
  for (uint64_t page = tree.pages; page-- > 0 && clock.now() < end;) {
    for (int pauses = 0;; ++pauses) {
      const auto found =
          get_stored(s, caller.issuer.client(), partition::page_key(key, tree.id, page));
      if (!found || !*found) break;
      if (pauses == kPausesMax)
        return caller.transcript().wrong_replies.push_back(
            fmt::format("page {} of a dropped tree of {} stays", page, key));
      s.sleep_until(clock.now() + kPause);
    }
  }
}

}  // namespace kahuna::sim::redis
