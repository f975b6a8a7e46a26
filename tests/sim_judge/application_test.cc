#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <thread>

#include "sim/application/driven.h"
#include "sim/testing/fiber_application.h"

namespace kahuna::sim {
namespace {

RunReport run_test(const app::Body& test, uint64_t seed, std::string faults,
                   std::vector<std::pair<std::string, std::string>> pins = {}) {
  auto report =
      Simulation::run({.seed = seed, .pins = std::move(pins), .faults = std::move(faults)},
                      *app::fiber_application(test));
  EXPECT_TRUE(report) << report.error().text;
  return report ? std::move(*report) : RunReport();
}

Result<> three_writers(app::Process& test) {
  for (const char* name : {"ada", "bob", "eve"})
    test.spawn(name,
               [name](app::Process& self) -> Result<> {
                 for (int i = 0; i < 5; ++i) RETURN_IF_ERROR(self.put(name, std::to_string(i)));
                 return {};
               },
               {.restarts = true});
  test.run();
  RETURN_IF_ERROR(test.put("healed", "yes"));
  return {};
}

TEST(Application, EveryKindOfFaultStrikesAndTheRunRepeats) {
  for (const std::string& kind : step_fault_names()) {
    RunReport report;
    uint64_t seed = 0;
    while (report.fault_log.empty() && ++seed < 20) report = run_test(three_writers, seed, kind);
    ASSERT_FALSE(report.fault_log.empty()) << kind;
    EXPECT_EQ(report.fault_log[0].name, kind);
    EXPECT_EQ(report.verdict, Verdict::kPass) << report.reason;
    const RunReport replay =
        run_test(three_writers, seed, kind, {{"fault.only", report.struck().text()}});
    EXPECT_EQ(to_string(replay.hash), to_string(report.hash)) << kind;
    EXPECT_TRUE(run_test(three_writers, seed, kind, {{"fault.only", "none"}}).fault_log.empty());
  }
}

TEST(Application, ACrashedProcessSendsNothingMore) {
  const auto test = [](app::Process& self) -> Result<> {
    self.spawn("ada", [](app::Process& ada) -> Result<> {
      ada.inject("crash", "ada");
      RETURN_IF_ERROR(ada.put("after", "yes"));
      return {};
    });
    self.run();
    ASSIGN_OR_RETURN(const auto value, self.get("after"));
    self.check(value.has_value(), "the write is missing");
    return {};
  };
  const RunReport report = run_test(test, 1, "off");
  EXPECT_EQ(report.verdict, Verdict::kFail);
  EXPECT_TRUE(report.reason.ends_with(": the write is missing")) << report.reason;
  EXPECT_TRUE(report.details.contains("get after -> none")) << report.details;
}

// The driver sends `commands` without a look at the events.
Result<RunReport> run_driver(const std::string& commands) {
  const std::string path = "/tmp/kahuna-driver-" + std::to_string(getpid());
  sockaddr_un address{.sun_family = AF_UNIX};
  path.copy(address.sun_path, path.size());
  const int listener = socket(AF_UNIX, SOCK_STREAM, 0);
  EXPECT_EQ(bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  listen(listener, 1);
  int link = -1;
  std::thread driver([&] {
    link = accept(listener, nullptr, nullptr);
    send(link, commands.data(), commands.size(), MSG_NOSIGNAL);
    shutdown(link, SHUT_WR);
  });
  auto report = Simulation::run({.seed = 7}, *driven_application(path));
  driver.join();
  close(link);
  close(listener);
  unlink(path.c_str());
  return report;
}

TEST(Application, ADriversCommandsEnterTheHash) {
  const auto hash = [](const std::string& note) {
    const auto report = run_driver("note 0 0 1\n" + note + "done 0 0 0\nidle 0 0 0\n");
    return report ? to_string(report->hash) : report.error().text;
  };
  EXPECT_EQ(hash("a"), hash("a"));
  EXPECT_NE(hash("a"), hash("b"));
}

TEST(Application, AWrongCommandIsRefusedWithItsCause) {
  const std::pair<std::string, std::string> cases[] = {
      {"", "the driver has gone"},
      {"hello\n", "is not VERB ID NUMBER LENGTH"},
      {std::string(500, 'x'), "is not VERB ID NUMBER LENGTH"},
      {"note 0 0 99999999999\n", "at most 64 MiB"},
      {"fly 0 0 0\n", "no such command"},
      {"exit 0 0 0\n", "no such command"},
      {"send 1 0 0\n", "no such socket"},
      {"connect 1 0 7\nn1:2073send 1 0 0\n", "not connected"},
      {"connect 1 0 7\nn1:2073connect 1 0 7\nn1:2073", "in use"},
      {"return 1 1 0\n", "an open call"},
      {"start 5 0 0\n", "no such machine"},
      {"machine 2 0 1\na", "count up from 1"},
      {"machine 1 0 2\nn1", "is taken"},
      {"fault 0 0 8\npause n9", "neither a spawned process nor a node"}};
  for (const auto& [commands, cause] : cases) {
    const auto report = run_driver(commands);
    ASSERT_FALSE(report) << commands;
    EXPECT_TRUE(report.error().text.contains(cause)) << report.error().text;
  }
}

}  // namespace
}  // namespace kahuna::sim
