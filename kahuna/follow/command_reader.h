// Parses the commands of a replication stream or an append-only file: arrays of bulk strings.
//
//   CRD1 the result does not depend on how the bytes are split into pieces;
//   CRD2 memory grows with the bytes that have arrived, up to the limit of one command.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::follow {

struct SourceCommand {
  std::vector<std::string> args;  // one at least
  uint64_t end = 0;               // the offset behind it
  bool is_too_large = false;      // only its first arguments are here, and the last may be cut
};

class CommandReader {
 public:
  // `offset` is that of the first byte. Each argument counts with some bytes beside its own.
  CommandReader(uint64_t offset, size_t command_bytes_max)
      : offset_(offset), command_bytes_max_(command_bytes_max) {}

  // Takes bytes from the front, up to the end of a command. None: all are used. kDamaged names the
  // offset, and ends the reading.
  Result<std::optional<SourceCommand>> next(std::string_view& bytes);
  // A part of a command has come.
  bool is_midway() const { return args_left_ > 0 || !line_.empty(); }

 private:
  // False: the line has not ended.
  Result<bool> read_line(std::string_view& bytes);
  Result<> take_line();
  Result<> read_argument(std::string_view& bytes);
  std::unexpected<Error> malformed(std::string_view what) const;

  uint64_t offset_;
  const size_t command_bytes_max_;
  std::string line_;
  SourceCommand command_;
  uint64_t args_left_ = 0;
  uint64_t bytes_left_ = 0;  // of the present argument, with its line end; 0: a line comes next
  size_t command_bytes_ = 0;
};

}  // namespace kahuna::follow
