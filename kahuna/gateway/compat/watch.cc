// A watch is a loop of long polls to the node's service.
#include "kahuna/gateway/compat/watch.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/txn/timeline.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::gateway::compat {
namespace {

constexpr size_t kUnsentMax = size_t{1} << 20;
// A resumed watch repeats the changes of this time.
constexpr Duration kRepeated = Duration::seconds(10);
constexpr Duration kIdle = Duration::seconds(15), kWatchPause = Duration::millis(100);
constexpr int64_t kShutdown = 5;  // a reason to lag

// Partitions report their events in no common order, and the client knows no moment before which it
// has all of them. So a watch resumes some time before the earliest that the client names. 0: from
// now on.
uint64_t version_before(const std::vector<Moment>& moments) {
  uint64_t first = 0;
  for (const Moment& moment : moments) {
    if (!moment) continue;
    const int64_t ms = std::max<int64_t>(moment.ms - kRepeated.millis(), 1);
    const uint64_t version = txn::timestamp_of(static_cast<uint64_t>(ms)).value() |
                             std::min<uint32_t>(moment.counter, 0xffff);
    first = first == 0 ? version : std::min(first, version);
  }
  return first;
}

Type refusal_of(const Watch& watch) {
  if (watch.ephemeral) return Type::kWatchOnEphemeral;
  const bool needs_name = watch.scope != Watch::Scope::kPrefix;
  if (watch.scope > Watch::Scope::kRange || (needs_name && bucket_of(watch.name).empty()))
    return Type::kInvalidInput;
  return Type::kGot;
}

class Run {
 public:
  Run(Suspend s, node::FrontendApi& service, const Watch& watch, Watcher& watcher)
      : s_(s),
        service_(service),
        watch_(watch),
        watcher_(watcher),
        bucket_(bucket_of(watch.name)),
        from_(version_before(watch.since)) {}

  void run() {
    Clock& clock = s_.fibers().clock();
    Time gives_up = clock.now() + Cluster::kRequestTimeout;
    if (!is_allowed()) return;
    while (watcher_.is_open()) {
      node::Response response = poll_events(is_opened_ ? kIdle : Duration::millis(1));
      if (!watcher_.is_open() || !is_allowed()) return;
      const auto events = Body<watch::Events>::read(response.body);
      if (response.ok())
        gives_up = Time::max();
      else if (is_opened_)
        gives_up = std::min(gives_up, clock.now() + kWatchOutageMax);
      if (!response.ok() && may_retry(response.error.code) != Retry::kNever &&
          response.error.code != ErrorCode::kClosed && clock.now() < gives_up) {
        s_.sleep_until(clock.now() + kWatchPause);
        continue;
      }
      if (!response.ok() || !events) return end(response.error);
      if ((*events)->compacted()) return watcher_.take({.what = Frame::What::kHistoryGone});
      advance_past(**events);
      if (!std::exchange(is_opened_, true)) send_opened();
      for (const watch::Event* event : all((*events)->events()))
        if (is_wanted(*event)) take(frame_of(*event));
      if (clock.now() - last_sent_ >= kIdle) {
        watcher_.note_silence();
        last_sent_ = clock.now();
      }
      std::string().swap(response.body);  // the client may take its time
      while (watcher_.is_open() && watcher_.unsent_bytes() > kUnsentMax)
        s_.sleep_until(clock.now() + kWatchPause);
    }
  }

 private:
  std::string watched() const {
    return watch_.scope == Watch::Scope::kRange ? bucket_ + "/" : watch_.name;
  }
  bool is_allowed() {
    return !watch_.admission ||
           watch_.admission->may_watch(s_, watched(), watch_.scope != Watch::Scope::kKey);
  }

  void take(const Frame& frame) {
    watcher_.take(frame);
    last_sent_ = s_.fibers().clock().now();
  }

  node::Response poll_events(Duration wait) {
    node::Request request;
    request.command.kind = node::kWatchRequest;
    request.command.key = watched();
    request.command.body = make_body([&](auto& builder) {
      std::vector<watch::Position> positions;
      for (const auto& [partition, index] : positions_) positions.emplace_back(partition, index);
      const auto list = builder.CreateVectorOfStructs(positions);
      return watch::CreateWatch(builder, watch_.scope != Watch::Scope::kKey, list, from_,
                                static_cast<uint64_t>(wait.millis()));
    });
    request.timeout = kIdle * 2;
    return await<node::Response>(s_, [&](auto done) {
      service_.ask(std::move(request), [done = std::move(done)](node::Response&& response) mutable {
        done(std::move(response));
      });
    });
  }

  void advance_past(const watch::Events& events) {
    from_ = events.from();
    if (!events.positions()) return;
    for (const watch::Position* each : *events.positions())
      if (each->index() > 0) positions_[each->partition()] = each->index();
  }

  bool is_wanted(const watch::Event& event) const {
    const std::string_view key = view_of(event.key());
    const auto partition = static_cast<int64_t>(event.partition());
    if (!watch_.partitions.empty() && std::ranges::count(watch_.partitions, partition) == 0)
      return false;
    return watch_.scope != Watch::Scope::kRange ||
           (partition::space_of(key) == bucket_ && (!watch_.start || key >= *watch_.start) &&
            (!watch_.end || key < *watch_.end));
  }

  Frame frame_of(const watch::Event& event) const {
    const bool is_put = event.what() == watch::What::Put;
    Frame frame{.partition = static_cast<int64_t>(event.partition()),
                .key = std::string(view_of(event.key())),
                .deletes = !is_put,
                .revision = event.revision(),
                .committed = moment_of(Timestamp(event.version()))};
    if (is_put && !watch_.keys_only && !event.value_omitted()) frame.value = view_of(event.value());
    return frame;
  }

  void send_opened() {
    Frame frame{.what = Frame::What::kOpened};
    for (const auto& [partition, index] : positions_)
      if (partition != 0) frame.partitions.push_back(static_cast<int64_t>(partition));
    take(frame);
  }

  void end(const Error& error) {
    const bool can_resume = may_retry(error.code) != Retry::kNever;
    if (!is_opened_)
      return watcher_.take(
          {.what = Frame::What::kRefused, .type = type_of(error, /*writes=*/false)});
    if (can_resume) return watcher_.take({.what = Frame::What::kLagged, .lag_reason = kShutdown});
    watcher_.take({.what = Frame::What::kHistoryGone});
  }

  Suspend s_;
  node::FrontendApi& service_;
  const Watch& watch_;
  Watcher& watcher_;
  const std::string bucket_;
  uint64_t from_;                           // a version; 0: from now on
  std::map<uint64_t, uint64_t> positions_;  // partitions and entries of their logs
  Time last_sent_;                          // of a frame or a keep-alive
  bool is_opened_ = false;
};

}  // namespace

void run_watch(Suspend s, node::FrontendApi& service, const Watch& watch, Watcher& watcher) {
  if (const Type refusal = refusal_of(watch); refusal != Type::kGot)
    return watcher.take({.what = Frame::What::kRefused, .type = refusal});
  Run(s, service, watch, watcher).run();
}

}  // namespace kahuna::gateway::compat
