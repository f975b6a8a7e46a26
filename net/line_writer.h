// Writes the lines of a log on a thread of its own. Any thread may call it.
//
//   LIN1 add() never waits for the destination;
//   LIN2 lines keep their order. Beyond `bytes_max` the oldest waiting lines are dropped, and a
//        notice with their number takes their place;
//   LIN3 destruction waits for the last lines, but no longer than `flush_timeout`.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "runtime/time.h"

namespace kahuna::net {

class LineWriter {
 public:
  // The functions run on the thread. They own their captures, since a stalled thread outlives this.
  struct Options {
    std::function<bool(std::string_view line)> write;  // may block; false: the line is lost
    std::function<std::string(uint64_t dropped)> notice;
    size_t bytes_max = size_t{4} << 20;
    Duration flush_timeout = Duration::seconds(2);
  };
  explicit LineWriter(Options options);
  ~LineWriter();
  LineWriter(const LineWriter&) = delete;
  LineWriter& operator=(const LineWriter&) = delete;

  void add(std::string line);
  // Blocks until no line waits. False: `flush_timeout` has passed first.
  bool flush();
  // Since the start.
  uint64_t dropped() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
  std::thread thread_;
};

// Blocks until all is written, also if the descriptor is non-blocking. False: an error.
bool write_blocking(int descriptor, std::string_view bytes);

}  // namespace kahuna::net
