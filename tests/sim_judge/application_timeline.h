// A timeline without a cluster. The test plays both ends of each connection.
#pragma once

#include <fmt/core.h>
#include <gtest/gtest.h>

#include "sim/application/protocols/wire_calls.h"

namespace kahuna::sim {

inline std::string resp_array(const std::vector<std::string>& words, char type = '*') {
  std::string bytes = fmt::format("{}{}\r\n", type, words.size());
  for (const std::string& word : words) bytes += fmt::format("${}\r\n{}\r\n", word.size(), word);
  return bytes;
}

struct TimelineTest : testing::Test {
  using Lines = std::vector<std::string>;

  WireCalls connect(uint16_t port) {
    WireCalls calls(timeline, knowledge, ada, {"n1", port});
    calls.on_connected();
    return calls;
  }
  void wait(int64_t ms) { world.run_until(world.now() + Duration::millis(ms)); }
  // An inline command, and its reply without the last line end.
  void call(const std::string& command, const std::string& reply) {
    wire.on_send(ada, command + "\r\n");
    wire.on_data(reply + "\r\n");
  }
  RunReport report(bool folds = true) const {
    RunReport run;
    run.recording.machines = {"ada", "bob"};
    timeline.write_to(run, folds);
    return run;
  }
  // Those since the last call.
  Lines lines() {
    const RunReport run = report();
    Lines texts;
    while (seen < run.recording.calls.size()) texts.push_back(run.recording.calls[seen++].text);
    return texts;
  }
  Work work() const { return report().work[0]; }

  World world{1};
  Machine ada{world, 0, "ada", {}, {}}, bob{world, 1, "bob", {}, {}};
  Timeline timeline{world};
  RedisKnowledge knowledge;
  WireCalls wire = connect(kRedisPort);
  size_t seen = 0;
};

}  // namespace kahuna::sim
