#include "kahuna/backup/recovery/survivor.h"

#include <unistd.h>

#include "kahuna/migrations/journals.h"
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

Result<> Survivor::open(const std::string& directory, const std::string& scratch, Traces& traces) {
  ASSIGN_OR_RETURN(const std::string name, name_of_node(directory));
  ASSIGN_OR_RETURN(directory_, Place::open(directory));
  if (auto loaded = directory_->load_identity(name); !loaded) {
    if (loaded.error().code == ErrorCode::kInUse)
      loaded.error().text = "the directory is in use; stop its server, and name it only once";
    return loaded;
  }
  if (!directory_->identity().founding())
    return fail(ErrorCode::kInvalid, "the node never belonged to a cluster");
  journal::RecoveredGroups logs;
  const journal::Options reading{
      .on_entry = [&traces](PartitionId, const raft::Entry& entry) { traces.add(entry); }};
  RETURN_IF_ERROR(directory_->run([&](Suspend s) -> Result<> {
    ASSIGN_OR_RETURN(logs, migrations::read_journals(s, directory_->host(), reading,
                                                     directory_->identity().layout(),
                                                     /*must_exist=*/true));
    return {};
  }));
  RETURN_IF_ERROR(copy_engine(directory + "/engine", scratch + "/engine", /*links=*/true));
  ASSIGN_OR_RETURN(copy_, Place::open(scratch));
  RETURN_IF_ERROR(copy_->open_engine(::access((scratch + "/engine/IDENTITY").c_str(), F_OK) == 0));
  store_ = std::make_unique<SurvivingStore>(copy_->engine(),
                                            std::bind_front(&Place::write, copy_.get()));
  return store_->replay(directory_->identity().founding()->partitions, logs, traces);
}

Result<> Survivor::retire() {
  store_.reset();
  copy_.reset();
  return directory_->run(
      [&](Suspend s) { return directory_->identity().mark_removed(s, directory_->host()); });
}

}  // namespace kahuna::backup
