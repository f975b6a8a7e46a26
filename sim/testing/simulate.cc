#include "sim/testing/simulate.h"

#include <fmt/core.h>

#include <cstdlib>

#include "kahuna/console/output.h"
#include "sim/cli/command.h"
#include "sim/cli/command_application.h"
#include "sim/testing/fiber_application.h"

namespace kahuna::sim::app {

Result<std::optional<std::string>> Process::get(std::string_view key) {
  const uint64_t number = begin_call(fmt::format("get {}", key));
  const auto found = await<Result<std::optional<client::Value>>>(
      suspend(), [&](auto done) { client().get(key, std::nullopt, std::move(done)); });
  if (!found) return fail_call(number, found.error());
  end_call(number, *found ? (*found)->value : "none");
  return *found ? std::optional((*found)->value) : std::nullopt;
}

Result<bool> Process::put(std::string_view key, std::string_view value,
                          client::SetOptions options) {
  const uint64_t number = begin_call(fmt::format("put {} {}", key, value));
  const auto reply = await<Result<client::WriteReply>>(
      suspend(), [&](auto done) { client().set(key, value, std::move(options), std::move(done)); });
  if (!reply) return fail_call(number, reply.error());
  end_call(number, reply->done ? "ok" : "the condition does not hold");
  return reply->done;
}

Result<> Process::transaction(const std::function<Result<>(Suspend, client::Transaction&)>& body,
                              client::TransactionOptions options) {
  const uint64_t number = begin_call("transaction");
  const auto committed = client::run(suspend(), host(), client(), options, body);
  if (!committed) return fail_call(number, committed.error());
  end_call(number, "committed");
  return {};
}

namespace {

int run_words(std::vector<std::string> args, const std::function<int(int, char**)>& run) {
  std::vector<char*> pointers;
  for (std::string& word : args) pointers.push_back(word.data());
  return run(static_cast<int>(pointers.size()), pointers.data());
}

}  // namespace

bool simulate(const Body& test, const Options& options) {
  set_own_application([test] { return fiber_application(test); });
  std::vector<std::string> args = {"sim", "--drive", std::string(kOwnApplication), "--nodes",
                                   std::to_string(options.nodes)};
  if (!options.faults.empty()) args.insert(args.end(), {"--faults", options.faults});
  const char* variable = std::getenv("KAHUNA_REPLAY");
  std::string replay = options.replay.empty() && variable ? variable : options.replay;
  const bool searches = replay.empty();
  if (searches) {
    std::vector<std::string> search = args;
    search.push_back(
        fmt::format("--seeds={}..{}", options.first_seed, options.first_seed + options.seeds - 1));
    const int status = run_words(search, [&](int count, char** arguments) {
      const auto parsed = parse_options(count, arguments);
      if (!parsed) return run_command(count, arguments);  // it prints the error
      const SearchResult result = search_application(*parsed);
      replay = result.replay;
      return result.status;
    });
    console::flush();
    if (replay.empty()) return status == kExitPass;
  }
  args.insert(args.end(), {"--replay", replay, "--replay-line", "KAHUNA_REPLAY=" + replay});
  if (!options.report.empty()) args.insert(args.end(), {"--report", options.report});
  return run_words(args, run_command) == kExitPass && !searches;
}

}  // namespace kahuna::sim::app
