#include "kahuna/backup/new_cluster.h"

#include "kahuna/backup/catalog.h"
#include "kahuna/backup/place.h"

namespace kahuna::backup {
namespace {

constexpr const char* kUnfinished = "unfinished-restore";

}  // namespace

NewCluster::NewCluster(Target target) : target_(std::move(target)) {}

NewCluster::~NewCluster() {
  store_.reset();
  for (size_t i = 0; has_begun_ && i < target_.founders.size(); ++i)
    for (const char* part : {"/store", "/node", "/scratch"}) remove_tree(staging(i) + part);
}

std::string NewCluster::staging(size_t founder) const {
  return target_.directory_of(target_.founders[founder].first) + "/" + kUnfinished;
}

Result<> NewCluster::begin() {
  ASSIGN_OR_RETURN(lock_, lock_directory(target_.directory));
  for (const auto& [name, address] : target_.founders) {
    const std::string directory = target_.directory_of(name);
    RETURN_IF_ERROR(make_directories(directory));
    ASSIGN_OR_RETURN(const auto names, names_in(directory));
    for (const std::string& found : names)
      if (found != kUnfinished && found != "lock" && found != "lost+found")
        return fail(ErrorCode::kInUse,
                    directory + " holds '" + found + "'; a new cluster needs an empty directory");
  }
  has_begun_ = true;
  for (size_t i = 0; i < target_.founders.size(); ++i) {
    remove_tree(staging(i));
    RETURN_IF_ERROR(make_directories(staging(i)));
  }
  ASSIGN_OR_RETURN(store_, Place::open(staging(0) + "/store"));
  state_.emplace(target_, store_->host());
  return store_->open_engine(/*is_rocks=*/true);
}

Result<bool> NewCluster::has(std::string_view position) {
  std::string row, value;
  return store_->engine().first(partition::rows_from(engine::RowKind::kRecord, position),
                                partition::rows_after(engine::RowKind::kRecord, position), row,
                                value);
}

Result<> NewCluster::add(const partition::DumpPage& page,
                         const partition::DumpPage::Records& records, PageTime read) {
  engine::WriteBatch batch;
  RETURN_IF_ERROR(state_->add(page, records, read, batch));
  return batch.empty() ? Result<>() : store_->write(batch);
}

Result<> NewCluster::write_identities() {
  node::Founding founding = state_->founding();
  std::vector<std::unique_ptr<Place>> places;
  for (const auto& [name, address] : target_.founders) {
    ASSIGN_OR_RETURN(auto place, Place::open(staging(places.size()) + "/node"));
    RETURN_IF_ERROR(place->load_identity(name));
    founding.members.push_back({place->identity().node(), name, address});
    places.push_back(std::move(place));
  }
  for (const auto& place : places) {
    RETURN_IF_ERROR(place->create_journal());
    RETURN_IF_ERROR(
        place->run([&](Suspend s) { return place->identity().found(s, place->host(), founding); }));
  }
  return {};
}

Result<Founded> NewCluster::finish(Timestamp at) {
  engine::WriteBatch batch;
  const Founded& founded = state_->finish(at, batch);
  RETURN_IF_ERROR(store_->write(batch));
  RETURN_IF_ERROR(store_->flush());
  store_.reset();
  RETURN_IF_ERROR(write_identities());
  const std::string engine = staging(0) + "/store/engine";
  for (size_t i = 1; i < target_.founders.size(); ++i)
    RETURN_IF_ERROR(copy_engine(engine, staging(i) + "/node/engine", /*links=*/false));
  RETURN_IF_ERROR(move_durably(engine, staging(0) + "/node/engine"));
  for (size_t i = 0; i < target_.founders.size(); ++i) {
    for (const char* part : {"/engine", "/journal", "/identity"})  // NC2
      RETURN_IF_ERROR(move_durably(staging(i) + "/node" + part,
                                   target_.directory_of(target_.founders[i].first) + part));
    remove_tree(staging(i));
  }
  return founded;
}

}  // namespace kahuna::backup
