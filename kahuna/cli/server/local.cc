#include "kahuna/cli/server/local.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <fstream>

#include "kahuna/cli/arguments/config.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/server/cores.h"
#include "kahuna/cli/server/memory.h"
#include "kahuna/client/client.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"

namespace kahuna::cli {
namespace {

constexpr uint16_t kPortStep = 10, kUsualPort = 2073, kHttpPort = 8081, kRedisPort = 2074;
constexpr uint16_t kEtcdPort = 2379, kSentinelPort = 2076;
// Between the nodes' ports of one keyspace. So many keyspaces can have consecutive ports.
constexpr size_t kKeyspacePortStep = 1000;
constexpr size_t kFoundersMax = 9;  // further nodes join
constexpr Duration kCheckInterval = Duration::millis(100);
constexpr Duration kStopPatience = Duration::seconds(10);

struct LocalOptions {
  std::optional<size_t> nodes;  // 3, or what the directory holds
  std::string data = "kahuna-data";
  std::optional<size_t> partitions;   // 16
  std::optional<uint16_t> base_port;  // 2073, or what the directory holds
  size_t loops = 0;                   // event loops of each node; 0: by its share of the machine
  std::string engine = "rocks", io = "uring";
  bool etcd = false, sentinel = false;
  std::string host = environment("KAHUNA_LOCAL_HOST").value_or("127.0.0.1");
};

struct Plan {
  size_t nodes = 3;
  size_t partitions = 16;
  uint16_t base_port = kUsualPort;
};

Result<uint64_t> number_of(const Config& config, const std::string& key, uint64_t otherwise) {
  const auto found = config.find(key);
  if (found == config.end()) return otherwise;
  return std::strtoull(found->second.text.c_str(), nullptr, 10);
}

// What DIR says, or what was asked for when it is new; refuses to mix the two.
Result<Plan> make_plan(const LocalOptions& options) {
  const std::string path = options.data + "/local.toml";
  Plan plan;
  struct stat found;
  if (::stat(path.c_str(), &found) != 0) {
    if (::stat((options.data + "/identity").c_str(), &found) == 0)
      return fail(ErrorCode::kInvalid,
                  options.data + " holds the data of one node; start it with 'kahuna server --data " +
                      options.data + "', or name another directory");
    plan.nodes = options.nodes.value_or(plan.nodes);
    plan.partitions = options.partitions.value_or(plan.partitions);
    plan.base_port = options.base_port.value_or(plan.base_port);
    if (plan.base_port == 0 || plan.base_port + plan.nodes * kPortStep > 65'535) {
      return fail(ErrorCode::kInvalid, "--base-port leaves no room for the nodes' ports");
    }
    if (::mkdir(options.data.c_str(), 0777) != 0 && errno != EEXIST)
      return fail(ErrorCode::kIo,
                  "cannot create the directory " + options.data + ": " + std::strerror(errno));
    RETURN_IF_ERROR(
        console::write_file(path, fmt::format("# The cluster that 'kahuna local' made here.\n"
                                              "nodes = {}\npartitions = {}\nbase_port = {}\n",
                                              plan.nodes, plan.partitions, plan.base_port)));
    return plan;
  }
  ASSIGN_OR_RETURN(const Config config, load_config(path));
  ASSIGN_OR_RETURN(plan.nodes, number_of(config, "nodes", plan.nodes));
  ASSIGN_OR_RETURN(plan.partitions, number_of(config, "partitions", plan.partitions));
  ASSIGN_OR_RETURN(const uint64_t port, number_of(config, "base_port", plan.base_port));
  plan.base_port = static_cast<uint16_t>(port);
  const bool differs = options.nodes.value_or(plan.nodes) != plan.nodes ||
                       options.partitions.value_or(plan.partitions) != plan.partitions ||
                       options.base_port.value_or(plan.base_port) != plan.base_port;
  if (differs) {
    return fail(
        ErrorCode::kInvalid,
        fmt::format("{} holds a cluster of {} nodes, {} partitions, ports from {}: leave those "
                    "flags out, or name another --data",
                    options.data, plan.nodes, plan.partitions, plan.base_port));
  }
  return plan;
}

// The last line of a file that says something, for people.
std::string last_line(const std::string& path) {
  std::ifstream file(path);
  std::string line, last;
  while (std::getline(file, line)) {
    if (!line.empty()) last = line;
  }
  return last;
}

// Whether a server could listen there now.
bool is_free(uint16_t port) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int yes = 1;
  (void)::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {}, .sin_zero = {}};
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool bound = ::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  ::close(socket);
  return bound;
}

struct Child {
  std::string name;
  Address address;
  std::optional<Address> http, redis, sentinel, etcd;  // none: another process has its port
  std::string log;
  pid_t pid = 0;  // 0: not running
};

class LocalCluster {
 public:
  LocalCluster(World& world, const LocalOptions& options, Plan plan, bool json)
      : world_(world), clock_(*world.host().clock), options_(options), plan_(plan), json_(json) {
    for (size_t i = 0; i < plan_.nodes; ++i) {
      const std::string name = "n" + std::to_string(i + 1);
      const auto port = static_cast<uint16_t>(plan_.base_port + i * kPortStep);
      children_.push_back({.name = name,
                           .address = Address{"127.0.0.1", port},
                           .http = door_address(i, kHttpPort, 2, "HTTP"),
                           .redis = door_address(i, kRedisPort, 1, "Redis' protocol"),
                           .log = options_.data + "/" + name + ".log"});
      if (options_.sentinel && children_.back().redis)
        children_.back().sentinel = door_address(i, kSentinelPort, 4, "as a Sentinel alone");
      if (options_.etcd) children_.back().etcd = door_address(i, kEtcdPort, 3, "etcd's protocol");
    }
  }

  int run() {
    world_.on_signal([this](int) { stop(); });
    for (Child& child : children_) {
      if (const Result<> started = spawn(child); !started) {
        report_error(started.error(), json_);
        kill_all(SIGKILL);
        reap(true);
        return kUnavailable;
      }
    }
    client::Options options;
    for (const Child& child : children_) options.endpoints.push_back(child.address);
    options.timeout = Duration::seconds(1);
    client_ = client::Client::create(world_.host(), options);
    check();
    world_.run();
    client_.reset();
    return failed_ ? kUnavailable : kSuccess;
  }

 private:
  // `offset`: from the node's own port, unless all ports are the usual ones.
  std::optional<Address> door_address(size_t i, uint16_t usual_port, size_t offset,
                                      std::string_view speaks) const {
    const bool usual = plan_.base_port == kUsualPort;
    const size_t port = (usual ? usual_port : plan_.base_port + offset) + i * kPortStep;
    if (port > 65'535) return std::nullopt;
    if (is_free(static_cast<uint16_t>(port)))
      return Address{"127.0.0.1", static_cast<uint16_t>(port)};
    console::print_error("kahuna: port {} is taken: n{} does not speak {}\n", port, i + 1, speaks);
    return std::nullopt;
  }

  std::string bound(const Address& address) const {
    return to_string(Address{options_.host, address.port});
  }
  uint64_t memory_mib_of_a_node() const {
    return default_memory_mib(machine_memory_bytes(), children_.size());
  }
  size_t loops_of_a_node() const {
    if (options_.loops > 0) return options_.loops;
    return default_loops(node_limits(options_.data, memory_mib_of_a_node(), children_.size()));
  }

  Result<> spawn(Child& child) {
    const bool joins = size_t(&child - children_.data()) >= kFoundersMax;
    std::string founders;
    for (size_t i = 0; i < std::min(children_.size(), kFoundersMax); ++i) {
      founders += (i == 0 ? "" : ",") + (joins ? "" : children_[i].name + "=") +
                  to_string(children_[i].address);
    }
    std::vector<std::string> words = {"kahuna",
                                      "server",
                                      "--name",
                                      child.name,
                                      "--listen",
                                      bound(child.address),
                                      "--data",
                                      options_.data + "/" + child.name,
                                      joins ? "--join" : "--founders",
                                      founders,
                                      "--partitions",
                                      std::to_string(plan_.partitions),
                                      "--loops",
                                      std::to_string(loops_of_a_node()),
                                      "--engine",
                                      options_.engine,
                                      "--io",
                                      options_.io};
    if (options_.host != child.address.host)
      words.insert(words.end(), {"--advertise", to_string(child.address), "--insecure"});
    if (!std::getenv("KAHUNA_MEMORY_MIB"))
      words.insert(words.end(), {"--memory-mib", std::to_string(memory_mib_of_a_node())});
    if (child.http) words.insert(words.end(), {"--http", bound(*child.http)});
    if (child.redis) words.insert(words.end(), {"--redis", bound(*child.redis)});
    if (child.sentinel) words.insert(words.end(), {"--redis-sentinel", bound(*child.sentinel)});
    if (child.etcd)
      words.insert(words.end(), {"--etcd", bound(*child.etcd), "--etcd-port-offset",
                                 std::to_string((&child - children_.data()) * kKeyspacePortStep)});
    std::vector<char*> arguments;
    for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    const int log = ::open(child.log.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0666);
    if (log < 0) {
      return fail(ErrorCode::kIo, "cannot write " + child.log + ": " + std::strerror(errno));
    }
    // These are meant for verbs that ask another cluster.
    for (const char* name : {"KAHUNA_TLS_CA", "KAHUNA_TLS_CERT", "KAHUNA_TLS_KEY"}) ::unsetenv(name);
    const pid_t parent = ::getpid();
    const pid_t pid = ::fork();
    if (pid == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGTERM);
      if (::getppid() != parent) ::_exit(1);
      ::setpgid(0, 0);  // Ctrl-C reaches us only; we stop the children
      sigset_t none;
      ::sigemptyset(&none);
      ::sigprocmask(SIG_SETMASK, &none, nullptr);
      ::dup2(log, STDOUT_FILENO);
      ::dup2(log, STDERR_FILENO);
      ::execv("/proc/self/exe", arguments.data());
      ::_exit(127);
    }
    ::close(log);
    if (pid < 0)
      return fail(ErrorCode::kIo, std::string("cannot start a process: ") + std::strerror(errno));
    child.pid = pid;
    return {};
  }

  void kill_all(int signal) {
    for (const Child& child : children_) {
      if (child.pid != 0) ::kill(child.pid, signal);
    }
  }

  // Notes which children ended; returns how many still run.
  size_t reap(bool wait) {
    size_t running = 0;
    for (Child& child : children_) {
      if (child.pid == 0) continue;
      int status = 0;
      if (::waitpid(child.pid, &status, wait ? 0 : WNOHANG) != child.pid) {
        ++running;
        continue;
      }
      child.pid = 0;
      if (stopping_) continue;
      failed_ = true;
      console::print_error("kahuna: node {} {}; its log {} ends with:\n  {}\n", child.name,
                           WIFSIGNALED(status)
                               ? fmt::format("was killed by signal {}", WTERMSIG(status))
                               : fmt::format("exited with status {}", WEXITSTATUS(status)),
                           child.log, last_line(child.log));
    }
    return running;
  }

  void check() {
    const size_t running = reap(false);
    if (running == 0) {
      if (!stopping_) console::print_error("kahuna: no node is left\n");
      return world_.stop();
    }
    if (stopping_ && clock_.now() >= kill_at_) kill_all(SIGKILL);
    if (!stopping_ && !ready_ && asking_ == 0) ask_all();
    clock_.call_at(clock_.now() + kCheckInterval, [this] { check(); });
  }

  // Ready when every running node serves and sees a leader in each partition.
  void ask_all() {
    serving_ = 0;
    for (const Child& child : children_) {
      if (child.pid == 0) continue;
      ++asking_;
      client_->status(child.address, [this](Result<std::string> status) {
        if (status) serving_ += serves(*status);
        if (--asking_ > 0 || ready_ || stopping_) return;
        size_t running = 0;
        for (const Child& other : children_) running += other.pid != 0;
        if (serving_ < running) {
          console::show_progress(fmt::format("{} of {} nodes serve", serving_, children_.size()));
          return;
        }
        ready_ = true;
        greet();
      });
    }
  }

  static bool serves(const std::string& text) {
    const Result<Json> status = parse_json(text);
    if (!status || !(*status)["serving"].is_true()) return false;
    for (const Json& partition : (*status)["partitions"].items) {
      if (partition["leader"].text.empty() && !partition["passing"].is_true()) return false;
    }
    return true;
  }

  void greet() {
    std::string endpoints;
    for (const Child& child : children_) {
      endpoints += (endpoints.empty() ? "" : ",") + to_string(child.address);
    }
    std::string http, redis, sentinels, etcd;
    for (const Child& child : children_) {
      if (child.http) http += (http.empty() ? "http://" : " http://") + to_string(*child.http);
      if (child.sentinel) sentinels += (sentinels.empty() ? "" : ",") + to_string(*child.sentinel);
      if (child.etcd) etcd += (etcd.empty() ? "http://" : ",http://") + to_string(*child.etcd);
      if (child.redis) redis += (redis.empty() ? "redis://" : " redis://") + to_string(*child.redis);
    }
    if (json_) {
      Object out;
      out.truth("ready", true).text("endpoints", endpoints).text("http", http).text("redis", redis);
      if (options_.sentinel) out.text("sentinels", sentinels);
      print_json(options_.etcd ? out.text("etcd", etcd) : out);
    } else {
      std::string processes;
      for (const Child& child : children_)
        if (child.pid != 0) processes += fmt::format(" {}={}", child.name, child.pid);
      console::print("Process ids:{}\n", processes);
      if (!http.empty()) console::print("HTTP: {}\n", http);
      if (!redis.empty()) console::print("Redis: {}\n", redis);
      if (!sentinels.empty()) console::print("Sentinels: {}\n", sentinels);
      if (!etcd.empty())
        console::print("etcd:\n  export ETCDCTL_ENDPOINTS={}\n  etcdctl put greeting aloha\n", etcd);
      const bool usual = plan_.base_port == kUsualPort;
      const std::string where = usual ? "" : "  export KAHUNA_ENDPOINTS=" + endpoints + "\n";
      console::print(
          "Kahuna is ready: {} nodes on {}, data in {}.\nIn another terminal:\n{}"
          "  kahuna put greeting aloha\n  kahuna get greeting\n  kahuna status\n"
          "Ctrl-C stops the cluster; the data stays.\n",
          plan_.nodes, endpoints, options_.data, where);
    }
    console::flush();
  }

  void stop() {
    if (stopping_) return kill_all(SIGKILL);
    stopping_ = true;
    console::print_error("kahuna: stopping {} nodes\n", plan_.nodes);
    kill_at_ = clock_.now() + kStopPatience;
    kill_all(SIGTERM);
  }

  World& world_;
  Clock& clock_;
  const LocalOptions& options_;
  const Plan plan_;
  const bool json_;
  std::vector<Child> children_;
  std::unique_ptr<client::Client> client_;
  size_t asking_ = 0, serving_ = 0;
  bool ready_ = false, stopping_ = false, failed_ = false;
  Time kill_at_;
};

class LocalVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("local", "run a cluster on this machine, in the foreground", Scope::kMachine);
    syntax.option("--nodes", options_.nodes, "nodes (default: 3, or the number in --data)");
    syntax.option("--data", options_.data, "directory; reused when it is there", Takes::kPath);
    syntax.option("--partitions", options_.partitions,
                  "user partitions of a new cluster (default: 16)");
    syntax.option("--loops", options_.loops, "event loops of each node; 0: its share of the cores");
    syntax.option("--base-port", options_.base_port,
                  "port of the first node; 10 more for each further one (default: 2073)");
    syntax.choice("--host", options_.host, {"127.0.0.1", "0.0.0.0"},
                  "0.0.0.0 opens the ports to other machines, without TLS or users, as a container "
                  "needs it (KAHUNA_LOCAL_HOST)");
    syntax.option("--sentinel", options_.sentinel,
                  "open ports that are only Redis Sentinels, from 2076 on");
    syntax.option("--etcd", options_.etcd, "serve etcd's clients too, from port 2379 on");
    syntax.choice("--engine", options_.engine, {"rocks", "memory"},
                  "the storage engine; memory keeps only images on disk");
    syntax.choice("--io", options_.io, {"uring", "epoll"}, "the I/O backend");
    syntax.option("--json", json_, "print JSON when the cluster is ready");
  }
  Result<> check() override {
    if (options_.nodes && (*options_.nodes < 1 || *options_.nodes > 25))
      return fail(ErrorCode::kInvalid, "--nodes must be 1..25");
    return {};
  }
  Result<> check_common(ConnectOptions& connect) override {
    connect.json = json_;
    return {};
  }
  int start(Program& program, const ConnectOptions& connect) override {
    return program.run_in_loop(*this, connect, Program::Loop::kDaemon);
  }

  int run(World& world, const ConnectOptions& connect) override {
    const Result<Plan> plan = make_plan(options_);
    if (!plan) {
      report_error(plan.error(), connect.json);
      return plan.error().code == ErrorCode::kInvalid ? kUsage : kUnavailable;
    }
    return LocalCluster(world, options_, *plan, connect.json).run();
  }

 private:
  LocalOptions options_;
  bool json_ = false;
};

}  // namespace

std::shared_ptr<Verb> local_verb() {
  return std::make_shared<LocalVerb>();
}

}  // namespace kahuna::cli
