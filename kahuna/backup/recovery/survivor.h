// The directory of a stopped node, with a copy of its engine to which the logs are applied. All calls block.
#pragma once

#include "kahuna/backup/place.h"
#include "kahuna/backup/recovery/surviving_store.h"

namespace kahuna::backup {

class Survivor {
 public:
  // Locks the directory. kInUse: its server runs.
  Result<> open(const std::string& directory, const std::string& scratch, Traces& traces);
  ClusterId cluster() const { return directory_->identity().founding()->cluster; }
  SurvivingStore& store() { return *store_; }
  // Closes the copy, and ends store(). No server starts on the directory afterwards, and open() still reads it.
  Result<> retire();

 private:
  std::unique_ptr<Place> directory_, copy_;
  std::unique_ptr<SurvivingStore> store_;
};

}  // namespace kahuna::backup
