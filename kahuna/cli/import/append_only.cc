#include "kahuna/cli/import/append_only.h"

#include <deque>

#include "kahuna/cli/import/session.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"
#include "kahuna/follow/cut_over.h"
#include "kahuna/importer/rdb_keys.h"

namespace kahuna::cli {
namespace {

class AppendOnlyLog {
 public:
  // Reads all files once, so that damage shows before the first write.
  Result<> open(const std::vector<std::string>& paths) {
    for (const std::string& path : paths) RETURN_IF_ERROR(files_.emplace_back().file.open(path));
    for (Part& part : files_) {
      const Result<> checked = check(part);
      if (!checked)
        return fail(ErrorCode::kInvalid, part.file.name() + ": " + checked.error().text);
    }
    return {};
  }

  Result<> replay(follow::Applier& applier, importer::Scratch& scratch) {
    RETURN_IF_ERROR(applier.clear());
    if (files_.front().snapshot_bytes > 0)
      RETURN_IF_ERROR(applier.load(files_.front().file.source(), scratch));
    RETURN_IF_ERROR(applier.begin_stream({}));
    for (const Part& part : files_) {
      follow::StepReader reader({.offset = applier.state().position.offset});
      RETURN_IF_ERROR(read_commands(part, reader, [&](std::deque<follow::Step>& steps) -> Result<> {
        while (!steps.empty()) RETURN_IF_ERROR(applier.apply(steps));
        return {};
      }));
    }
    return {};
  }

  uint64_t keys() const { return keys_; }
  uint64_t commands() const { return commands_; }

 private:
  struct Part {
    ImportFile file;
    // At the check. A running Redis goes on appending.
    uint64_t snapshot_bytes = 0, bytes = UINT64_MAX;
  };
  using TakeSteps = std::function<Result<>(std::deque<follow::Step>&)>;

  // Returns the file's size.
  static Result<uint64_t> read_commands(const Part& part, follow::StepReader& reader,
                                        const TakeSteps& take) {
    const rdb::Source source = part.file.source();
    std::deque<follow::Step> steps;
    for (uint64_t offset = 0;;) {
      ASSIGN_OR_RETURN(std::string_view piece, source());
      piece = piece.substr(0, std::min<uint64_t>(piece.size(), part.bytes - offset));
      if (piece.empty()) return offset;
      const uint64_t skipped = part.snapshot_bytes - std::min(part.snapshot_bytes, offset);
      offset += piece.size();
      RETURN_IF_ERROR(reader.read(piece.substr(std::min<uint64_t>(skipped, piece.size())), steps));
      RETURN_IF_ERROR(take(steps));
    }
  }

  Result<> check(Part& part) {
    if (part.file.is_rdb() && &part == &files_.front()) {
      ASSIGN_OR_RETURN(const auto summary, importer::check_rdb(part.file.source(), true));
      part.snapshot_bytes = summary.size;
      keys_ = summary.keys;
    }
    follow::StepReader reader({.offset = part.snapshot_bytes});
    ASSIGN_OR_RETURN(part.bytes, read_commands(part, reader, [&](std::deque<follow::Step>& steps) {
                       for (; !steps.empty(); steps.pop_front()) commands_ += steps.front().count;
                       return Result<>();
                     }));
    if (!reader.is_midway()) return {};
    if (&part != &files_.back()) return fail(ErrorCode::kDamaged, "it ends inside a command");
    console::print_error(
        "kahuna: warning: {} ends inside a command or a transaction, which is dropped, as Redis "
        "does\n",
        part.file.name());
    return {};
  }

  std::deque<Part> files_;
  uint64_t keys_ = 0, commands_ = 0;
};

// An earlier import of files may have stopped in any phase.
Result<follow::State> begin_replay(follow::Target& target) {
  ASSIGN_OR_RETURN(follow::Response found, target.try_call({}));
  const follow::State& state = found.state;
  if (!state.source.empty() && state.phase != follow::Phase::kDone)
    return fail(ErrorCode::kInvalid, "this cluster follows the Redis at " + state.source +
                                         "; end that with 'kahuna import --cut-over' first");
  return target.restart(state, {});
}

}  // namespace

int import_append_only(World& world, const ConnectOptions& connect,
                       const std::vector<std::string>& paths, bool is_dry) {
  AppendOnlyLog log;
  if (const Result<> opened = log.open(paths); !opened)
    return failed({ErrorCode::kInvalid, "nothing was imported: " + opened.error().text}, connect);
  uint64_t left_out = 0;
  if (!is_dry) {
    ImportSession session(world, connect, "import the append-only file " + paths.back());
    const follow::ApplierOptions options{.on_left_out = ImportSession::report_left_out};
    std::optional<follow::Applier> applier;
    const auto body = [&](follow::Target& target) -> Result<> {
      ASSIGN_OR_RETURN(follow::State state, begin_replay(target));
      RETURN_IF_ERROR(
          log.replay(applier.emplace(target, options, std::move(state)), session.files().pages));
      left_out = applier->state().loss_count;
      RETURN_IF_ERROR(follow::force_cut_over(target));
      uint64_t released = 0;
      return follow::release_keys(target, [] {}, released);
    };
    Result<> done = session
                        .run(body,
                             [&] {
                               if (applier)
                                 console::show_progress(fmt::format(
                                     "{} of {} keys, {} of {} commands", applier->keys(),
                                     log.keys(), applier->commands(), log.commands()));
                             })
                        .value_or(fail(ErrorCode::kUnknown, "interrupted"));
    if (!done && applier) done.error().text += "; the import is incomplete, so run it again";
    if (!done) return session.failed_with(done.error());
  }
  if (connect.json)
    print_json(Object()
                   .number("keys", log.keys())
                   .number("commands", log.commands())
                   .number("left_out", left_out));
  else
    console::print("{} keys and {} commands {}\n", log.keys(), log.commands(),
                   is_dry ? "are intact" : fmt::format("read, {} left out", left_out));
  return left_out > 0 ? kNegative : kSuccess;
}

}  // namespace kahuna::cli
