#include "sim/application/driven.h"

#include <fmt/core.h>

#include <cctype>
#include <map>

#include "kahuna/text/encoding.h"
#include "sim/application/driver_link.h"
#include "sim/application/process_link.h"
#include "sim/application/protocols/wire_calls.h"

namespace kahuna::sim {
namespace {

// A revision only adds commands, so earlier drivers go on working.
constexpr uint64_t kDriverProtocol = 1, kDriverRevision = 1;
constexpr Duration kConnectTimeout = Duration::seconds(127);  // as on Linux
constexpr size_t kServerSocketsMax = 20'000;                  // each takes a port of its machine

// The data command of Redis that the replies refuse as unknown, or "". An application that catches
// the error would skip the code under test. Libraries only probe for the other unknown commands.
std::string missing_redis_command(std::string_view replies) {
  constexpr std::string_view kRefusal = "-ERR unknown command '";
  const size_t at = replies.find(kRefusal);
  if (at == std::string_view::npos) return {};
  replies.remove_prefix(at + kRefusal.size());
  std::string name(replies.substr(0, replies.find_first_of("'\r")));
  for (char& letter : name)
    letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  for (const std::string_view family : {"PF", "GEO", "FUNCTION", "FCALL", "SWAPDB"})
    if (name.starts_with(family)) return name;
  return name.contains('.') ? name : "";  // of a module
}

class Driven final : public Application {
 public:
  explicit Driven(std::string path) : path_(std::move(path)) {}

  Result<> begin(Simulation& simulation) override {
    simulation_ = &simulation;
    RETURN_IF_ERROR(link_.connect(path_));
    std::string payload = std::to_string(simulation.world().seed());
    for (const Address& node : simulation.nodes()) payload += " " + node.host;
    return link_.send(
        {.verb = "begin", .machine = kDriverRevision, .id = kDriverProtocol, .payload = payload});
  }
  void on_start(Machine& machine) override { exchange(machine, "start"); }
  void destroy(Machine& machine) override {
    for (auto& [id, socket] : processes_[machine.number()].sockets) socket.calls.on_process_end();
    processes_.erase(machine.number());
  }
  void on_crash(Machine& machine) override { exchange(machine, "crashed"); }
  void on_healed() override { exchange(simulation_->machine(0), "healed"); }
  Result<> end() override {
    if (simulation_) (void)link_.send({.verb = "end"});
    return outcome_;
  }

 private:
  struct Socket final : StreamHandler {
    Socket(Driven& driven, Machine& machine, uint64_t id, WireCalls calls)
        : driven(driven), machine(machine), id(id), calls(std::move(calls)) {}
    void open(std::unique_ptr<Stream> opened, ProcessLink::End end, std::string_view event) {
      calls.on_connected();
      stream = link ? link_stream(link, end, std::move(opened)) : std::move(opened);
      stream->set_handler(this);
      stream->allow_half_close([this] {
        calls.on_lost();
        driven.exchange(machine, "ended", id);
      });
      driven.exchange(machine, event, id);
    }
    // The driver may close the socket, so the exchange comes last.
    void on_data(ByteView bytes) override {
      calls.on_data(as_text(bytes));
      if (const std::string name = missing_redis_command(as_text(bytes)); !name.empty() && !link)
        driven.simulation_->fail(
            fmt::format("unsupported: {} sends the Redis command {}, which Kahuna lacks; replace "
                        "it in the test",
                        machine.name(), name));
      driven.exchange(machine, "data", id, as_text(bytes));
    }
    void on_writable() override {}
    void on_closed(Error reason) override {
      calls.on_lost();
      driven.exchange(machine, "closed", id, reason.text);
    }

    Driven& driven;
    Machine& machine;
    const uint64_t id;
    WireCalls calls;
    std::unique_ptr<Stream> stream;  // null while it connects
    // These are for a connection to a server of the application.
    std::shared_ptr<ProcessLink> link;
    bool is_of_server = false;
    std::unique_ptr<Listener> listener;  // at the server's end
  };
  struct DrivenProcess {
    std::map<uint64_t, Socket> sockets;
    std::map<uint64_t, uint64_t> calls;  // the timeline's numbers, by the driver's ids
    TimerId timer = 0;
    bool has_exited = false;
    bool waits_for_socket = false;  // it has connected or sent in this turn
  };

  static std::unexpected<Error> refuse(const DriverCommand& command, std::string_view why) {
    return kahuna::fail(
        ErrorCode::kInvalid,
        fmt::format("the driver's '{} {}': {}", text::printable(command.verb), command.id, why));
  }

  void exchange(Machine& machine, std::string_view verb, uint64_t id = 0,
                std::string_view payload = {}) {
    World& world = simulation_->world();
    if (world.stopped() || (machine.is_running() && processes_[machine.number()].has_exited))
      return;
    const MachineClock& clock = world.clock(machine.handle());
    const TrueTime now = world.now();
    outcome_ = link_.send({verb, machine.number(), id, now.nanos(), clock.monotonic(now).nanos(),
                           clock.wall(now).nanos(), payload});
    if (outcome_) outcome_ = obey(machine);
    simulation_->timeline().set_place({});
    if (!outcome_) world.stop();
  }

  Result<> obey(Machine& machine) {
    while (true) {
      ASSIGN_OR_RETURN(const DriverCommand command, link_.receive());
      if (command.verb == "at") {  // stacks may differ between two runs that behave the same
        simulation_->timeline().set_place(command.payload);
        continue;
      }
      const uint64_t seed = hash64(as_bytes(command.verb), command.id << 32 ^ command.number);
      simulation_->world().trace().fold_extra(command.verb == "fail" ||
                                                      is_response(machine, command)
                                                  ? seed
                                                  : hash64(as_bytes(command.payload), seed));
      if (command.verb != "idle") {
        RETURN_IF_ERROR(execute(machine, command));
        continue;
      }
      if (machine.is_running()) idle(machine, command.number, command.id == 0);
      return {};
    }
  }

  // A server's error page may show an address in memory. Its effect shows in the client's commands.
  bool is_response(const Machine& machine, const DriverCommand& command) {
    const auto& sockets = processes_[machine.number()].sockets;
    const auto found = sockets.find(command.id);
    return command.verb == "send" && found != sockets.end() && found->second.is_of_server;
  }

  void idle(Machine& machine, uint64_t deadline_ns, bool is_step) {
    DrivenProcess& process = processes_[machine.number()];
    Clock& clock = *machine.host().clock;
    clock.cancel(std::exchange(process.timer, 0));
    if (process.has_exited) return;
    if (!std::exchange(process.waits_for_socket, false) && is_step) machine.will_wait();
    if (deadline_ns == 0) return;
    const Time deadline =
        std::clamp(Time::from_nanos(static_cast<int64_t>(deadline_ns)),
                   clock.now() + Duration::micros(1), clock.now() + Simulation::kLengthMax * 2);
    process.timer = clock.call_at(deadline, [this, &machine] { exchange(machine, "timer"); });
  }

  Result<> execute(Machine& machine, const DriverCommand& command) {
    const std::string& verb = command.verb;
    if (verb == "machine") return add_machine(command);
    if (verb == "start" || verb == "wake") return start_or_wake(command);
    if (verb == "fault") return inject(command);
    if (verb == "note")
      simulation_->timeline().note(machine, command.payload);
    else if (verb == "faults")
      simulation_->begin_faults();
    else if (verb == "heal")
      simulation_->heal();
    else if (verb == "fail")
      simulation_->fail(command.payload);
    else if (verb == "done")
      simulation_->finish();
    else if (machine.is_running())
      return execute_in_process(machine, command);
    else
      return refuse(command, "the process has crashed");
    return {};
  }

  Result<> execute_in_process(Machine& machine, const DriverCommand& command) {
    const std::string& verb = command.verb;
    DrivenProcess& process = processes_[machine.number()];
    if (verb == "connect") return connect(machine, command);
    if (verb == "link") return connect_to_server(machine, command);
    if (verb == "send" || verb == "shutdown" || verb == "close")
      return use_socket(process, command);
    if (verb == "return") return end_call(process, command);
    if (verb == "call") {
      Timeline& timeline = simulation_->timeline();
      const CallEffect effect = command.number == 1 ? CallEffect::kWrite : CallEffect::kNone;
      process.calls[command.id] =
          command.number == 0
              ? timeline.begin(machine, command.payload)
              : timeline.begin(machine, {.text = command.payload, .effect = effect});
    } else if (verb == "point" || verb == "step") {
      std::string name = text::printable(command.payload.substr(0, Timeline::kTextBytesMax));
      verb == "point" ? machine.will_wait(std::move(name)) : machine.will_call(std::move(name));
    } else if (verb == "exit" && machine.number() != 0) {
      process.has_exited = true;
      simulation_->exit(machine, command.number != 0);
    } else {
      return refuse(command, "there is no such command for this machine");
    }
    return {};
  }

  Result<> add_machine(const DriverCommand& command) {
    if (command.id != simulation_->machines()) return refuse(command, "ids count up from 1");
    const MachineOptions options{.is_spared = (command.number & 1) != 0,
                                 .may_crash = (command.number & 2) == 0};
    RETURN_IF_ERROR(simulation_->add_machine(command.payload, options));
    return {};
  }

  Result<> start_or_wake(const DriverCommand& command) {
    if (command.id >= simulation_->machines()) return refuse(command, "there is no such machine");
    Machine& machine = simulation_->machine(command.id);
    if (command.verb == "start") {
      simulation_->start(machine);
      return {};
    }
    simulation_->world().call_soon([this, &machine] {
      if (!machine.is_running()) return;
      machine.host().scheduler->post([this, &machine] { exchange(machine, "timer"); });
    });
    return {};
  }

  Result<> inject(const DriverCommand& command) {
    const std::vector<std::string> words = split_list(command.payload, ' ');
    if (words.size() != 2) return refuse(command, "the payload is KIND TARGET");
    const Duration length = Duration::nanos(static_cast<int64_t>(command.number));
    return simulation_->inject(words[0], words[1], std::min(length, Simulation::kLengthMax));
  }

  Result<> end_call(DrivenProcess& process, const DriverCommand& command) {
    const auto call = process.calls.extract(command.id);
    if (!call || command.number < 1 || command.number > 3)
      return refuse(command, "it takes the id of an open call, and the outcome 1, 2 or 3");
    simulation_->timeline().end(call.mapped(), static_cast<CallOutcome>(command.number),
                                command.payload);
    return {};
  }

  Result<Socket*> add_socket(Machine& machine, uint64_t id, WireCalls calls,
                             const DriverCommand& command) {
    const auto [socket, is_new] =
        processes_[machine.number()].sockets.try_emplace(id, *this, machine, id, std::move(calls));
    if (!is_new) return refuse(command, "the id is in use");
    return &socket->second;
  }

  Result<> connect(Machine& machine, const DriverCommand& command) {
    ASSIGN_OR_RETURN(const Address address, parse_address(command.payload));
    WireCalls calls(simulation_->timeline(), redis_, machine, address);
    RETURN_IF_ERROR(add_socket(machine, command.id, std::move(calls), command));
    dial(machine, command.id, address);
    return {};
  }

  // The server's end listens on a port of its own, so the accepted stream needs no name.
  Result<> connect_to_server(Machine& machine, const DriverCommand& command) {
    if (command.number >= simulation_->machines() || command.number == machine.number() ||
        !simulation_->machine(command.number).is_running())
      return refuse(command, "NUMBER is another machine that runs a process");
    Machine& server = simulation_->machine(command.number);
    if (processes_[server.number()].sockets.size() >= kServerSocketsMax)
      return refuse(command, fmt::format("{} has {} connections; close some", server.name(),
                                         kServerSocketsMax));
    Timeline& timeline = simulation_->timeline();
    WireCalls calls(timeline, machine, text::printable(command.payload));
    ASSIGN_OR_RETURN(Socket * near, add_socket(machine, command.id, std::move(calls), command));
    ASSIGN_OR_RETURN(Socket * far,
                     add_socket(server, command.id + 1, WireCalls(timeline), command));
    far->is_of_server = true;
    near->link = far->link = std::make_shared<ProcessLink>();
    ASSIGN_OR_RETURN(far->listener, server.host().network->listen(
                                        {server.name(), 0}, [far](std::unique_ptr<Stream> stream) {
                                          accept(*far, std::move(stream));
                                        }));
    dial(machine, command.id, far->listener->address());
    return {};
  }

  // The driver may close the socket at once, which must not destroy the listener inside its call.
  static void accept(Socket& socket, std::unique_ptr<Stream> stream) {
    socket.machine.host().scheduler->defer([listener = std::move(socket.listener)] {});
    socket.open(std::move(stream), ProcessLink::kServer, "accepted");
  }

  void dial(Machine& machine, uint64_t id, const Address& address) {
    DrivenProcess& process = processes_[machine.number()];
    process.waits_for_socket = true;
    machine.host().network->connect(
        address, kConnectTimeout,
        [this, &machine, &process, id](Result<std::unique_ptr<Stream>> stream) {
          const auto socket = process.sockets.find(id);
          if (socket == process.sockets.end()) return;
          if (stream)
            return socket->second.open(std::move(*stream), ProcessLink::kClient, "connected");
          socket->second.calls.on_refused(stream.error());
          exchange(machine, "refused", id, stream.error().text);
        });
  }

  Result<> use_socket(DrivenProcess& process, const DriverCommand& command) {
    const auto found = process.sockets.find(command.id);
    if (found == process.sockets.end()) return refuse(command, "this process has no such socket");
    Socket& socket = found->second;
    if (command.verb == "close") {
      socket.calls.on_close();
      process.sockets.erase(found);
      return {};
    }
    if (!socket.stream) return refuse(command, "the socket is not connected");
    if (command.verb == "shutdown") {
      socket.stream->end_writing();
      return {};
    }
    if (command.number > simulation_->machines())
      return refuse(command, "NUMBER is 0, or a machine's number plus 1");
    process.waits_for_socket = true;
    const Machine& caller =
        command.number == 0 ? socket.machine : simulation_->machine(command.number - 1);
    const WireOutput output = socket.calls.on_send(caller, command.payload);
    if (output.is_step && socket.link && !socket.is_of_server)
      socket.machine.will_call("its request");
    if (output.is_step)
      socket.stream->write(as_bytes(output.bytes));
    else
      socket.machine.write_handshake(*socket.stream, as_bytes(output.bytes));
    return {};
  }

  const std::string path_;
  DriverLink link_;
  Simulation* simulation_ = nullptr;
  RedisKnowledge redis_;
  std::map<size_t, DrivenProcess> processes_;  // by machine
  Result<> outcome_;
};

}  // namespace

std::unique_ptr<Application> driven_application(std::string socket) {
  return std::make_unique<Driven>(std::move(socket));
}

}  // namespace kahuna::sim
