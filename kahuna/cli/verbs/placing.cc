#include "kahuna/cli/verbs/placing.h"

#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"

namespace kahuna::cli {

Result<PartitionId> read_partition(const std::string& text) {
  uint64_t id = 0;
  if (!text.empty() && assign(id, console::Setting::kNumber, text, "")) return PartitionId(id);
  return fail(
      ErrorCode::kInvalid,
      "'" + text + "' is not a partition: write its number, as 'kahuna partitions' lists it");
}

Result<Survey> survey_partitions(World& world, client::Client& client) {
  return ask<Survey>(world, client, client::list_partitions);
}

Result<Survey::Partition> find_partition(World& world, client::Client& client, PartitionId id) {
  ASSIGN_OR_RETURN(const Survey survey, survey_partitions(world, client));
  if (const Survey::Partition* found = survey.find(id)) return *found;
  return fail(ErrorCode::kInvalid,
              fmt::format("there is no partition {}; 'kahuna partitions' lists them", id.value()));
}

bool is_among(const std::string& name, const std::vector<std::string>& names) {
  return std::ranges::find(names, name) != names.end();
}

Result<> MoveWait::check() {
  ASSIGN_OR_RETURN(timeout_, read_duration("--wait", text_));
  return {};
}

int MoveWait::run(World& world, client::Client& client, const ConnectOptions& connect,
                  const std::function<Result<bool>(const Survey::Partition&)>& is_left,
                  const std::string& done) const {
  constexpr Duration kPause = Duration::millis(250);
  Clock& clock = *world.host().clock;
  const Time until = clock.now() + timeout_;
  ptrdiff_t left = 0;
  for (;;) {
    const auto survey = survey_partitions(world, client);
    if (!survey)
      return failed({survey.error().code, survey.error().reason,
                     survey.error().text + "; the change is recorded, and the moves go on"},
                    connect);
    left = 0;
    for (const Survey::Partition& each : survey->partitions) {
      const Result<bool> waits = is_left(each);
      if (!waits) return failed(waits.error(), connect);
      left += *waits;
    }
    if (left == 0 || clock.now() >= until) break;
    console::show_progress(fmt::format("partitions still to move: {}", left));
    (void)ask<void>(world, client, [&](auto&, auto rested) {
      clock.call_at(clock.now() + kPause, [rested] { rested({}); });
    });
  }
  if (connect.json)
    print_json(Object().truth("done", left == 0).number("left", left));
  else if (left == 0)
    console::print("{}\n", done);
  else
    console::print("recorded; partitions still to move: {}; 'kahuna partitions' shows them\n",
                   left);
  return left == 0 || timeout_ == Duration() ? kSuccess : kUnavailable;
}

}  // namespace kahuna::cli
