// `kahuna import --verify`.
#include "kahuna/cli/import/redis_source.h"
#include "kahuna/cli/import/session.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"
#include "kahuna/follow/comparison.h"
#include "kahuna/importer/rdb_keys.h"

namespace kahuna::cli {
namespace {

using Compare = std::function<Result<>(follow::Target&, ImportSession&, follow::Comparison&)>;

int run_comparison(World& world, const ConnectOptions& connect, const Compare& compare) {
  ImportSession session(world, connect, "");
  follow::Comparison comparison{.on_difference = [&](const std::string& text) {
    connect.json ? print_json(Object().text("difference", text)) : console::print("{}\n", text);
  }};
  const Result<> done =
      session
          .run([&](follow::Target& target) { return compare(target, session, comparison); },
               [&] { console::show_progress(fmt::format("{} keys compared", comparison.keys)); })
          .value_or(
              fail(ErrorCode::kTimeout, "interrupted; an importer may wait for up to a minute"));
  if (!done)
    return session.failed_with(
        {done.error().code, "the comparison is incomplete: " + done.error().text});
  if (connect.json)
    print_json(
        Object().number("compared", comparison.keys).number("different", comparison.differences));
  else
    console::print("{} keys compared, {} different\n", comparison.keys, comparison.differences);
  return comparison.differences == 0 ? kSuccess : kNegative;
}

}  // namespace

int verify_redis(World& world, const ConnectOptions& connect, const follow::SourceOptions& source,
                 Duration wait) {
  return run_comparison(world, connect, [&](auto& target, auto& session, auto& comparison) {
    return follow::compare_with_source(world.host(), target, source, session.files(), wait,
                                       comparison);
  });
}

int verify_rdb(World& world, const ConnectOptions& connect, const ImportFile& file) {
  if (const auto summary = importer::check_rdb(file.source()); !summary)
    return failed({ErrorCode::kInvalid, summary.error().text}, connect);
  return run_comparison(world, connect, [&](auto& target, auto&, auto& comparison) {
    return follow::compare_with_file(world.host(), target, file.source(), comparison);
  });
}

}  // namespace kahuna::cli
