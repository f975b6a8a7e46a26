#include <fmt/core.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <sstream>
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

Result<RunReport> run_with_link(const std::function<void(int link)>& drive) {
  const std::string path = "/tmp/kahuna-driver-" + std::to_string(getpid());
  sockaddr_un address{.sun_family = AF_UNIX};
  path.copy(address.sun_path, path.size());
  const int listener = socket(AF_UNIX, SOCK_STREAM, 0);
  EXPECT_EQ(bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  listen(listener, 1);
  int link = -1;
  std::thread driver([&] {
    link = accept(listener, nullptr, nullptr);
    drive(link);
    shutdown(link, SHUT_WR);
  });
  auto report = Simulation::run({.seed = 7}, *driven_application(path));
  driver.join();
  close(link);
  close(listener);
  unlink(path.c_str());
  return report;
}

// The driver sends `commands` without a look at the events.
Result<RunReport> run_driver(const std::string& commands) {
  return run_with_link(
      [&](int link) { send(link, commands.data(), commands.size(), MSG_NOSIGNAL); });
}

struct DrivenRequests {
  Result<RunReport> report;
  std::string replies;
  int64_t wall_ns = 0;  // of the last event
};

// The test's machine adds machine 1, sends `bytes` with that NUMBER, and reads until the node closes.
DrivenRequests drive_requests(uint16_t port, const std::string& bytes, uint64_t number = 0) {
  std::map<std::string, std::string> commands = {
      {"start", fmt::format("machine 1 0 3\nadaconnect 1 0 7\nn1:{}", port)},
      {"connected", fmt::format("send 1 {} {}\n{}", number, bytes.size(), bytes)},
      {"closed", "done 0 0 0\n"}};
  DrivenRequests run;
  run.report = run_with_link([&](int link) {
    while (true) {
      std::string line, verb, unused;
      for (char c = 0; recv(link, &c, 1, 0) == 1 && c != '\n';) line += c;
      if (line.empty() || line.starts_with("end")) return;
      size_t size = 0;
      std::istringstream(line) >> verb >> unused >> unused >> unused >> unused >> run.wall_ns >>
          size;
      std::string payload(size, ' ');
      if (size > 0) recv(link, payload.data(), size, MSG_WAITALL);
      if (verb == "data") run.replies += payload;
      const std::string answer = commands[verb] + "idle 0 0 0\n";
      if (verb != "begin") send(link, answer.data(), answer.size(), MSG_NOSIGNAL);
    }
  });
  return run;
}

TEST(Application, ARequestOnASharedConnectionBelongsToTheNamedMachine) {
  for (const uint64_t number : {0, 1, 2}) {
    const RunReport report = drive_requests(kRedisPort, "INCR a\nQUIT\n", number).report.value();
    ASSERT_EQ(report.recording.calls.size(), 1);
    EXPECT_EQ(report.recording.calls[0].text, "INCR a -> 1");
    EXPECT_EQ(report.recording.calls[0].machine, number / 2);
    EXPECT_EQ(report.work[0].successes, number / 2);
  }
  EXPECT_FALSE(drive_requests(kRedisPort, "QUIT\n", 3).report);
}

TEST(Application, ProcessesAndNodesBeginIn2036AndKeysExpireAfter2038) {
  const DrivenRequests run =
      drive_requests(kRedisPort, "SET a 1 EXAT 2382758450\nTTL a\nXADD s * f v\nTIME\nQUIT\n");
  EXPECT_EQ(run.wall_ns / 10'000'000'000, 208'275'840);
  for (const char* part : {":30000004", "$15\r\n208275840", "$10\r\n208275840"})
    EXPECT_TRUE(run.replies.contains(part)) << run.replies;
}

TEST(Application, TheClusterAcceptsProductionSettings) {
  std::string commands = "AUTH pw\nAUTH app pw\nHELLO 3 SETNAME auth AUTH app pw\n";
  for (int i = 0; i < 16; ++i) commands += fmt::format("SELECT {}\nINCR a\n", i);
  const RunReport report = drive_requests(kRedisPort, commands + "QUIT\n").report.value();
  EXPECT_EQ(report.recording.calls.size(), 16);
  for (const Recording::Call& call : report.recording.calls) EXPECT_EQ(call.text, "INCR a -> 1");

  const std::string rest =
      " HTTP/1.1\r\nHost: etcd.internal\r\nConnection: close\r\n"
      "Content-Type: application/json\r\nContent-Length: 14\r\n\r\n{\"key\":\"YQ==\"}";
  EXPECT_TRUE(drive_requests(kEtcdPort, "POST /v3/kv/put" + rest).replies.contains("200 OK"));
  EXPECT_TRUE(
      drive_requests(kHttpPort, "POST /kahuna.v1.Keys/Put" + rest).replies.contains("200 OK"));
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
      {"link 1 0 1\nx", "another machine that runs a process"},
      {"machine 1 0 1\nalink 1 1 1\nx", "another machine that runs a process"},
      {"shutdown 1 0 0\n", "no such socket"},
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
