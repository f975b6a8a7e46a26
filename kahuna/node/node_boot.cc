// From a data directory to running replicas.
#include "kahuna/migrations/journals.h"
#include "kahuna/node/cluster/once_free.h"
#include "kahuna/node/engine_damage.h"
#include "kahuna/node/node_impl.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::node {

Result<> NodeImpl::boot(Suspend s) {
  disk_.make_room_to_start(s);
  ASSIGN_OR_RETURN(identity_, Identity::load(s, host_, options_.name, journals(), longest_promise()));
  if (identity_->removed()) return fail(was_removed(options_.name));
  // An address that is in use is found out before logs and engine are opened, which leaves
  // something in the directory each time: whoever supervises this node may start it again and
  // again.
  RETURN_IF_ERROR(once_free(s, [this] {
    return host_.network->listen(options_.listen, [](std::unique_ptr<Stream>) {});
  }));
  RETURN_IF_ERROR(peers_.check_own_directory(s));
  RETURN_IF_ERROR(peers_.check_releases(s, options_.journal));
  ASSIGN_OR_RETURN(only_copy_, is_only_copy(s, *host_.disk));
  RETURN_IF_ERROR(open_engine(s));
  RETURN_IF_ERROR(
      migrations::open_journals(s, host_, options_.journal, journals(), *identity_, shards_));
  // Without TLS only a single node can have users.
  if (options_.security.tls || is_only_member()) gate_.directory.doubt();
  gate_.directory.send_changed();
  RETURN_IF_ERROR(tls_requirement_.open(s));
  peers_.arrivals().set_tls(gate_.native_tls());
  ASSIGN_OR_RETURN(listener_, once_free(s, [this] {
                     return host_.network->listen(
                         options_.listen, std::bind_front(&Arrivals::accept, &peers_.arrivals()));
                   }));
  peers_.listens_on(listener_->address());
  for (size_t place = 0; place < options_.fronts.size(); ++place) {
    ASSIGN_OR_RETURN(const Frontend* frontend,
                     once_free(s, [&] { return assembly_.open_frontend(place); }));
    other_loops_.open_frontend(place, *frontend);
  }
  RETURN_IF_ERROR(peers_.check_founders(s));
  if (options_.joins) peers_.bootstrap().begin_joining();
  if (identity_->founding()) return start_groups(s);
  if (!options_.joins) peers_.bootstrap().begin_founding();
  return {};
}

Result<> NodeImpl::start_groups(Suspend s) {
  const Founding& founding = *identity_->founding();
  if (is_only_member() && !only_copy_) {
    RETURN_IF_ERROR(note_only_copy(s, *host_.disk, true));
    only_copy_ = true;
  }
  auto hosted = shards_.start(s,
                              {.self = identity_->node(),
                               .founding = founding,
                               .partitions = partition::founding_descriptors(founding.partitions),
                               .alone = is_alone(),
                               .promise = identity_->longest_promise()},
                              *engine_);
  if (!hosted) {
    // The engine is all that is read there, on any loop.
    if (hosted.error().code == ErrorCode::kDamaged && !is_alone()) {
      RETURN_IF_ERROR(note_damaged_engine(s, *host_.disk));
      renews_engine_ = true;
    }
    return hosted;
  }
  reconciler_.open(founding, identity_->node());
  horizon_.open(*engine_);
  prefix_horizons_.open(*engine_);
  gate_.directory.update();
  tls_requirement_.update();
  operations_.on_meta();
  prefix_horizons_.update(shared_.quotas->get());
  if (!options_.security.tls) gate_.directory.trust_own_log();
  service_.open(map_.map(), identity_->node(), founding.cluster);
  RETURN_IF_ERROR(peers_.open(s));
  other_loops_.open(identity_->node(), founding.cluster);
  shards_.on_loop(0, [this](Shard& home) {
    home.groups()->transfers().set_close_window([this] { return oracle_.close_window(); });
  });
  started_at_ = host_.clock->now();
  shards_.begin();
  peers_.begin();
  placing_->on_meta();
  disk_.open(*engine_);
  scrubber_.open(fibers_, options_.scrub_interval);
  return {};
}

void NodeImpl::found(Founding founding, std::optional<Roster> roster) {
  fibers_.spawn("found", [this, founding = std::move(founding),
                          roster = std::move(roster)](Suspend s) mutable {
    auto stored = identity_->found(s, host_, std::move(founding), std::move(roster));
    if (stored) stored = start_groups(s);
    if (!stored) return stop(stored.error());
    peers_.bootstrap().founded();
  });
}

}  // namespace kahuna::node
