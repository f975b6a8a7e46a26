// The descendants of this process, as /proc lists them. A subreaper (prctl(2)) keeps all of them as
// descendants, whichever session they join and whichever parent ends.
#pragma once

#include <sys/types.h>

#include <vector>

namespace kahuna::net {

// Parents come before their children. Empty when /proc is missing or is of another PID namespace.
std::vector<pid_t> list_descendants();

// The status that a shell gives for one from waitpid().
int shell_status(int wait_status);

// Closes the descriptors that this process has inherited, so that no reader waits for it. Standard
// error stays unless it is a pipe or a socket.
void close_inherited_descriptors();

}  // namespace kahuna::net
