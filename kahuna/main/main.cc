// The binary: picks the verb, and the host that it runs in.
#include <cstdlib>
#include <string_view>

#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/main/loop_world.h"
#include "kahuna/main/process_limits.h"
#include "kahuna/main/server.h"
#if __has_include("sim/cli/command.h")
#include "sim/cli/command.h"
#include "sim/cli/command_check.h"
#endif

namespace kahuna {
namespace {

class RealProgram final : public cli::Program {
 public:
  int run_in_loop(cli::Verb& verb, const cli::ConnectOptions& connect, Loop kind) override {
    if (kind == Loop::kDaemon) net::reset_signals_for_daemon();
    net::ignore_write_signals();
    net::raise_descriptor_limit();
    net::LoopOptions options;
    // A few sockets are served as well by epoll, which starts faster.
    options.io = kind == Loop::kBusy ? net::IoBackend::kUring : net::IoBackend::kEpoll;
    Result<std::unique_ptr<net::Loop>> loop = net::Loop::create(options);
    if (!loop) {
      cli::report_error(loop.error(), connect.json);
      return cli::kUnavailable;
    }
    LoopWorld world(std::move(*loop));
    return verb.run(world, connect);
  }
  int serve(const cli::ServerOptions& options) override { return run_server(options); }
};

int run(int argc, char** argv) {
#if __has_include("sim/cli/command.h")
  if (argc > 1 && std::string_view(argv[1]) == "sim") return sim::run_command(argc - 1, argv + 1);
  if (argc > 1 && std::string_view(argv[1]) == "check")
    return sim::run_check_command(argc - 1, argv + 1);
#endif
  const auto invocation = cli::parse(cli::list_verbs(), {argv, argv + argc});
  RealProgram program;
  return invocation ? invocation->verb->start(program, invocation->connect) : invocation.error();
}

}  // namespace
}  // namespace kahuna

int main(int argc, char** argv) {
  kahuna::console::open_missing_descriptors();
  kahuna::explain_thread_limit();
  kahuna::net::keep_child_statuses();
  kahuna::console::protect_terminals();
  return kahuna::console::finish(kahuna::run(argc, argv));
}
