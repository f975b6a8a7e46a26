
#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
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

constexpr uint32_t kPageLimit = 1000;

class List final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("list", "print the names of all keys with a prefix, in order, from one snapshot");
    syntax.optional("prefix", prefix_, "only keys with this prefix; without it, every key",
                    Takes::kBytes);
    syntax.option("--folders", folders_,
                  "one level: keys with another '/' after the prefix appear as a folder");
    syntax.option("--limit", limit_text_, "names at most; 0 = all");
    syntax.option("--from", from_,
                  "begin with this name; an earlier listing prints where it stopped",
                  Takes::kBytes);
    syntax.option("--as-of", as_of_,
                  "the keys at this time: 10m (ago), 2026-12-21T08:30:00Z, or a version");
  }
  Result<> check() override {
    if (!as_of_.empty()) RETURN_IF_ERROR(read_moment("--as-of", as_of_));
    return assign(limit_, console::Setting::kNumber, limit_text_, "--limit");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    const auto at = resolve(world, *client, as_of_);
    if (!at) return failed(at.error(), connect);
    client::ListOptions how{.folders = folders_, .from = from_, .at = *at};
    uint64_t left = limit_ == 0 ? UINT64_MAX : limit_;
    Pager pager(world, *client);
    JsonListing listing(connect, "items");
    do {
      how.limit = static_cast<uint32_t>(std::min<uint64_t>(left, kPageLimit));
      const auto page = ask<client::Listing>(world, *client, client::list, prefix_, how);
      if (!page) return listing.fail_midway(page.error());
      std::string text;
      for (const client::Listed& item : page->items) {
        if (connect.json)
          text += listing.next(to_json(item));
        else
          text += console::listed(item.key) + "\n";
      }
      left -= page->items.size();
      how.from = page->next;
      how.at = page->at;
      if (!how.from.empty() && left > 0 && !connect.ephemeral) pager.keep(how.at);
      pager.write(text);
    } while (!how.from.empty() && left > 0);
    listing.finish(Object().text_or_bytes("next", how.from).append(version_fields(how.at)));
    if (!connect.json && !how.from.empty())
      console::print_error("kahuna: more follows; continue with --from {}\n", shell_word(how.from));
    return kSuccess;
  }

 private:
  static Object to_json(const client::Listed& item) {
    Object out;
    out.text_or_bytes("key", item.key);
    if (item.folder) return out.truth("folder", true);
    return out.number("revision", item.revision.value()).append(version_fields(item.version));
  }

  std::string prefix_, from_, as_of_, limit_text_ = "0";
  uint64_t limit_ = 0;
  bool folders_ = false;
};

}  // namespace

std::shared_ptr<Verb> list_verb() {
  return std::make_shared<List>();
}

}  // namespace kahuna::cli
