// From a data directory to running replicas.
#include "kahuna/node/cluster/journals.h"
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
  ASSIGN_OR_RETURN(only_copy_, is_only_copy(s, *host_.disk));
  RETURN_IF_ERROR(open_engine(s));
  RETURN_IF_ERROR(open_journals(s));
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
                     once_free(s, [&] { return serving_.open_frontend(place); }));
    other_loops_.open_frontend(place, *frontend);
  }
  RETURN_IF_ERROR(peers_.check_founders(s));
  if (options_.joins) peers_.bootstrap().begin_joining();
  if (identity_->founding()) return start_groups(s);
  if (!options_.joins) peers_.bootstrap().begin_founding();
  return {};
}

Result<> NodeImpl::open_journals(Suspend s) {
  if (identity_->journals_left()) {
    RETURN_IF_ERROR(remove_other_journals(s, host_, options_.journal, identity_->layout()));
    RETURN_IF_ERROR(identity_->lay_out(s, host_, identity_->layout(), false));
  }
  if (identity_->layout().loops != journals()) return lay_out_journals(s);
  return shards_.open(s, identity_->layout(), had_journals());
}

// A node is founded, or let in, with its journals open.
bool NodeImpl::had_journals() const {
  return identity_->founding().has_value();
}

// The number of journals changes: journals.h.
Result<> NodeImpl::lay_out_journals(Suspend s) {
  SOMETIMES(journals_laid_out_anew);
  const Layout before = identity_->layout(), after{journals(), identity_->boot().number};
  if (auto copied = copy_journals(s, before, after); !copied) {
    Error error = std::move(copied.error());
    if (error.code == ErrorCode::kNoSpace && before.loops == loops())
      return keep_journals(s, before);
    error.text += "; this happened while copying the logs into one journal; they are unchanged";
    if (error.code == ErrorCode::kNoSpace)
      error.text += ", and need no copy with --loops " + std::to_string(before.loops);
    return fail(std::move(error));
  }
  RETURN_IF_ERROR(identity_->lay_out(s, host_, after, true));
  RETURN_IF_ERROR(remove_other_journals(s, host_, options_.journal, after));
  return identity_->lay_out(s, host_, after, false);
}

// A node with a full disk must start, so that keys can be deleted. The next start copies again.
Result<> NodeImpl::keep_journals(Suspend s, const Layout& layout) {
  SOMETIMES(journals_stay_apart_on_a_full_disk);
  shards_.home().close_journal();
  (void)remove_other_journals(s, host_, options_.journal, layout);  // or the next start does
  return shards_.open(s, layout, had_journals());
}

Result<> NodeImpl::copy_journals(Suspend s, const Layout& before, const Layout& after) {
  RETURN_IF_ERROR(identity_->lay_out(s, host_, before, true));
  ASSIGN_OR_RETURN(RecoveredGroups groups,
                   read_journals(s, host_, options_.journal, before, had_journals()));
  RETURN_IF_ERROR(shards_.open(s, after, false));
  return shards_.adopt(s, after, groups);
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
