// `kahuna import --follow`.
#include "kahuna/cli/import/redis_source.h"
#include "kahuna/cli/import/session.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/placement/survey.h"

namespace kahuna::cli {
namespace {

using Stage = follow::Progress::Stage;

constexpr std::array kStageNames{"connecting", "receiving", "clearing",
                                 "loading",    "following", "releasing"};

std::string verdict_of(const follow::Progress& now) {
  if (now.is_safe()) return "the cut-over is safe";
  if (now.losses > 0)
    return fmt::format(
        "the cut-over is NOT safe: {} keys or commands have not arrived, or are left over",
        now.losses);
  if (now.is_limited) return "it waits for --verify";
  return "it is catching up";
}

std::string progress_line(const follow::Progress& now) {
  if (!now.trouble.empty()) return "trying again: " + text::printable(now.trouble);
  switch (now.stage) {
    case Stage::kReleasing:
      return "cut over: waiting for --cut-over to finish; if it was interrupted, run it again";
    case Stage::kConnecting: return "waiting for the source";
    case Stage::kReceiving: return "receiving the snapshot: " + placement::bytes_text(now.done);
    case Stage::kClearing:
      return fmt::format("removing the keys of an earlier snapshot: {}", now.done);
    case Stage::kLoading:
      return fmt::format("loading the snapshot: {} of {} keys", now.done, now.all);
    case Stage::kStreaming: break;
  }
  return fmt::format("following: {} commands applied, lag {} ms and {}; {}", now.done,
                     now.lag.millis(), placement::bytes_text(now.lag_bytes), verdict_of(now));
}

// Prints a line for each change of the stage or the verdict, and otherwise every five seconds.
class FollowReport {
 public:
  FollowReport(const Clock& clock, bool is_json) : clock_(clock), is_json_(is_json) {}

  void show(const follow::Progress& now) {
    const std::tuple kind{now.stage, now.is_safe(), now.losses > 0, now.trouble.empty()};
    if (std::exchange(last_, kind) == kind && clock_.now() < next_) return;
    next_ = clock_.now() + Duration::seconds(5);
    if (is_json_)
      print_json(Object()
                     .text("stage", kStageNames.at(static_cast<size_t>(now.stage)))
                     .number("done", now.done)
                     .number("total", now.all)
                     .number("lag_ms", now.lag.millis())
                     .number("lag_bytes", now.lag_bytes)
                     .number("left_out", now.losses)
                     .truth("safe", now.is_safe())
                     .text("trouble", now.trouble));
    else
      console::print("{}\n", progress_line(now));
    console::flush();
  }

 private:
  const Clock& clock_;
  const bool is_json_;
  std::optional<std::tuple<Stage, bool, bool, bool>> last_;
  Time next_;
};

}  // namespace

int follow_redis(World& world, const ConnectOptions& connect, const follow::SourceOptions& source,
                 bool resyncs, bool keeps_other_keys) {
  ImportSession session(world, connect, "follow the Redis at " + to_string(source.address));
  const follow::FollowOptions options{
      .source = source,
      .applier = {.on_left_out = ImportSession::report_left_out},
      .resyncs = resyncs,
      .keeps_other_keys = keeps_other_keys,
      .on_warning = [](const auto& text) { console::print_error("kahuna: warning: {}\n", text); }};
  FollowReport report(*world.host().clock, connect.json);
  follow::Follower* running = nullptr;
  const std::optional<Result<>> result = session.run(
      [&](follow::Target& target) {
        follow::Follower follower(world.host(), target, options, session.files());
        running = &follower;
        return follower.run();
      },
      [&] {
        if (running) report.show(running->progress());
      });
  if (result && !*result) return session.failed_with(result->error());
  if (!result)
    console::print_error(
        "kahuna: stopped. The imported keys do not expire until --cut-over; run this command again "
        "to go on\n");
  else if (connect.json)
    print_json(Object().text("stage", "cut-over"));
  else
    console::print("the cut-over has ended this import\n");
  return kSuccess;
}

}  // namespace kahuna::cli
