// A machine that runs one process of an application. It wraps the world's Host, so that a fault can
// aim at a step of the process.
//
//   APM1 a step is the end of a turn in which the process has written to a stream or has called
//      will_wait(). A handshake is no step;
//   APM2 the bytes of a step leave only after the step's observer has returned false, or at release().
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/world/world.h"

namespace kahuna::sim {

inline constexpr uint16_t kNativePort = 2073;

// 2036-01-01 UTC. A time that the application has read from the real clock lies in the past.
inline constexpr WallTime kApplicationEpoch = WallTime::from_nanos(2'082'758'400'000'000'000);
// Steps the wall clock of a new machine, as if the run had begun then. The clock keeps its skew.
void set_application_epoch(World& world, NodeHandle machine);

struct MachineOptions {
  bool is_spared = false;  // no drawn fault strikes it
  bool may_crash = true;
};

struct MachineStep {
  bool sends = false;
  std::string point;  // empty unless the process has marked this place
  std::string next;   // empty unless the process calls something else than the cluster
};

class Machine final : private Network {
 public:
  // Runs inside the turn. True: the observer will call release().
  using StepObserver = std::function<bool(Machine&, const MachineStep&)>;

  Machine(World& world, size_t number, std::string name, MachineOptions options,
          StepObserver on_step);

  size_t number() const { return number_; }
  const std::string& name() const { return name_; }
  const MachineOptions& options() const { return options_; }
  // Valid after the first start().
  NodeHandle handle() const { return handle_; }
  bool is_running() const { return handle_ && world_.running(handle_); }
  Host& host() { return host_; }

  // These run outside of turns. `destroy` must destroy the streams of the process.
  void start();
  void stop(CrashKind kind, Callback<void()> destroy);
  void release();
  // The streams that hold bytes will break in place of their next data.
  void lose_replies();
  // The streams that hold bytes break now, and those bytes never leave.
  void lose_requests();
  // Closes the streams whose peer has gone without notice, as TCP's keepalive does in the end.
  void close_half_open_streams();

  // These run inside a turn of the process.
  void will_wait(std::string point = {});
  // The step belongs to this call: an SQL statement, or a request to the application's server.
  void will_call(std::string next);
  // Writes to a stream of this machine, and makes no step of it.
  void write_handshake(Stream& stream, ByteView bytes);

 private:
  class HeldStream;

  Result<std::unique_ptr<Listener>> listen(
      const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) override;
  void connect(const Address& address, Duration timeout,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override;
  void reset_streams(bool (HeldStream::*is_chosen)() const);
  void await_end_of_turn();
  void end_turn();
  void flush();

  World& world_;
  const size_t number_;
  const std::string name_;
  const MachineOptions options_;
  const StepObserver on_step_;
  NodeHandle handle_;
  Host host_{};
  std::vector<HeldStream*> streams_;
  std::vector<HeldStream*> written_;  // in the order of their first held byte
  MachineStep step_;
  bool is_step_ = false, awaits_end_of_turn_ = false, is_holding_ = false;
};

}  // namespace kahuna::sim
