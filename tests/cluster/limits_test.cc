// Servers that may have few open files, and servers that are started again at once.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <deque>
#include <thread>

#include "tests/cluster/cluster.h"
#include "tests/cluster/ports.h"
#include "tests/cluster/socket.h"

namespace kahuna::testing {
namespace {

using namespace literals;

// Clients that connect and say nothing.
class Idlers {
 public:
  Idlers(uint16_t port, size_t count) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    for (size_t i = 0; i < count; ++i) {
      sockets_.push_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
      (void)::connect(sockets_.back(), reinterpret_cast<const sockaddr*>(&address), sizeof address);
    }
  }
  ~Idlers() {
    for (const int socket : sockets_) ::close(socket);
  }

 private:
  std::vector<int> sockets_;
};

size_t count(const std::string& text, std::string_view words) {
  size_t found = 0;
  for (size_t at = text.find(words); at != text.npos; at = text.find(words, at + 1)) ++found;
  return found;
}

class Limits : public ::testing::TestWithParam<const char*> {
 protected:
  Limits() : port_(reserve_ports(1).front()), address_("127.0.0.1:" + std::to_string(port_)) {}
  void start(size_t files_max) {
    server_.emplace(std::vector<std::string>{"server", "--listen", address_, "--data",
                                             place_.path() + "/data", "--io", GetParam()},
                    log_, -1, files_max);
  }
  Ran put(const std::string& key, const std::string& value) const {
    return run_kahuna({"put", key, "-", "--timeout", "60", "--endpoints", address_}, value);
  }

  const TemporaryDirectory place_{Storage::kMemory};
  const std::string log_ = place_.path() + "/log";
  const uint16_t port_;
  const std::string address_;
  std::optional<Process> server_;
};
INSTANTIATE_TEST_SUITE_P(BackEnds, Limits, ::testing::Values("uring", "epoll"),
                         [](const auto& info) { return std::string(info.param); });

// More clients call than there are descriptors. The log grows by several segments meanwhile, and
// the store by several tables.
TEST_P(Limits, IdleClientsTakeNoDescriptorThatTheNodeNeeds) {
  start(64);
  ASSERT_EQ(put("k", "v").status, 0) << read_file(log_);
  const Idlers idlers(port_, 60);
  const std::string value(1'000'000, 'x');
  for (int i = 0; i < 80; ++i) {
    const Ran written = put("k" + std::to_string(i), value);
    ASSERT_EQ(written.status, 0) << written.err << read_file(log_);
  }
  EXPECT_TRUE(server_->running()) << read_file(log_);
  EXPECT_EQ(count(read_file(log_), "event=clients-refused"), 1u) << read_file(log_);
}

TEST_P(Limits, AFullPortClosesAnIdleConnectionOfAnyLoop) {
  const uint16_t redis = reserve_ports(1).front();
  server_.emplace(
      std::vector<std::string>{"server", "--listen", address_, "--redis",
                               "127.0.0.1:" + std::to_string(redis), "--data",
                               place_.path() + "/data", "--io", GetParam(), "--loops", "4"},
      log_, -1, 256);
  ASSERT_EQ(put("k", "v").status, 0) << read_file(log_);
  const auto is_served = [](Socket& client) {
    client.send("PING\r\n");
    return client.read_to("\r\n") == "+PONG\r\n";
  };
  std::deque<Socket> clients;
  while (clients.size() < 256 && is_served(clients.emplace_back(redis))) {
  }
  clients.pop_back();
  ASSERT_GT(clients.size(), 8u);
  // The clients 0 and 4 are on one loop, and stay idle.
  for (int second = 0; second < 7; ++second) {
    for (size_t i = 1; i < clients.size(); ++i) ASSERT_TRUE(i == 4 || is_served(clients[i]));
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(is_served(clients.emplace_back(redis))) << i;
}

TEST_P(Limits, AServerReportsAnInsufficientLimit) {
  start(40);
  EXPECT_EQ(server_->wait(60_s), 2);
  EXPECT_NE(read_file(log_).find("may have 40 open files, and needs at least"), std::string::npos)
      << read_file(log_);
}

// The kernel frees the port of a killed process some time after it is gone.
TEST_P(Limits, AKilledServerIsStartedAgainAtOnce) {
  start(0);
  for (int round = 0; round < 20; ++round) {
    ASSERT_EQ(put("k", "v").status, 0) << read_file(log_);
    server_->signal(SIGKILL);
    ASSERT_TRUE(server_->wait(60_s).has_value());
    start(0);
  }
  EXPECT_EQ(put("k", "v").status, 0) << read_file(log_);
}

}  // namespace
}  // namespace kahuna::testing
