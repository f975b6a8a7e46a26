#include "net/line_writer.h"

#include <gtest/gtest.h>

#include <latch>

namespace kahuna::net {
namespace {

struct StalledLog {
  std::latch entered{1}, released{1};
  std::string text;
};

// The write of the line "stall" waits for `released`.
LineWriter::Options writing_to(const std::shared_ptr<StalledLog>& log, Duration flush_timeout) {
  const auto write = [log](std::string_view line) {
    if (line == "stall") {
      log->entered.count_down();
      log->released.wait();
    }
    log->text += line;
    return true;
  };
  return {.write = write,
          .notice = [](uint64_t lines) { return "(" + std::to_string(lines) + ")"; },
          .bytes_max = 2,
          .flush_timeout = flush_timeout};
}

TEST(LineWriter, DropsTheOldestLinesAndMarksTheGap) {
  const auto log = std::make_shared<StalledLog>();
  LineWriter writer(writing_to(log, Duration::seconds(600)));
  writer.add("stall");
  log->entered.wait();
  for (const char* line : {"a", "b", "c", "d", "e"}) writer.add(line);
  EXPECT_EQ(writer.dropped(), 3U);
  log->released.count_down();
  ASSERT_TRUE(writer.flush());
  EXPECT_EQ(log->text, "stall(3)de");
}

TEST(LineWriter, EndsWhileItsDestinationStalls) {
  const auto log = std::make_shared<StalledLog>();
  {
    LineWriter writer(writing_to(log, Duration::millis(1)));
    writer.add("stall");
    log->entered.wait();
    EXPECT_FALSE(writer.flush());
  }
  log->released.count_down();
}

}  // namespace
}  // namespace kahuna::net
