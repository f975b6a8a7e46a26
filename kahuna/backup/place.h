// Access to local data directories on which no server runs. All calls block.
#pragma once

#include <functional>

#include "kahuna/backup/archive.h"
#include "kahuna/journal/journal.h"
#include "kahuna/node/cluster/identity.h"
#include "net/loop.h"

namespace kahuna::backup {

// "cannot ACTION: " and errno's text.
std::unexpected<Error> system_failure(const std::string& action);
Result<std::vector<std::string>> names_in(const std::string& directory);  // sorted
Result<> make_directories(const std::string& path);
Result<> move_durably(const std::string& from, const std::string& to);
void remove_tree(const std::string& path);
// Copies a closed engine. Its tables never change, so `links` may share them.
Result<> copy_engine(const std::string& from, const std::string& to, bool links);

// A data directory, with an event loop for the parts of a node that need one.
class Place {
 public:
  static Result<std::unique_ptr<Place>> open(const std::string& path);
  explicit Place(std::unique_ptr<net::Loop> loop)
      : loop_(std::move(loop)), fibers_(*host().clock, *host().scheduler) {}
  ~Place() { fibers_.cancel_all(); }

  Host& host() { return loop_->host(); }
  // Runs the loop until `task` has ended.
  Result<> run(const std::function<Result<>(Suspend)>& task);

  // Locks the directory, and formats it if it is empty.
  Result<> load_identity(const std::string& name);
  node::Identity& identity() { return *identity_; }
  Result<> create_journal();
  Result<> open_engine(bool is_rocks);
  engine::Engine& engine() { return *engine_; }
  // Waits while the engine is busy.
  Result<> write(const engine::WriteBatch& batch);
  Result<> flush();

 private:
  std::unique_ptr<net::Loop> loop_;
  Fibers fibers_;
  std::unique_ptr<node::Identity> identity_;
  std::unique_ptr<journal::Journal> journal_;
  std::unique_ptr<engine::Engine> engine_;
};

// Adds the row of a record.
void put_record(engine::WriteBatch& batch, std::string_view position,
                const partition::RecordRow& record, Index index);

}  // namespace kahuna::backup
