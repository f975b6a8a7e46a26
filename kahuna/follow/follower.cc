#include "kahuna/follow/follower.h"

#include <charconv>

#include "kahuna/follow/left_over.h"
#include "kahuna/importer/rdb_keys.h"
#include "runtime/probe.h"

namespace kahuna::follow {
namespace {

constexpr Duration kReconnectPause = Duration::seconds(1), kIdlePoll = Duration::millis(500);
constexpr uint64_t kBacklogBytesMin = uint64_t{16} << 20;

bool is_cut_over(const State& state) {
  return state.phase == Phase::kReleasing || state.phase == Phase::kDone;
}

Result<> check_start(const State& state, const FollowOptions& options) {
  if (state.phase == Phase::kReleasing)
    return fail(ErrorCode::kInvalid,
                state.source.empty()
                    ? "the import of append-only files has not ended; run it again first"
                    : "a cut-over has begun; finish it with --cut-over");
  if (state.phase == Phase::kDone && !state.source.empty() && !options.resyncs)
    return fail(ErrorCode::kInvalid,
                "this cluster has been cut over from " + state.source +
                    ", and a new snapshot would overwrite its clients' writes; add --resync if you "
                    "want that");
  return {};
}

bool needs_new_connection(const Error& error) {
  return may_retry(error.code) != Retry::kNever || did_it_happen(error.code) == Happened::kUnknown;
}

}  // namespace

Result<> Follower::run() {
  ASSIGN_OR_RETURN(Response first, target_.try_call({}));
  RETURN_IF_ERROR(check_start(first.state, options_));
  for (State found = std::move(first.state);;) {
    const Error error = follow_once(found).error();
    has_stream_ = false;
    link_.reset();
    progress_ = {.trouble = error.text};
    if (!is_superseded(error) && (owner_ == 0 || !needs_new_connection(error))) return fail(error);
    if (!is_superseded(error)) target_.sleep(kReconnectPause);
    ASSIGN_OR_RETURN(found, target_.read());
    if (found.owner == owner_ && is_cut_over(found)) return await_release();
    // Its predecessor may change the state until it has taken over.
    if (owner_ != 0 ? found.owner != owner_ : is_cut_over(found)) return superseded();
  }
}

// The cut-over may be interrupted. Until it has finished, keys go on expiring in time.
Result<> Follower::await_release() {
  constexpr int64_t kDueMs = 2000;
  progress_ = {.stage = Progress::Stage::kReleasing};
  for (;; target_.sleep(kIdlePoll)) {
    ASSIGN_OR_RETURN(const State state, target_.read());
    if (state.phase != Phase::kReleasing) return {};
    if (auto done = target_.release_held_keys(kDueMs, progress_.done);
        !done && !is_superseded(done.error()))
      return done;
  }
}

// It ends only with an error.
Result<> Follower::follow_once(State found) {
  const Suspend s = target_.suspend();
  const std::string source = to_string(options_.source.address);
  const bool may_resume = found.phase == Phase::kStreaming && (owner_ != 0 || !options_.resyncs);
  RETURN_IF_ERROR(link_.emplace(host_, options_.source, files_.stream).open(s));
  ASSIGN_OR_RETURN(const std::string run_id, check_source());
  ASSIGN_OR_RETURN(const SourceLink::Sync sync,
                   link_->sync(s, may_resume ? found.position : Position()));
  progress_ = {};
  if (sync.is_whole) {
    if (owner_ == 0 && !options_.resyncs && found.phase != Phase::kNone && !is_cut_over(found) &&
        found.source != source)
      return fail(ErrorCode::kInvalid,
                  "this cluster has the keys of an import from " +
                      (found.source.empty() ? "a file" : found.source) +
                      ", which a snapshot of this source would remove; cut that import over first, "
                      "or add --resync");
    // A Redis also takes a new id when it frees its backlog.
    const bool is_same_process = !run_id.empty() && run_id == found.run_id;
    if (may_resume && !is_same_process &&
        sync.position.replication_id != found.position.replication_id)
      return fail(ErrorCode::kInvalid,
                  "the source has restarted or is another server, so it may lack keys that this "
                  "cluster has. Add --resync to replace them with its snapshot, or keep them with "
                  "--cut-over --force");
    if (may_resume)
      options_.on_warning(
          "the source no longer has the commands from the last offset on, so the import loads a "
          "new "
          "snapshot");
    const bool begins_again = options_.resyncs || (found.checks_other_keys && !is_cut_over(found));
    const State next{.source = source,
                     .run_id = run_id,
                     .checks_other_keys = begins_again && !options_.keeps_other_keys};
    RETURN_IF_ERROR(load_snapshot(found, next, sync.position));
    return apply_stream(Position(applier_->state().position));
  }
  SOMETIMES(follower_resumes);
  link_->begin_stream(sync.position.offset, sync.position.offset);
  const State next{.owner = target_.new_owner(), .source = source, .run_id = run_id};
  ASSIGN_OR_RETURN(Response adopted, target_.call({Verb::kAdopt, found, next}));
  if (adopted.state.owner != next.owner) return superseded();
  if (std::exchange(owner_, next.owner) == 0)
    for (const std::string& loss : adopted.state.losses) options_.applier.on_left_out(loss);
  RETURN_IF_ERROR(target_.fence(adopted.state));
  applier_.emplace(target_, options_.applier, std::move(adopted.state))
      .rename_stream(sync.position.replication_id);
  return apply_stream(sync.position);
}

// A user without the right to INFO gets no warnings.
Result<std::string> Follower::check_source() {
  auto fields = link_->info(target_.suspend(), "default");
  if (!fields) return link_->is_open() ? Result<std::string>() : fail(fields.error());
  if (owner_ != 0) return (*fields)["run_id"];
  if ((*fields)["redis_mode"] == "sentinel" || (*fields)["server_mode"] == "sentinel")
    return fail(ErrorCode::kInvalid, "the source is a Sentinel; name its master");
  if ((*fields)["role"] == "slave")
    options_.on_warning("the source is a replica; --cut-over needs the URL of its master");
  if ((*fields)["cluster_enabled"] == "1")
    options_.on_warning(
        "the source is a node of a Redis Cluster, and the import follows only the slots of that "
        "node");
  const std::string& text = (*fields)["repl_backlog_size"];
  uint64_t backlog = kBacklogBytesMin;
  std::from_chars(text.data(), text.data() + text.size(), backlog);
  if (backlog < kBacklogBytesMin)
    options_.on_warning("the source's backlog has only " + text +
                        " bytes, so a short break needs a new snapshot; run 'CONFIG SET "
                        "repl-backlog-size 256mb' there");
  return (*fields)["run_id"];
}

// The keys of the last snapshot stay until the new one is here and intact.
Result<> Follower::load_snapshot(const State& found, State next, Position position) {
  using enum Progress::Stage;
  const Suspend s = target_.suspend();
  progress_.stage = kReceiving;
  ASSIGN_OR_RETURN(const uint64_t size,
                   link_->receive_snapshot(s, files_.snapshot, progress_.done));
  link_->begin_stream(position.offset, 0);
  const auto summary = importer::check_rdb(read_scratch(s, files_.snapshot, size), true);
  if (!summary)
    return fail(ErrorCode::kInvalid, "the source's snapshot is unusable: " + summary.error().text);
  position.database = summary->stream_database;
  const bool checks_other_keys = next.checks_other_keys;
  ASSIGN_OR_RETURN(State state, target_.restart(found, std::move(next)));
  owner_ = state.owner;
  applier_.emplace(target_, options_.applier, std::move(state));
  has_stream_ = true;
  progress_ = {.stage = kClearing};
  RETURN_IF_ERROR(applier_->clear());
  progress_ = {.stage = kLoading, .all = summary->keys};
  ASSIGN_OR_RETURN(const Timestamp began, target_.now());
  if (auto loaded = applier_->load(read_scratch(s, files_.snapshot, size), files_.pages); !loaded) {
    RETURN_IF_ERROR(applier_->check_owner());
    return loaded;
  }
  if (checks_other_keys)
    RETURN_IF_ERROR(find_left_over_keys(target_, began, [this](const std::string& text) {
      options_.on_warning(text);
      applier_->add_loss(text);
    }));
  return applier_->begin_stream(position);
}

// The link begins at `from`. A predecessor may have applied some steps from there on.
Result<> Follower::apply_stream(const Position& from) {
  has_stream_ = true;
  progress_ = {.stage = Progress::Stage::kStreaming};
  const Position& applied = applier_->state().position;
  StepReader reader(from);
  std::deque<Step> steps;
  Result<> link_status;
  while (link_status || !steps.empty()) {
    link_->acknowledge(applied.offset);
    const Time idle_until = host_.clock->now() + kIdlePoll;
    while (link_status && !applier_->is_batch_full(steps)) {
      const auto bytes = link_->take(target_.suspend(), steps.empty() ? idle_until : Time());
      link_status = bytes ? reader.read(*bytes, steps) : fail(bytes.error());
      while (!steps.empty() && steps.front().end <= applied.offset) steps.pop_front();
      if (!bytes || bytes->empty()) break;
    }
    RETURN_IF_ERROR(steps.empty() ? applier_->check_owner() : applier_->apply(steps));
  }
  return link_status;
}

Progress Follower::progress() {
  Progress now = progress_;
  if (now.trouble.empty()) now.trouble = target_.trouble();
  if (!has_stream_) {
    arrivals_.clear();
    return now;
  }
  const State& state = applier_->state();
  const Time time = host_.clock->now();
  const uint64_t received = link_->received();
  if (now.trouble.empty() && !link_->is_open())
    now.trouble = "the connection to the source has ended";
  if (arrivals_.empty() || arrivals_.back().first < received)
    arrivals_.emplace_back(received, time);
  now.done = now.stage == Progress::Stage::kStreaming ? applier_->commands() : applier_->keys();
  if (now.stage != Progress::Stage::kStreaming) return now;
  while (!arrivals_.empty() && arrivals_.front().first <= state.position.offset)
    arrivals_.pop_front();
  now.lag_bytes = received - std::min(received, state.position.offset);
  if (!arrivals_.empty()) now.lag = time - arrivals_.front().second;
  now.losses = state.loss_count;
  now.is_limited = applier_->is_limited();
  return now;
}

}  // namespace kahuna::follow
