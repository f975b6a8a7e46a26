#include "kahuna/cli/import/servers.h"

#include "kahuna/cli/import/dotnet.h"
#include "kahuna/cli/import/redis_source.h"

namespace kahuna::cli {

void ServerImport::declare(Syntax& syntax) {
  const auto flag = [&](std::string_view name, bool& target, std::string_view help) {
    syntax.option(name, target, help).section = "A server as the source";
  };
  syntax.rest("prefixes", prefixes_, "Kahuna for .NET: copy the keys that begin with these");
  flag("--sequences", copies_sequences_, "Kahuna for .NET: copy all sequences");
  flag("--buckets-complete", are_buckets_complete_,
       "Kahuna for .NET: the prefixes name every bucket, or the import finds the others");
  flag("--follow", follows_, "Redis: copy all keys, and apply its writes until the cut-over");
  flag("--resync", resyncs_, "with --follow: begin with a new snapshot, whatever came before");
  flag("--keep-other-keys", keeps_other_keys_,
       "with --resync: the cluster's further keys of Redis are no leftovers");
  flag("--verify", verifies_, "Redis or RDB: write nothing, and name the keys that differ");
  flag("--cut-over", cuts_over_, "Redis: wait for its last write, and end the import");
  flag("--accept-losses", accepts_losses_,
       "with --cut-over: although keys or commands were left out");
  flag("--force", is_forced_, "with --cut-over: at once, without asking the source");
  Parameter& wait = syntax.option(
      "--wait", wait_seconds_,
      "seconds that --cut-over and --verify wait for writers and the importer", Takes::kSeconds);
  wait.section = "A server as the source";
  wait.range = {1, 86'400};
  arguments_.declare(syntax);
}

Result<> ServerImport::check(const std::string& source) {
  const auto refuse = [](const char* text) { return fail(ErrorCode::kInvalid, text); };
  const bool is_dotnet = is_import_url(source) && source.starts_with("http");
  const bool is_redis = is_import_url(source) && !is_dotnet;
  if (!is_dotnet && (copies_sequences_ || are_buckets_complete_ || !prefixes_.empty()))
    return refuse(
        "the import takes one source; prefixes and --sequences are for a Kahuna for .NET");
  if (!is_redis && (follows_ || cuts_over_ || (verifies_ && is_dotnet)))
    return refuse("--follow, --cut-over and --verify need a Redis, such as redis://HOST:6379");
  if (cuts_over_ && verifies_) return refuse("run --verify first, and then --cut-over");
  if (cuts_over_ && follows_) return refuse("leave --follow running, and run --cut-over beside it");
  if (resyncs_ && (!follows_ || cuts_over_ || verifies_)) return refuse("--resync is for --follow");
  if (keeps_other_keys_ && !follows_) return refuse("--keep-other-keys is for --follow");
  if ((accepts_losses_ || is_forced_) && !cuts_over_)
    return refuse("--accept-losses and --force are for --cut-over");
  if (is_dotnet && prefixes_.empty() && !copies_sequences_)
    return refuse(
        "a URL of HTTP names a Kahuna for .NET, which lists keys only by prefix; add some, or "
        "--sequences. A file on a web server needs a pipe from curl");
  if (std::ranges::any_of(prefixes_, &std::string::empty))
    return refuse("Kahuna for .NET cannot list all keys; name their prefixes");
  if (!is_redis) return {};
  if (!follows_ && !cuts_over_ && !verifies_)
    return refuse("a Redis as the source needs --follow, --verify or --cut-over");
  ASSIGN_OR_RETURN(redis_, arguments_.read(source));
  return {};
}

int ServerImport::run(World& world, const ConnectOptions& connect, const std::string& url,
                      bool if_absent, bool is_dry) const {
  if (!redis_)
    return import_dotnet(world, connect,
                         {url, arguments_.tls.authorities, prefixes_, copies_sequences_, if_absent,
                          is_dry, are_buckets_complete_});
  const Duration wait = Duration::seconds(static_cast<int64_t>(wait_seconds_));
  if (verifies_) return verify_redis(world, connect, *redis_, wait);
  if (!cuts_over_) return follow_redis(world, connect, *redis_, resyncs_, keeps_other_keys_);
  return cut_over(world, connect, *redis_, {.accepts_losses = accepts_losses_, .wait = wait},
                  is_forced_);
}

}  // namespace kahuna::cli
