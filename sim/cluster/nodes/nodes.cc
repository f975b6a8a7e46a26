#include "sim/cluster/nodes/nodes.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/rows.h"
#include "runtime/probe.h"

namespace kahuna::sim {

Nodes::Nodes(World& world, const ClusterOptions& options, RandomStream& random, RunState& run,
             Supervisor& supervisor)
    : world_(world), options_(options), random_(random), run_(run), supervisor_(supervisor) {
  for (size_t i = 0; i < slots_.size(); ++i) {
    slots_[i].name = fmt::format("n{}", i + 1);
    slots_[i].address = {slots_[i].name, kPort};
    slots_[i].handle = world_.add_node(slots_[i].name);
  }
}

std::vector<Address> Nodes::addresses() const {
  std::vector<Address> list;
  for (const Slot& slot : slots_) list.push_back(slot.address);
  return list;
}

bool Nodes::is_founded() const {
  return std::any_of(slots_.begin(), slots_.end(), [](const Slot& slot) {
    return slot.booted_once || (slot.node && slot.node->booted());
  });
}

Result<uint64_t> Nodes::state_digest(size_t node, PartitionId id) const {
  auto state = const_cast<partition::StateMachine*>(slots_[node].node->state(id));
  Result<Hash128> digest;
  world_.in_turn(slots_[node].handle, [&] { digest = state->digest(); });
  if (!digest) return fail(digest.error());
  return digest->low() ^ digest->high();
}

uint64_t Nodes::record_bytes(size_t node) const {
  const Slot& slot = slots_[node];
  if (!slot.node || !slot.node->booted()) return 0;
  const engine::RowRange records =
      partition::rows_of({.start = std::string(partition::user_positions())}).front();
  uint64_t bytes = 0;
  // The base class counts each row. RocksDB's estimate includes removed ones.
  world_.in_turn(slot.handle, [&] {
    bytes = slot.engine->Engine::approximate_bytes(records.first, records.second);
  });
  return bytes;
}

void Nodes::restart(size_t node) {
  Slot& slot = slots_[node];
  if (up(node) || slot.frozen || run_.violation() || !supervisor_.prepare_start(node)) return;
  world_.cancel(std::exchange(slot.restart, 0));
  ++slot.starts;
  ++slot.directory_starts;
  supervisor_.before_start(node);
  slot.stopping = false;
  Host& host = world_.start(slot.handle, draw_loops(node));
  open_files(node);
  world_.in_turn(slot.handle, [&] { slot.node = supervisor_.start_node(node, host); });
}

void Nodes::restart_later(size_t node) {
  if (slots_[node].frozen || run_.violation()) return;
  Duration wait = draw(random_, options_.restart_min, options_.restart_max);
  slots_[node].restart = world_.call_at(world_.now() + wait, [this, node] {
    slots_[node].restart = 0;
    restart(node);
  });
}

size_t Nodes::draw_loops(size_t node) const {
  if (options_.loops == 1 || !options_.loops_vary) return options_.loops;
  return 1 + dice("loops", node).below(options_.loops);
}

void Nodes::crash(size_t node, CrashKind kind) {
  Slot& slot = slots_[node];
  world_.cancel(std::exchange(slot.restart, 0));
  if (!world_.running(slot.handle)) return;
  const uint64_t boot = slot.node ? slot.node->boot() : 0;
  slot.booted_once |= slot.node && slot.node->booted();
  disk(node).set_garbles(kind == CrashKind::kPower && supervisor_.may_garble());
  world_.crash(slot.handle, kind, [&] { slot.node.reset(); });
  disk(node).set_garbles(false);
  slot.files.reset();
  supervisor_.after_crash(node, boot);
}

void Nodes::stop(size_t node, Callback<void()> done) {
  Slot& slot = slots_[node];
  if (!slot.node || std::exchange(slot.stopping, true)) return;
  uint64_t start = slot.starts;
  world_.in_turn(slot.handle, [&] {
    slot.node->shut_down(
        [this, node, start, asked = world_.now(), done = std::move(done)]() mutable {
          // The process ends outside its own turn.
          world_.call_soon([this, node, start, asked, done = std::move(done)]() mutable {
            if (!still_runs(node, start)) return;
            if (options_.stop_max > Duration() && world_.now() - asked > options_.stop_max)
              run_.report("stop", fmt::format("{} took {} to stop", slots_[node].name,
                                              to_string(world_.now() - asked)));
            SOMETIMES(sim_process_stopped_when_asked);
            done();
          });
        });
  });
}

void Nodes::halt(size_t node, const Error& error) {
  slots_[node].last_fatal = error.text;
  world_.halt(handle(node));
}

void Nodes::freeze(size_t node) {
  Slot& slot = slots_[node];
  slot.frozen = true;
  world_.cancel(std::exchange(slot.restart, 0));
  if (!up(node)) return;
  switch (random_.below(4)) {
    case 0: world_.pause(slot.handle); break;
    case 1:
      for (uint32_t other = 0; other < world_.nodes(); ++other) {
        if (other == slot.handle.index) continue;
        world_.block(slot.handle, {other});
        world_.block({other}, slot.handle);
      }
      break;
    default: crash(node, CrashKind::kPower); break;
  }
}

void Nodes::empty_directory(size_t node) {
  Slot& slot = slots_[node];
  world_.disk(slot.handle).wipe();
  supervisor_.on_emptied(node);
  slot.id = NodeId();
  slot.directory_starts = 0;
}

void Nodes::swap_hosts(size_t one, size_t other) {
  world_.network().swap_hosts(slots_[one].handle.index, slots_[other].handle.index);
  std::swap(slots_[one].address, slots_[other].address);
}

bool Nodes::move_leader(PartitionId id, size_t to) {
  // An earlier term's leader may not know yet that it is one no more.
  const Slot* leader = nullptr;
  Term term;
  for (const Slot& slot : slots_) {
    const raft::Replica* replica = slot.node ? slot.node->replica(id) : nullptr;
    if (!replica || replica->role() != raft::Role::kLeader || replica->term() < term) continue;
    leader = &slot;
    term = replica->term();
  }
  const Slot& target = slots_[to];
  if (!leader || leader == &target || !target.node || !target.node->id()) return false;
  if (world_.paused(leader->handle)) return false;
  world_.in_turn(leader->handle, [&] { leader->node->move_leader(id, target.node->id()); });
  return true;
}

placement::Leaders Nodes::leader_policy(size_t node) const {
  placement::Leaders leaders;
  if (is_ready(node) && !world_.paused(handle(node)))
    world_.in_turn(handle(node), [&] { leaders = slots_[node].node->leaders(); });
  return leaders;
}

bool Nodes::send_command(size_t node, const std::string& text) {
  const Slot& slot = slots_[node];
  if (!slot.node || !slot.node->booted() || world_.paused(slot.handle)) return false;
  world_.in_turn(slot.handle, [&] { slot.node->wish(text); });
  return true;
}

}  // namespace kahuna::sim
