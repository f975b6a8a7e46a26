#include "kahuna/cli/import/session.h"

#include "kahuna/cli/data/direct.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"

namespace kahuna::cli {
namespace {

std::shared_ptr<client::Client> client_of_session(World& world, const ConnectOptions& connect) {
  catch_up(world);
  client::Options options = client_options(connect);
  options.inspects = true;
  // The writes of a snapshot must outlast an election, since their failure needs a new snapshot.
  options.timeout = std::max(options.timeout, Duration::seconds(30));
  return client::Client::create(world.host(), options);
}

}  // namespace

ImportSession::ImportSession(World& world, const ConnectOptions& connect, const std::string& action)
    : world_(world),
      connect_(connect),
      client_(client_of_session(world, connect)),
      action_(action) {}

std::optional<Result<>> ImportSession::run(const std::function<Result<>(follow::Target&)>& body,
                                           const std::function<void()>& on_tick) {
  // A wrong address or password shows within the usual timeout.
  if (const auto reached = ask<Timestamp>(world_, *client_, client::timestamp, connect_.timeout);
      !reached)
    return fail(reached.error());
  has_reached_cluster_ = true;
  if (!action_.empty()) announce_to_audit_log(world_, *client_, action_);
  std::optional<Result<>> result;
  bool is_interrupted = false;
  Clock& clock = *world_.host().clock;
  Fibers fibers(clock, *world_.host().scheduler);
  fibers.spawn("import", [&](Suspend s) {
    follow::Target target(s, *client_);
    result = body(target);
    world_.stop();
  });
  world_.on_signal([&](int) {
    is_interrupted = true;
    world_.stop();
  });
  while (!result && !is_interrupted) {  // NOLINT(bugprone-infinite-loop)
    run_for(world_, Duration::millis(250));
    if (!result) on_tick();
  }
  world_.on_signal({});
  console::hide_progress();
  return result;
}

// Later errors say themselves what to do, and may concern the source.
int ImportSession::failed_with(const Error& error) const {
  if (!has_reached_cluster_) return failed(error, connect_);
  report_error(error, connect_.json);
  return error.code == ErrorCode::kInUse ? kNegative : status_of(error.code);
}

void ImportSession::report_left_out(const std::string& text) {
  console::print_error("kahuna: left out {}\n", text);
}

}  // namespace kahuna::cli
