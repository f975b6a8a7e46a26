// The storage that a partition gives one keyspace: small ordered records with optional deadlines.
//
// No name is a prefix of another, except the empty one. After an error of the storage all records
// seem absent, and the provider discards the outcome.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/ids.h"

namespace kahuna::keyspace {

struct Stored {
  std::string bytes;
  LogTime deadline;  // 0: none
};

class Records {
 public:
  virtual ~Records() = default;
  virtual LogTime now() const = 0;
  virtual std::optional<Stored> get(std::string_view name) = 0;
  // Ascending over [from, to), until the visitor returns false. The visitor makes no other call.
  using Visitor = std::function<bool(std::string_view name, std::string_view bytes)>;
  virtual void visit(std::string_view from, std::string_view to, const Visitor& visitor) = 0;
  // A record is malformed, or is missing though another names it.
  virtual void report_damage() = 0;
};

// While a log entry is applied.
class MutableRecords : public Records {
 public:
  // on_deadline() of machine.h is called once the deadline has passed.
  virtual void put(std::string_view name, std::string_view bytes, LogTime deadline = {}) = 0;
  virtual void remove(std::string_view name) = 0;
  // For a record that is written once and has no deadline. These two need not read the disk.
  virtual void add_once(std::string_view name, std::string_view bytes) = 0;
  virtual void remove_once(std::string_view name) = 0;
  // An entry writes up to twice so many changes. A larger revision takes steps of this size.
  virtual size_t step_changes() const { return SIZE_MAX / 2; }
};

}  // namespace kahuna::keyspace
