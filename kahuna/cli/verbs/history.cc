
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/json_listing.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class HistoryVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("history", "print the versions of a key that are kept, the newest first");
    syntax.argument("key", key_, "the key");
    syntax.option("--limit", limit_text_, "versions at most, up to 1000");
  }
  Result<> check() override {
    RETURN_IF_ERROR(assign(limit_, console::Setting::kNumber, limit_text_, "--limit"));
    if (limit_ >= 1 && limit_ <= 1000) return {};
    return fail(ErrorCode::kInvalid, "--limit must be 1..1000");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto versions = read_versions(world, connect);
    if (!versions) return failed(versions.error(), connect);
    JsonListing listing(connect, "versions");
    for (const client::Version& version : *versions) {
      const client::Value& value = version.value;
      if (connect.json) {
        Object out;
        out.number("revision", value.revision.value());
        if (version.is_value_omitted)
          out.truth("value_omitted", true);
        else
          version.alive ? out.text_or_bytes("value", value.value) : out.truth("deleted", true);
        console::write(listing.next(out.append(version_fields(value.version))));
      } else {
        const bool is_timed = value.version > kTimelineBegins;
        console::print("{}\t{}\t{}\n", value.revision.value(),
                       is_timed ? time_text(value.version) : "-",
                       version.is_value_omitted ? "(a collection or large string of Redis)"
                       : version.alive          ? console::listed_value(value.value)
                                                : "(deleted)");
      }
    }
    listing.finish();
    return versions->empty() ? kNegative : kSuccess;
  }

 private:
  Result<std::vector<client::Version>> read_versions(World& world, const ConnectOptions& connect) {
    std::vector<client::Version> all;
    for (std::optional<Revision> from;;) {
      auto page = ask<std::vector<client::Version>>(world, connect, client::history, key_, from,
                                                    static_cast<uint32_t>(limit_ - all.size()),
                                                    std::nullopt);
      if (!page) return page;
      for (client::Version& each : *page) all.push_back(std::move(each));
      // A page of large values ends before the limit.
      if (page->empty() || all.size() >= limit_ || all.back().value.revision.value() == 0)
        return all;
      from = Revision(all.back().value.revision.value() - 1);
    }
  }

  std::string key_, limit_text_ = "100";
  uint64_t limit_ = 0;
};

}  // namespace

std::shared_ptr<Verb> history_verb() {
  return std::make_shared<HistoryVerb>();
}

}  // namespace kahuna::cli
