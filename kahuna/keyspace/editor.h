// Changes the records of a keyspace. Lives while one log entry is applied.
#pragma once

#include "kahuna/keyspace/view.h"
#include "runtime/levels.h"

namespace kahuna::keyspace {

class Editor : public View {
 public:
  explicit Editor(MutableRecords& records, SemanticLevel level = kCurrentSemanticLevel)
      : View(records), records_(records), level_(level), saved_(root_) {}
  // Call it last. Writes the root if it has changed.
  void save(Term term);

  Refusal create(uint64_t id, int64_t revision, int64_t history_seconds);
  void destroy();
  // For a restore: continues at that revision, which is above the present one.
  void jump_to(int64_t revision);
  void set_history(int64_t seconds);
  // Commits the changes as the next revision, unless there are none.
  void commit(const std::vector<Pair>& changes);
  // For Request::What::kLoad.
  Refusal load(const Request& request);
  Refusal compact(int64_t revision);

  // The lease lasts so long from now on.
  Lease prolong(int64_t id, int64_t seconds);
  // Returns the number of keys that it has deleted. Keys beyond kChangesMax go in later revisions.
  size_t end_lease(int64_t id);
  bool is_lease_id_taken(int64_t id);

  // As in machine.h.
  void on_deadline(std::string_view record, size_t& work);

 private:
  void write_change(const Pair& pair, Place place, bool is_last);
  // Stores the changes from `next` on in a record, and moves `next` past them.
  void defer_changes(const std::vector<Pair>& changes, const std::vector<Place>& places,
                     size_t& next);
  size_t write_deferred(std::string_view cursor);
  void tick(Ticks ticks);
  std::vector<std::pair<Mark, std::string>> take_changes(Place& next, int64_t end);
  size_t sweep_history();
  size_t release_replaced(Place& released);
  size_t sweep_everything(const std::string& from);
  LogTime after_ms(int64_t millis) const;

  MutableRecords& records_;
  const SemanticLevel level_;
  const Root saved_;
};

}  // namespace kahuna::keyspace
