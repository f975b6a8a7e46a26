// Runs a task in a supervisor process, which outlives any signal to this process or to its group.
//
//   front        this process: the shell waits for it. It relays signals to the supervisor.
//   sentinel     stays in the front's process group, and reports the signals that the whole group
//                gets. It continues a stopped supervisor, and kills the program of a dead one.
//   supervisor   runs the task, which starts a program (supervisor.h). It then leaves the session.
//   program      stays in the front's process group. So the terminal, pipelines and job control
//                work as if the shell had started it.
//
// Each is the child of the one above. Sentinel and supervisor take other names, so that a kill by
// name reaches the front alone. Only SIGKILL to both of them leaves descendants of the program.
#pragma once

#include <signal.h>

#include "runtime/callback.h"
#include "runtime/error.h"

namespace kahuna::net {

// The supervisor's link to the front.
struct JobLink {
  int socket = -1;        // brings one int for each signal to the front, and ends with the front
  sigset_t relayed = {};  // blocked in the supervisor; lacks signals that the front ignored
  sigset_t mask = {};     // as the front had it

  // Makes the front return. `stays`: the supervisor goes on.
  void report(int status, bool stays) const;
};

// The sentinel's report of a signal to the group. Its value is that signal.
inline int group_signal_report() {
  return SIGRTMIN;
}

struct JobOutcome {
  int status = 0;  // that the task returned or reported
  int signal = 0;  // the last one that the front relayed, if any
};

// Blocks until the task has returned or reported. The task must not use a loop of this process.
// Other threads must be idle and block all signals. kClosed: the supervisor died.
Result<JobOutcome> run_job(Callback<int(const JobLink&)> task);

}  // namespace kahuna::net
