// What net/ promises beyond the host's contract: threads, signals, shutdown.
#include "net/loop.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "net/connection.h"
#include "net/process.h"
#include "net/sockets.h"
#include "net/turn.h"
#include "runtime/check.h"

namespace kahuna::net {
namespace {

class LoopTest : public testing::TestWithParam<IoBackend> {
 protected:
  LoopTest() {
    std::string pattern = std::filesystem::temp_directory_path() / "kahuna-loop-XXXXXX";
    CHECK(mkdtemp(pattern.data()) != nullptr);
    dir = pattern;
  }
  ~LoopTest() override { std::filesystem::remove_all(dir); }
  std::unique_ptr<Loop> make(LoopOptions options = {}) {
    options.io = GetParam();
    if (options.data_dir.empty()) options.data_dir = dir;
    auto loop = Loop::create(options);
    CHECK(loop.has_value());
    return std::move(*loop);
  }
  std::string dir;
};
INSTANTIATE_TEST_SUITE_P(BackEnds, LoopTest, testing::Values(IoBackend::kEpoll, IoBackend::kUring),
                         [](const auto& info) { return std::string(name_of(info.param)); });

// Swallows what a stream reports.
struct Ignore : StreamHandler {
  void on_data(ByteView) override {}
  void on_writable() override {}
  void on_closed(Error) override {}
};

TEST_P(LoopTest, SaysWhyWhenItFellBack) {
  auto loop = make();
  EXPECT_EQ(loop->backend() == GetParam(), loop->fallback_reason().empty());
}

TEST_P(LoopTest, CreatesItsDirectoryWithParents) {
  auto loop = make({.data_dir = dir + "/a/b/c"});
  EXPECT_TRUE(std::filesystem::is_directory(dir + "/a/b/c"));
  EXPECT_EQ(loop->host().disk->native_path("x/y"), dir + "/a/b/c/x/y");
  EXPECT_EQ(loop->host().disk->native_path(""), dir + "/a/b/c");
}

TEST_P(LoopTest, RefusesADirectoryThatCannotBe) {
  auto loop = Loop::create({.io = GetParam(), .data_dir = "/proc/none/such"});
  ASSERT_FALSE(loop);
  EXPECT_NE(loop.error().text.find("/proc/none"), std::string::npos) << loop.error().text;
}

TEST_P(LoopTest, StopsFromAnotherThreadWhileItSleeps) {
  auto loop = make();
  std::thread runner([&] { loop->run(); });
  std::this_thread::sleep_for(std::chrono::milliseconds(20));
  loop->stop();
  runner.join();
}

TEST_P(LoopTest, RunsTasksOfOtherThreadsInOrder) {
  auto loop = make();
  std::vector<int> order;
  std::thread producer([&] {
    for (int i = 0; i < 10'000; ++i) {
      while (!loop->post_remote([&order, i] { order.push_back(i); })) std::this_thread::yield();
    }
    while (!loop->post_remote([&] { loop->stop(); })) std::this_thread::yield();
  });
  loop->run();
  producer.join();
  ASSERT_EQ(order.size(), 10'000u);
  EXPECT_TRUE(std::is_sorted(order.begin(), order.end()));
}

// A turn's time is taken after its inputs were: what came while it slept did not come later.
TEST_P(LoopTest, NothingInATurnCameAfterItsTime) {
  auto loop = make();
  std::atomic<int> ran{0}, early{0};
  std::thread runner([&] { loop->run(); });
  for (int i = 0; i < 200; ++i) {
    const Time sent = Turn::read_clock();
    while (!loop->post_remote([&, sent] {
      early += loop->host().clock->now() < sent;
      ran.fetch_add(1);
    })) {
    }
    while (ran.load() <= i) std::this_thread::yield();
  }
  loop->stop();
  runner.join();
  EXPECT_EQ(early.load(), 0);
}

TEST_P(LoopTest, RefusesRemoteTasksOverItsBound) {
  auto loop = make({.remote_tasks_max = 3});
  int ran = 0;
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(loop->post_remote([&] { ++ran; }));
  EXPECT_FALSE(loop->post_remote([&] { ++ran; }));
  loop->turn(Duration());
  EXPECT_EQ(ran, 3);
  EXPECT_TRUE(loop->post_remote([] {}));
}

TEST_P(LoopTest, WakesForEveryTaskThatArrivesWhileItSleeps) {
  auto loop = make();
  std::atomic<int> ran{0};
  std::thread runner([&] { loop->run(); });
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(loop->post_remote([&] { ran.fetch_add(1); }));
    while (ran.load() <= i) std::this_thread::yield();  // hangs when a wake-up is lost
  }
  loop->stop();
  runner.join();
}

TEST_P(LoopTest, LoopsOfOneNodeHandEachOtherTasksInOrder) {
  constexpr int kTasks = 5'000;
  std::vector<std::unique_ptr<Loop>> loops;
  for (int i = 0; i < 3; ++i) loops.push_back(make({.remote_tasks_max = 64}));
  Loop::join(loops);
  std::vector<int> arrived[3];  // at loop 0, of each other
  std::vector<std::thread> threads;
  for (size_t i = 1; i < loops.size(); ++i) {
    Host& host = loops[i]->host();
    ASSERT_EQ(host.loops->count(), 3u);
    ASSERT_EQ(host.loops->self(), i);
    host.scheduler->post([&host, &arrived, i] {
      for (int n = 0; n < kTasks; ++n) {
        Callback<void()> task([&arrived, i, n] { arrived[i].push_back(n); });
        // A refused task is left as it was.
        while (!host.loops->post(0, std::move(task))) std::this_thread::yield();
      }
    });
    threads.emplace_back([loop = loops[i].get()] { loop->run(); });
  }
  while (arrived[1].size() + arrived[2].size() < 2 * kTasks) loops[0]->turn(Duration::seconds(5));
  for (size_t i = 1; i < loops.size(); ++i) loops[i]->stop();
  for (std::thread& thread : threads) thread.join();
  for (size_t i = 1; i < loops.size(); ++i) {
    ASSERT_EQ(arrived[i].size(), size_t{kTasks});
    EXPECT_TRUE(std::is_sorted(arrived[i].begin(), arrived[i].end()));
  }
}

TEST_P(LoopTest, SleepsWhenIdle) {
  auto loop = make();
  int turns = 0;
  bool done = false;
  loop->turn(Duration());
  loop->host().clock->call_at(loop->host().clock->now() + Duration::millis(100),
                              [&] { done = true; });
  while (!done) {
    loop->turn(Duration::seconds(10));
    ++turns;
  }
  EXPECT_LT(turns, 10);  // it may wake up early by the grain of the kernel's timers, but does not
                         // look about meanwhile
}

TEST_P(LoopTest, IsDestroyedWithOperationsInFlight) {
  const std::string text(1'000'000, 'x');  // outlives the loop: writes of it may be in flight
  for (int round = 0; round < 20; ++round) {
    auto loop = make();
    std::unique_ptr<File> file;
    loop->host().disk->open(
        "data", {.create = true, .write = true},
        [&](Result<std::unique_ptr<File>> opened) { file = std::move(*opened); });
    while (!file) loop->turn(Duration::millis(10));
    Ignore ignore;
    std::vector<std::unique_ptr<Stream>> streams;
    const auto take = [&](std::unique_ptr<Stream> stream) {
      stream->set_handler(&ignore);
      stream->write(as_bytes(text));
      streams.push_back(std::move(stream));
    };
    auto listener = loop->host().network->listen({"127.0.0.1", 0}, take);
    ASSERT_TRUE(listener);
    for (int i = 0; i < 10; ++i) {
      loop->host().network->connect((*listener)->address(), Duration::seconds(1),
                                    [&](Result<std::unique_ptr<Stream>> stream) {
                                      if (stream) take(std::move(*stream));
                                    });
      loop->host().network->connect({"localhost", 1}, Duration::seconds(1), [](auto) {});
    }
    for (int turns = 0; turns < round; ++turns) loop->turn(Duration::micros(100));
    file->write_at(0, as_bytes(text), [](Result<size_t>) {});
    file->sync([](Result<>) {});
    loop->host().offload->run([] { usleep(1000); }, [] {});
    if (round % 2 == 0) loop->turn(Duration());
    file.reset();
    streams.clear();
    listener->reset();
  }
}

TEST_P(LoopTest, IsDestroyedAfterTheThreadThatRanItEnded) {
  const std::string text(1'000'000, 'x');
  auto loop = make();
  std::unique_ptr<File> file;
  loop->host().disk->open("data", {.create = true, .write = true},
                          [&](Result<std::unique_ptr<File>> opened) {
                            file = std::move(*opened);
                            file->write_at(0, as_bytes(text), [](Result<size_t>) {});
                            file->sync([](Result<>) {});
                            loop->stop();
                          });
  auto listener = loop->host().network->listen({"127.0.0.1", 0}, [](std::unique_ptr<Stream>) {});
  std::thread runner([&] { loop->run(); });
  runner.join();
  file.reset();
  listener->reset();
  loop.reset();
}

// The descriptors that all epoll instances of this process watch.
size_t watched_descriptors() {
  size_t count = 0;
  for (const auto& each : std::filesystem::directory_iterator("/proc/self/fdinfo")) {
    std::ifstream info(each.path());
    for (std::string line; std::getline(info, line);) count += line.starts_with("tfd:");
  }
  return count;
}

// A child has copies of all sockets until its exec. Their events would name freed objects.
TEST_P(LoopTest, GetsNoEventOfAClosedSocketThatAChildProcessStillHas) {
  auto loop = make();
  const size_t before = watched_descriptors();
  std::vector<std::unique_ptr<Stream>> streams;
  auto listener = loop->host().network->listen(
      {"127.0.0.1", 0}, [&](std::unique_ptr<Stream> s) { streams.push_back(std::move(s)); });
  ASSERT_TRUE(listener);
  loop->host().network->connect((*listener)->address(), Duration::seconds(10),
                                [&](auto stream) { streams.push_back(std::move(*stream)); });
  while (streams.size() < 2) loop->turn(Duration::millis(10));
  const pid_t child = ::fork();
  ASSERT_GE(child, 0);
  while (child == 0) ::pause();
  streams.clear();
  listener->reset();
  loop->turn(Duration());
  EXPECT_EQ(watched_descriptors(), before);
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
}

TEST_P(LoopTest, RunsInOnlyOneProcessAfterAFork) {
  auto loop = make();
  const auto turn_and_exit = [&] {
    loop->turn(Duration());
    ::_exit(0);
  };
  EXPECT_EXIT(turn_and_exit(), testing::ExitedWithCode(0), "");  // as a daemon does
  EXPECT_DEATH(turn_and_exit(), "create a loop and its clients after fork");
}

// Writes as much as there is room for.
struct Filler final : Ignore {
  void on_writable() override {
    left -= stream->write(as_bytes(std::string(left, 'x')));
  }
  std::unique_ptr<Stream> stream;
  size_t left = 0;
};

// A kernel that takes all at once says nothing of it.
TEST_P(LoopTest, OffersRoomWhenNothingElseHappens) {
  auto loop = make();
  Filler filler;
  auto listener = loop->host().network->listen({"127.0.0.1", 0}, [&](std::unique_ptr<Stream> s) {
    filler.stream = std::move(s);
    filler.stream->set_handler(&filler);
  });
  ASSERT_TRUE(listener) << listener.error().text;
  const uint16_t port = (*listener)->address().port;
  constexpr size_t kBytes = Connection::kUnsentBytesMax + 100;
  std::thread reader([port] {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CHECK_EQ(::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    std::string bytes(kBytes, '\0');
    CHECK_EQ(::recv(fd, bytes.data(), bytes.size(), MSG_WAITALL), static_cast<ssize_t>(kBytes));
    ::close(fd);
  });
  while (!filler.stream) loop->turn(Duration::seconds(10));
  const Time began = Turn::read_clock();
  filler.left = kBytes;
  filler.on_writable();
  constexpr Duration kHang = Duration::seconds(100);  // a turn that nothing wakes
  while (filler.left > 0) loop->turn(kHang);
  loop->turn(Duration());
  reader.join();
  EXPECT_LT(Turn::read_clock() - began, kHang);
}

TEST_P(LoopTest, ConnectsByName) {
  auto loop = make();
  std::unique_ptr<Stream> accepted, connected;
  Ignore ignore;
  auto listener = loop->host().network->listen({"localhost", 0}, [&](std::unique_ptr<Stream> s) {
    s->set_handler(&ignore);
    accepted = std::move(s);
  });
  ASSERT_TRUE(listener) << listener.error().text;
  loop->host().network->connect({"localhost", (*listener)->address().port}, Duration::seconds(5),
                                [&](Result<std::unique_ptr<Stream>> s) {
                                  ASSERT_TRUE(s) << s.error().text;
                                  (*s)->set_handler(&ignore);
                                  connected = std::move(*s);
                                });
  for (int i = 0; i < 1000 && !(accepted && connected); ++i) loop->turn(Duration::millis(10));
  EXPECT_TRUE(accepted && connected);
}

// The process may have few descriptors, and then none more. At the end all is as it was.
class FewDescriptors {
 public:
  FewDescriptors() {
    CHECK_EQ(getrlimit(RLIMIT_NOFILE, &before_), 0);
    const rlimit few = {256, before_.rlim_max};
    CHECK_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
  }
  void take_all() {
    for (int fd = dup(0); fd >= 0; fd = dup(0)) taken_.push_back(fd);
  }
  ~FewDescriptors() {
    for (const int fd : taken_) close(fd);
    CHECK_EQ(setrlimit(RLIMIT_NOFILE, &before_), 0);
  }
  void free_some() {
    for (int i = 0; i < 8; ++i) {
      close(taken_.back());
      taken_.pop_back();
    }
  }

 private:
  rlimit before_;
  std::vector<int> taken_;
};

// A socket that is about to connect to 127.0.0.1.
int caller(uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  CHECK(connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
        errno == EINPROGRESS);
  return fd;
}

// Without descriptors a loop turns callers away, sleeps when nobody calls, and accepts again as
// soon as it can.
TEST_P(LoopTest, SleepsAtTheLimitOfDescriptors) {
  FewDescriptors descriptors;  // an accept that has begun goes by the limit of that moment
  auto loop = make();
  int accepted = 0;
  Ignore ignore;
  std::vector<std::unique_ptr<Stream>> streams;
  auto listener = loop->host().network->listen({"127.0.0.1", 0}, [&](std::unique_ptr<Stream> s) {
    ++accepted;
    s->set_handler(&ignore);
    streams.push_back(std::move(s));
  });
  ASSERT_TRUE(listener);
  const uint16_t port = (*listener)->address().port;
  loop->turn(Duration());
  const int early = caller(port);
  while (accepted < 1) loop->turn(Duration::millis(10));
  const int refused = caller(port);
  (void)loop->host().clock->now();  // UBSan's first check of a type needs a descriptor
  descriptors.take_all();
  char byte;
  while (recv(refused, &byte, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN)
    loop->turn(Duration::millis(10));
  EXPECT_EQ(accepted, 1);
  // Nothing happens until the timer is due. A loop that spins takes thousands of turns.
  bool due = false;
  loop->host().clock->call_at(loop->host().clock->now() + Duration::millis(300),
                              [&] { due = true; });
  int turns = 0;
  for (; !due; ++turns) loop->turn(Duration::seconds(10));
  EXPECT_LE(turns, 20);
  descriptors.free_some();
  const int again = caller(port);
  while (accepted < 2) loop->turn(Duration::millis(10));
  for (const int fd : {early, refused, again}) close(fd);
}

// The first address of the name is silent: its listener takes no more callers.
TEST_P(LoopTest, ASilentAddressOfANameDoesNotHoldUpTheNext) {
  const int silent = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in place = {};
  place.sin_family = AF_INET;
  place.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  ASSERT_EQ(bind(silent, reinterpret_cast<const sockaddr*>(&place), sizeof place), 0);
  ASSERT_EQ(listen(silent, 0), 0);
  const uint16_t silent_port = local_address(silent).port;
  std::vector<int> callers;
  for (int i = 0; i < 4; ++i) callers.push_back(caller(silent_port));

  LoopOptions options;
  uint16_t port = 0;
  options.resolve = [&](const Address&) -> Result<std::vector<SocketAddress>> {
    ASSIGN_OR_RETURN(std::vector<SocketAddress> all, resolve_literal({"127.0.0.1", silent_port}));
    ASSIGN_OR_RETURN(const std::vector<SocketAddress> next, resolve_literal({"127.0.0.1", port}));
    all.push_back(next.front());
    return all;
  };
  auto loop = make(std::move(options));
  Ignore ignore;
  std::unique_ptr<Stream> accepted;
  auto listener = loop->host().network->listen({"127.0.0.1", 0}, [&](std::unique_ptr<Stream> s) {
    s->set_handler(&ignore);
    accepted = std::move(s);
  });
  ASSERT_TRUE(listener);
  port = (*listener)->address().port;
  std::optional<Result<std::unique_ptr<Stream>>> connected;
  loop->host().network->connect({"two.example", port}, Duration::seconds(60),
                                [&](Result<std::unique_ptr<Stream>> s) {
                                  if (s) (*s)->set_handler(&ignore);
                                  connected = std::move(s);
                                });
  while (!connected) loop->turn(Duration::millis(10));
  ASSERT_TRUE(*connected) << connected->error().text;
  EXPECT_EQ((**connected)->peer().port, port);
  while (!accepted) loop->turn(Duration::millis(10));
  for (const int fd : callers) close(fd);
  close(silent);
}

// A frozen node accepts connections too, so the first address must not get all of them.
TEST_P(LoopTest, ConnectionsToANameTakeItsAddressesInTurn) {
  std::vector<SocketAddress> addresses;
  LoopOptions options;
  options.resolve = [&](const Address&) { return addresses; };
  auto loop = make(std::move(options));
  std::vector<std::unique_ptr<Listener>> listeners;
  std::vector<int> accepted(3);
  for (int& count : accepted) {
    const auto on_accept = [&count](std::unique_ptr<Stream>) { ++count; };
    listeners.push_back(loop->host().network->listen({"127.0.0.1", 0}, on_accept).value());
    addresses.push_back(resolve_literal(listeners.back()->address()).value().front());
  }
  for (int i = 0; i < 4; ++i)
    loop->host().network->connect({"three.example", 1}, Duration::seconds(60),
                                  [](Result<std::unique_ptr<Stream>>) {});
  while (accepted[0] + accepted[1] + accepted[2] < 4) loop->turn(Duration::millis(10));
  EXPECT_EQ(std::ranges::count(accepted, 0), 0);
}

// A resolver that does not answer is asked once, and neither disk nor engine waits for it. Its
// answer serves the next.
TEST_P(LoopTest, ASlowResolverHoldsUpNobodyElse) {
  std::atomic<int> asked{0};
  std::atomic<bool> answers{false};
  LoopOptions options;
  options.resolve = [&](const Address& address) {
    ++asked;
    while (!answers) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    return resolve_literal({"127.0.0.1", address.port});
  };
  auto loop = make(std::move(options));
  auto listener = loop->host().network->listen({"127.0.0.1", 0}, [](std::unique_ptr<Stream>) {});
  ASSERT_TRUE(listener);
  const Address name{"slow.example", (*listener)->address().port};
  int worked = 0, refused = 0;
  Ignore ignore;
  std::unique_ptr<Stream> stream;
  std::function<void()> connect = [&] {
    loop->host().network->connect(name, answers ? Duration::seconds(60) : Duration::millis(5),
                                  [&](Result<std::unique_ptr<Stream>> result) {
                                    if (result) {
                                      stream = std::move(*result);
                                      stream->set_handler(&ignore);
                                      return loop->stop();
                                    }
                                    EXPECT_EQ(result.error().code, ErrorCode::kTimeout);
                                    loop->host().offload->run([] {},
                                                              [&] {
                                                                ++worked;
                                                                if (++refused == 5) answers = true;
                                                                connect();
                                                              });
                                  });
  };
  connect();
  loop->run();
  EXPECT_NE(stream, nullptr);
  EXPECT_GE(worked, 5);
  EXPECT_EQ(asked, 1);
}

TEST_P(LoopTest, UnknownNamesAreUnavailable) {
  auto loop = make();
  std::optional<ErrorCode> code;
  loop->host().network->connect({"no-such-name.invalid", 1}, Duration::seconds(20),
                                [&](Result<std::unique_ptr<Stream>> s) { code = s.error().code; });
  for (int i = 0; i < 3000 && !code; ++i) loop->turn(Duration::millis(10));
  EXPECT_TRUE(code == ErrorCode::kUnavailable || code == ErrorCode::kTimeout);
}

TEST_P(LoopTest, CarriesIpv6) {
  auto loop = make();
  std::unique_ptr<Stream> accepted, connected;
  Ignore ignore;
  auto listener = loop->host().network->listen({"::1", 0}, [&](std::unique_ptr<Stream> s) {
    s->set_handler(&ignore);
    accepted = std::move(s);
  });
  if (!listener) GTEST_SKIP() << "no IPv6: " << listener.error().text;
  EXPECT_EQ((*listener)->address().host, "::1");
  loop->host().network->connect((*listener)->address(), Duration::seconds(5),
                                [&](Result<std::unique_ptr<Stream>> s) {
                                  ASSERT_TRUE(s);
                                  (*s)->set_handler(&ignore);
                                  connected = std::move(*s);
                                });
  for (int i = 0; i < 1000 && !(accepted && connected); ++i) loop->turn(Duration::millis(10));
  EXPECT_TRUE(accepted && connected);
}

TEST_P(LoopTest, DeliversTerminationSignals) {
  auto loop = make();
  std::vector<int> numbers;
  auto signals = TerminationSignals::create(*loop, [&](int number) {
    numbers.push_back(number);
    if (numbers.size() == 2) loop->stop();
    if (numbers.size() == 1) kill(getpid(), SIGINT);
  });
  ASSERT_TRUE(signals);
  kill(getpid(), SIGTERM);
  loop->run();
  EXPECT_EQ(numbers, (std::vector{SIGTERM, SIGINT}));
}

TEST_P(LoopTest, TellsOfSignalsThatCameAfterItsLastTurn) {
  auto loop = make();
  for (const int number : {SIGTERM, SIGINT}) {
    auto signals = TerminationSignals::create(*loop, [](int) { FAIL() << "the loop has stopped"; });
    ASSERT_TRUE(signals);
    kill(getpid(), number);
    EXPECT_EQ((*signals)->wait(Duration::seconds(60)), number);
    EXPECT_EQ((*signals)->wait(Duration()), 0);
  }
}

TEST(Process, RaisesTheDescriptorLimit) {
  EXPECT_GE(raise_descriptor_limit(), 1024u);
}

}  // namespace
}  // namespace kahuna::net
