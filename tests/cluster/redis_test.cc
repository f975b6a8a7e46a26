// The port for Redis clients of a real server, and clients that want its memory.
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <sstream>
#include <thread>

#include "tests/cluster/ports.h"
#include "tests/cluster/process.h"
#include "tests/cluster/socket.h"
#include "tests/runtime/sanitized.h"

namespace kahuna::testing {
namespace {

// docs/reference/limits.md: requests under way of all clients, what an idle one takes, and the server itself.
constexpr size_t kRequestsMib = 512, kIdleBytes = 4096, kServerMib = 128;

// A sanitizer's shadow memory and quarantine count as the server's. Other builds check the limits.
void expect_memory_below(size_t used_mib, size_t limit_mib) {
  if (!kSanitized) EXPECT_LT(used_mib, limit_mib);
}

class Redis : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::vector<std::string> arguments = {
        "server",      "--listen", at(ports_[0]),           "--redis",
        at(ports_[1]), "--data",   place_.path() + "/data", "--loops=3"};
    server_.emplace(arguments, log_);
    const Ran written =
        run_kahuna({"put", "k", "v", "--timeout", "60", "--endpoints", at(ports_[0])});
    ASSERT_EQ(written.status, 0) << written.err << read_file(log_);
  }
  static std::string at(uint16_t port) { return "127.0.0.1:" + std::to_string(port); }

  size_t memory_mib() const {
    std::istringstream status(read_file("/proc/" + std::to_string(server_->pid()) + "/status"));
    for (std::string word; status >> word;)
      if (size_t kib = 0; word == "VmRSS:" && status >> kib) return kib / 1024;
    return 0;
  }
  // When it has not changed for a second: what the kernel has taken is still on its way.
  size_t settled_memory_mib() const {
    size_t last = memory_mib();
    for (int same = 0; same < 10; ++same) {
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
      if (const size_t now = memory_mib(); now != last) {
        last = now;
        same = 0;
      }
    }
    return last;
  }
  // Soon: clients that have left may still hold some of its memory.
  void expect_service() {
    std::string reply;
    for (int i = 0; i < 300 && reply != "+OK\r\n"; ++i) {
      if (i > 0) std::this_thread::sleep_for(std::chrono::milliseconds(100));
      Socket client(ports_[1]);
      client.send("SET served 1\r\n");
      reply = client.read_to("\r\n");
    }
    EXPECT_EQ(reply, "+OK\r\n");
    EXPECT_TRUE(server_->running()) << read_file(log_);
  }

  const TemporaryDirectory place_{Storage::kMemory};
  const std::string log_ = place_.path() + "/log";
  const std::vector<uint16_t> ports_ = reserve_ports(2);
  std::optional<Process> server_;
};

TEST_F(Redis, AScriptThatOneConnectionLoadsIsKnownOnEveryLoop) {
  Socket loader(ports_[1]);
  loader.send(
      "SCRIPT LOAD \"if redis.call('get', KEYS[1]) == ARGV[1] then "
      "return redis.call('del', KEYS[1]) else return 0 end\"\r\nPING\r\n");
  const std::string loaded = loader.read_to("+PONG\r\n");
  ASSERT_TRUE(loaded.starts_with("$40\r\n")) << loaded;
  for (int i = 0; i < 3; ++i) {
    Socket user(ports_[1]);
    user.send("EVALSHA " + loaded.substr(5, 40) + " 1 lock token\r\n");
    EXPECT_EQ(user.read_to("\r\n"), ":0\r\n");
  }
}

TEST_F(Redis, AnnouncedSizesTakeNoMemory) {
  const size_t before = memory_mib();
  std::deque<Socket> clients;
  for (int i = 0; i < 200; ++i) clients.emplace_back(ports_[1]).send("*1000000\r\n$500000000\r\nx");
  Socket arguments(ports_[1]), word(ports_[1]);
  arguments.send("*2000000000\r\n");
  EXPECT_EQ(arguments.read_to("\n"), "-ERR Protocol error: invalid multibulk length\r\n");
  word.send("*1\r\n$2000000000\r\n");
  EXPECT_EQ(word.read_to("\n"), "-ERR Protocol error: invalid bulk length\r\n");
  expect_service();
  expect_memory_below(memory_mib(), before + 20);
}

// A client sends nearly all of a large command, and then nothing.
TEST_F(Redis, HalfSentRequestsStayWithinTheirMemory) {
  const std::string value = "$1000000\r\n" + std::string(1'000'000, 'x') + "\r\n";
  const std::string half = "*7\r\n$4\r\nMSET\r\n$1\r\na\r\n" + value + "$1\r\nb\r\n" + value +
                           "$1\r\nc\r\n" + value.substr(0, value.size() - 100);
  {
    std::deque<Socket> clients;
    std::vector<size_t> sent;
    for (int i = 0; i < 240; ++i) {
      clients.emplace_back(ports_[1]);
      sent.push_back(0);
    }
    // Until the server has taken nothing for a second.
    for (int pauses = 0; pauses < 20; ++pauses) {
      for (size_t i = 0; i < clients.size(); ++i)
        if (const size_t more = clients[i].offer(std::string_view(half).substr(sent[i]))) {
          sent[i] += more;
          pauses = 0;
        }
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    expect_memory_below(settled_memory_mib(), kRequestsMib + kServerMib);
    Socket other(ports_[1]);
    other.send("PING\r\n");
    EXPECT_EQ(other.read_to("\r\n"), "+PONG\r\n");
  }
  expect_service();
}

// More than the port takes, when few files may be open: the last ones are refused.
TEST_F(Redis, TenThousandIdleClientsTakeLittle) {
  constexpr size_t kClients = 10'000;
  const size_t before = memory_mib();
  std::deque<Socket> clients;
  size_t served = 0;
  for (size_t i = 0; i < kClients; ++i) {
    clients.emplace_back(ports_[1]).send("PING\r\n");
    if (clients.back().read_to("\r\n") == "+PONG\r\n") ++served;
  }
  EXPECT_GT(served, 5'000U);
  expect_memory_below(memory_mib(), before + served * kIdleBytes / 1'000'000 + 5);
  clients.clear();
  expect_service();
}

}  // namespace
}  // namespace kahuna::testing
