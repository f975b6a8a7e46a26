// The binary: picks the verb, and the host that it runs in.
#include <cstdlib>
#include <string_view>

#include "kahuna/cli/bench/bench.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/parse.h"
#include "kahuna/cli/server/local.h"
#include "kahuna/cli/verbs/completion.h"
#include "kahuna/console/output.h"
#include "kahuna/main/loop_world.h"
#include "kahuna/main/server.h"
#include "runtime/probe.h"
#if __has_include("sim/cli/command.h")
#include "kahuna/cli/output/version.h"
#include "sim/cli/command.h"
#include "sim/cli/command_check.h"
#endif

namespace kahuna {
namespace {

template <class Run>
int in_world(net::IoBackend io, bool json, Run run) {
  net::ignore_write_signals();
  net::raise_descriptor_limit();
  net::LoopOptions options;
  options.io = io;
  Result<std::unique_ptr<net::Loop>> loop = net::Loop::create(options);
  if (!loop) {
    cli::report_error(loop.error(), json);
    return cli::kUnavailable;
  }
  LoopWorld world(std::move(*loop));
  return run(world);
}

int dispatch(const cli::Invocation& invocation) {
  return std::visit(
      [&](const auto& options) -> int {
        using Options = std::remove_cvref_t<decltype(options)>;
        if constexpr (std::is_same_v<Options, cli::ServerOptions>) {
          return run_server(options);
        } else if constexpr (std::is_same_v<Options, cli::VersionOptions>) {
          console::print("{}\n", cli::version_line());
          return cli::kSuccess;
        } else if constexpr (std::is_same_v<Options, cli::CompletionOptions>) {
          return cli::print_bash_completion();
        } else {
          if constexpr (std::is_same_v<Options, cli::LocalOptions>) net::reset_signals_for_daemon();
          // A few sockets are served as well by epoll, which starts faster.
          constexpr bool kBusy = std::is_same_v<Options, cli::BenchOptions>;
          return in_world(
              kBusy ? net::IoBackend::kUring : net::IoBackend::kEpoll, invocation.connect.json,
              [&](cli::World& world) { return cli::run_verb(world, invocation.connect, options); });
        }
      },
      invocation.verb);
}

int run(int argc, char** argv) {
#if __has_include("sim/cli/command.h")
  if (argc > 1 && std::string_view(argv[1]) == "sim") return sim::run_command(argc - 1, argv + 1);
  if (argc > 1 && std::string_view(argv[1]) == "check")
    return sim::run_check_command(argc - 1, argv + 1);
#endif
  const auto invocation = cli::parse(argc, argv);
  return invocation ? dispatch(*invocation) : invocation.error();
}

}  // namespace
}  // namespace kahuna

int main(int argc, char** argv) {
#ifdef KAHUNA_MUTANTS
  if (const char* name = std::getenv("KAHUNA_MUTANT")) kahuna::set_active_mutant(name);
#endif
  kahuna::console::open_missing_descriptors();
  kahuna::net::keep_child_statuses();
  kahuna::console::protect_terminals();
  return kahuna::console::finish(kahuna::run(argc, argv));
}
