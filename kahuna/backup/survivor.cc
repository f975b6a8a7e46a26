#include "kahuna/backup/survivor.h"

#include <unistd.h>

#include <algorithm>

#include "kahuna/partition/format/map.h"
#include "schemas/body.h"
#include "schemas/meta_generated.h"

namespace kahuna::backup {
namespace {

// Identity::load() wants the name, and verifies the file.
Result<std::string> name_of_node(const std::string& directory) {
  constexpr size_t kPrefixBytes = 8, kBytesMax = 1 << 20;
  const OpenFile file(std::fopen((directory + "/identity").c_str(), "re"));
  if (!file) return system_failure("open the identity file of a node");
  std::string bytes(kBytesMax, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file.get()));
  const auto identity = Body<meta::Identity>::read(bytes.erase(0, kPrefixBytes));
  if (!identity || !(*identity)->name())
    return fail(ErrorCode::kDamaged, "the identity file is damaged");
  return (*identity)->name()->str();
}

}  // namespace

Result<> Survivor::open(const std::string& directory, const std::string& scratch) {
  ASSIGN_OR_RETURN(const std::string name, name_of_node(directory));
  ASSIGN_OR_RETURN(directory_, Place::open(directory));
  if (auto loaded = directory_->load_identity(name); !loaded) {
    if (loaded.error().code == ErrorCode::kInUse)
      loaded.error().text = "the directory is in use; stop its server, and name it only once";
    return loaded;
  }
  if (!directory_->identity().founding())
    return fail(ErrorCode::kInvalid, "the node never belonged to a cluster");
  RETURN_IF_ERROR(directory_->run([&](Suspend s) -> Result<> {
    ASSIGN_OR_RETURN(logs_,
                     node::read_journals(s, directory_->host(), {}, directory_->identity().layout(),
                                         /*must_exist=*/true));
    return {};
  }));
  RETURN_IF_ERROR(copy_engine(directory + "/engine", scratch + "/engine", /*links=*/true));
  ASSIGN_OR_RETURN(store_, Place::open(scratch));
  RETURN_IF_ERROR(store_->open_engine(::access((scratch + "/engine/IDENTITY").c_str(), F_OK) == 0));
  ASSIGN_OR_RETURN(auto partitions, stored_partitions());
  // A partition must have ended its log before its left neighbour absorbs it.
  std::ranges::sort(partitions, std::greater(), &partition::Descriptor::start);
  for (const partition::Descriptor& each : partitions) RETURN_IF_ERROR(replay(each));
  logs_.clear();
  return {};
}

Result<std::vector<partition::Descriptor>> Survivor::stored_partitions() {
  engine::Engine& engine = store_->engine();
  std::map<PartitionId, partition::Descriptor> known;
  for (const auto& [id, mark] : engine.applied()) known[id] = {.id = id, .generation = 0};
  for (const auto& each :
       partition::founding_descriptors(directory_->identity().founding()->partitions))
    known[each.id] = each;
  std::vector<partition::Descriptor> whole;
  for (const auto& [id, founded] : known) {
    std::string ignored;
    ASSIGN_OR_RETURN(const bool is_incomplete,
                     engine.get(partition::make_install_row(id), ignored));
    ASSIGN_OR_RETURN(auto descriptor, partition::stored_descriptor(engine, founded));
    if (!is_incomplete && descriptor.generation > 0) whole.push_back(std::move(descriptor));
  }
  return whole;
}

Result<> Survivor::save(partition::StateMachine& state) {
  engine::WriteBatch batch;
  state.collect(batch);
  RETURN_IF_ERROR(store_->write(batch));
  state.saved();
  return {};
}

Result<> Survivor::replay(const partition::Descriptor& descriptor) {
  ASSIGN_OR_RETURN(auto state, partition::StateMachine::open(store_->engine(), descriptor));
  const journal::RecoveredGroup& log = logs_[descriptor.id];
  if (!log.faulty.empty() || log.hard_state.is_uncertain) ++damaged_logs_;
  for (const raft::Entry& entry : log.entries) {
    const raft::LogPosition last = state.applied().index ? state.applied() : raft::kFoundingBase;
    if (entry.index <= last.index) continue;
    if (entry.index != last.index.next() || entry.term < last.term ||
        entry.kind == raft::EntryKind::kBase)
      break;
    RETURN_IF_ERROR(state.apply(entry));
    if (!state.range_change()) continue;
    RETURN_IF_ERROR(save(state));
    if (state.range_change()->is_split) RETURN_IF_ERROR(replay(state.range_change()->right));
  }
  if (!state.applied().index) return {};  // the node never had this partition
  RETURN_IF_ERROR(save(state));
  replicas_.push_back({std::move(state), store_.get()});
  return {};
}

void Survivor::close_store() {
  replicas_.clear();
  store_.reset();
}

Result<> Survivor::retire() {
  return directory_->run(
      [&](Suspend s) { return directory_->identity().mark_removed(s, directory_->host()); });
}

}  // namespace kahuna::backup
