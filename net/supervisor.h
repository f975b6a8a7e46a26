// Starts one program in the supervisor process of a job (job.h), and follows all its descendants.
//
//   SUP1 a signal to the front reaches the program once. A signal to the whole process group has
//       reached it already, and is not passed on;
//   SUP2 the death of the front terminates the program, unless the supervisor has detached;
//   SUP3 a thread of its own sends the signals, so a blocked loop delays none of them.
//
// All calls and callbacks run on the loop's thread.
#pragma once

#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "net/job.h"
#include "net/loop.h"

namespace kahuna::net {

class Supervisor {
 public:
  struct Events {
    // A signal came while no program ran. SIGKILL: the front has died.
    Callback<void(int signal)> interrupted;
    // The program has exited with this shell status, and has left processes behind.
    Callback<void(int status)> exited;
    // No process is left.
    Callback<void(int status)> ended;
  };

  // `loop` outlives this, and runs no more once this is destroyed.
  Supervisor(Loop& loop, const JobLink& link, Events events);
  ~Supervisor();
  Supervisor(const Supervisor&) = delete;

  // `command` is a program, sought as a shell does, and its arguments. `environment` adds to that
  // of this process ("NAME=value"). A program that cannot be run ends with a message and status
  // 126 or 127. Nothing starts after a signal, which `interrupted` reports.
  Result<> start(std::vector<std::string> command, std::vector<std::string> environment);
  // Sends SIGTERM to all processes, and SIGKILL after `grace`. Without any grace only SIGKILL.
  void terminate(Duration grace);
  // Lets the front return `status`. The supervisor goes on without its standard descriptors.
  void detach(int status);

 private:
  using Moment = std::chrono::steady_clock::time_point;

  void serve();
  // These need the mutex.
  void read_inputs();
  void on_signal(int number);
  void on_front_gone();
  void begin_termination(Duration grace);
  void reap();
  // Returns when it must run again.
  Moment send_due_signals();
  void signal_all(int number) const;
  void post(Callback<void(int)>& event, int value);

  Loop& loop_;
  const JobLink link_;
  Events events_;
  int signals_ = -1, wake_ = -1;  // a signalfd and an eventfd

  std::mutex mutex_;
  bool is_running_ = false;  // some process of the program is left
  bool was_interrupted_ = false, is_detached_ = false, has_front_ = true, is_stopping_ = false;
  pid_t program_ = 0;  // 0 once it is reaped
  int status_ = 0;
  std::map<int, Moment> due_, sent_to_group_;  // by signal
  std::optional<Moment> kill_at_;
  std::thread thread_;
};

}  // namespace kahuna::net
