// Turns the bytes of a source into steps. A step is a command, or all commands of a transaction, in the
// form that a replica of it may run. So a commit may end after any step.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "kahuna/follow/command_reader.h"
#include "kahuna/follow/protocol.h"

namespace kahuna::follow {

struct Step {
  // Their held keys go before the commands run. -1: all databases.
  std::vector<int> flushed = {};
  std::string commands = {};  // packed (protocol.h)
  size_t count = 0;
  std::vector<std::string> losses = {};  // its commands that cannot be sent
  std::vector<std::string> notes = {};   // its commands that are left out, and change no key
  uint64_t end = 0, database = 0;        // the position behind it
  bool is_write = false;                 // no expiry or eviction can have caused it

  // Passes over its commands, which become a loss.
  void give_up(std::string_view reason);
};

class StepReader {
 public:
  explicit StepReader(const Position& from, size_t step_bytes_max = kUploadBytesMax)
      : reader_(from.offset, step_bytes_max),
        step_bytes_max_(step_bytes_max),
        database_(from.database) {}

  // Appends the steps that these bytes complete. kDamaged.
  Result<> read(std::string_view bytes, std::deque<Step>& steps);
  // The bytes have ended inside a command or a transaction.
  bool is_midway() const { return is_in_multi_ || reader_.is_midway(); }

 private:
  void add(SourceCommand& command);
  void flush(int database);

  CommandReader reader_;
  const size_t step_bytes_max_;
  uint64_t database_;
  Step step_;
  bool is_in_multi_ = false, is_too_large_ = false;
};

}  // namespace kahuna::follow
