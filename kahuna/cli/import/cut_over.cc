// `kahuna import --cut-over`.
#include "kahuna/cli/import/redis_source.h"
#include "kahuna/cli/import/session.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"

namespace kahuna::cli {
namespace {

Result<> begin_checked(World& world, follow::Target& target, ImportSession& session,
                       const follow::SourceOptions& source, const follow::CutOverOptions& options) {
  follow::SourceLink link(world.host(), source, session.files().stream);
  if (Result<> opened = link.open(target.suspend()); !opened) {
    opened.error().text += ". If it is gone for good, --force keeps what has arrived";
    return opened;
  }
  return follow::begin_cut_over(target, link, options);
}

}  // namespace

int cut_over(World& world, const ConnectOptions& connect, const follow::SourceOptions& source,
             follow::CutOverOptions options, bool is_forced) {
  ImportSession session(world, connect, "cut over from the Redis at " + to_string(source.address));
  options.on_wait = [](const std::string& text) {
    console::print_error("kahuna: waiting: {}\n", text);
  };
  const auto say = [&](const Object& json, const std::string& line) {
    connect.json ? print_json(json) : console::print("{}\n", line);
    console::flush();
  };
  uint64_t keys = 0;
  bool has_begun = false;
  const auto body = [&](follow::Target& target) -> Result<> {
    ASSIGN_OR_RETURN(const follow::Response found, target.try_call({}));
    const follow::Phase phase = found.state.phase;
    if (phase == follow::Phase::kNone)
      return fail(ErrorCode::kInvalid, "no import has begun; run 'kahuna import --follow' first");
    if (phase >= follow::Phase::kReleasing && !is_forced &&
        found.state.source != to_string(source.address))
      return fail(
          ErrorCode::kInvalid,
          "the last import was from " +
              (found.state.source.empty() ? "a file" : text::printable(found.state.source)) +
              ", and is cut over; name that source to finish it, or follow this one with --resync "
              "first");
    if (phase < follow::Phase::kReleasing)
      RETURN_IF_ERROR(is_forced ? follow::force_cut_over(target)
                                : begin_checked(world, target, session, source, options));
    has_begun = true;
    return follow::release_keys(
        target,
        [&] { say(Object().text("stage", "usable"), "cut over: start the writers on Kahuna"); },
        keys);
  };
  std::optional<Result<>> result = session.run(body, [&] {
    if (keys > 0) console::show_progress(fmt::format("{} keys have their times to live", keys));
  });
  if (!result) result = fail(ErrorCode::kUnknown, "interrupted");
  if (!*result) {
    Error error = result->error();
    error.text = has_begun || error.code == ErrorCode::kUnknown
                     ? error.text + "; run this command again, since some keys may not expire yet"
                     : "not cut over: " + error.text;
    return session.failed_with(error);
  }
  say(Object().text("stage", "done").number("released", keys),
      fmt::format("done: {} keys have their own times to live again", keys));
  return kSuccess;
}

}  // namespace kahuna::cli
