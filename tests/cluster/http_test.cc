// The port for HTTP of a real server, asked by curl and by bytes.
#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>

#include "tests/cluster/ports.h"
#include "tests/cluster/process.h"
#include "tests/cluster/socket.h"

namespace kahuna::testing {
namespace {

using namespace literals;

constexpr char kCurl[] = "/usr/bin/curl";

class Http : public ::testing::Test {
 protected:
  void start(std::vector<std::string> more = {}) {
    std::vector<std::string> arguments = {
        "server",      "--listen", at(ports_[0]),          "--http",
        at(ports_[1]), "--data",   place_.path() + "/data"};
    arguments.insert(arguments.end(), more.begin(), more.end());
    server_.emplace(arguments, log_);
    // It serves HTTP once it serves its own protocol.
    const Ran written =
        run_kahuna({"put", "k", "v", "--timeout", "60", "--endpoints", at(ports_[0])});
    ASSERT_EQ(written.status, 0) << written.err << read_file(log_);
  }
  static std::string at(uint16_t port) { return "127.0.0.1:" + std::to_string(port); }
  std::string url(const std::string& path) const { return "http://" + at(ports_[1]) + path; }

  const TemporaryDirectory place_{Storage::kMemory};
  const std::string log_ = place_.path() + "/log";
  const std::vector<uint16_t> ports_ = reserve_ports(2);
  std::optional<Process> server_;
};

// curl 7.88, which Debian 12 has, cannot use a connection of HTTP/2 twice (its issue 10634).
TEST_F(Http, CurlIsAnsweredInBothVersions) {
  if (::access(kCurl, X_OK) != 0) GTEST_SKIP() << "curl is not installed";
  start();
  const std::string format = "|%{http_version} %{http_code} %{num_connects}\n";
  const Ran old = run_kahuna({"-sS", "-w", format, url("/"), url("/")}, "", kCurl);
  EXPECT_EQ(old.out, "Kahuna.Server|1.1 200 1\nKahuna.Server|1.1 200 0\n") << old.err;
  const Ran young =
      run_kahuna({"-sS", "--http2-prior-knowledge", "-w", format, url("/")}, "", kCurl);
  EXPECT_EQ(young.out, "Kahuna.Server|2 200 1\n") << young.err;
}

TEST_F(Http, PipelinedRequestsAreAnsweredInOrder) {
  start();
  Socket client(ports_[1]);
  client.send(
      "GET / HTTP/1.1\r\nhost: x\r\n\r\nGET /none HTTP/1.1\r\nhost: x\r\nconnection: "
      "close\r\n\r\n");
  const std::string received = client.read_all();
  EXPECT_TRUE(received.starts_with("HTTP/1.1 200 ")) << received;
  EXPECT_NE(received.find("Kahuna.ServerHTTP/1.1 404 "), received.npos) << received;
}

TEST_F(Http, SlowSendersAreRefused) {
  start({"--http-patience-ms", "50"});
  Socket head(ports_[1]), body(ports_[1]);
  head.send("GET / HT");
  body.send("POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 10000\r\n\r\nabc");
  EXPECT_TRUE(head.read_all().starts_with("HTTP/1.1 408 "));
  EXPECT_TRUE(body.read_all().starts_with("HTTP/1.1 408 "));
}

TEST_F(Http, AStoppingServerNotifiesItsClients) {
  start();
  Socket old(ports_[1]), young(ports_[1]);
  old.send("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
  EXPECT_TRUE(old.read_to("Kahuna.Server").ends_with("Kahuna.Server"));
  // The preface and empty settings; the answer to them is the last of the first frames.
  young.send(std::string("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33));
  young.read_to(std::string("\0\0\0\4\1\0\0\0\0", 9));
  server_->signal(SIGTERM);
  EXPECT_EQ(old.read_all(), "");
  const std::string goaway("\0\0\x8\7\0\0\0\0\0\x7f\xff\xff\xff\0\0\0\0", 17);
  const std::string received = young.read_all();
  EXPECT_NE(received.find(goaway), received.npos) << ::testing::PrintToString(received);
  EXPECT_EQ(server_->wait(60_s), 0) << read_file(log_);
}

}  // namespace
}  // namespace kahuna::testing
