#include "kahuna/follow/steps.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::follow {
namespace {

using Arguments = std::vector<std::string>;

std::string in_lower_case(std::string_view text) {
  constexpr size_t kKeywordBytesMax = 32;
  std::string lower(text.substr(0, kKeywordBytesMax));
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
  return lower;
}

bool is_among(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, name) != names.end();
}

// The master has chosen an exact threshold, so its replica ignores LIMIT. The ids of idempotent
// producers are dropped, as in a snapshot. Returns the first argument behind the options.
std::string_view drop_stream_options(Arguments& args) {
  for (size_t i = 2; i < args.size();) {
    const std::string option = in_lower_case(args[i]);
    const auto at = args.begin() + static_cast<ptrdiff_t>(i);
    if (is_among(option, {"limit", "idmpauto", "idmp"}))
      args.erase(at, at + std::min<ptrdiff_t>(option == "idmp" ? 3 : 2, args.end() - at));
    else if (is_among(option, {"maxlen", "minid"}))
      i += i + 1 < args.size() && is_among(args[i + 1], {"=", "~"}) ? 3 : 2;
    else if (is_among(option, {"nomkstream", "keepref", "delref", "acked"}))
      ++i;
    else
      return args[i];
  }
  return {};
}

std::string loss_of_command(const PackedCommand& command, std::string_view reason) {
  return describe_loss(command.args[0], command.args.size() > 1 ? command.args[1] : "",
                       command.database, reason);
}

}  // namespace

void Step::give_up(std::string_view reason) {
  const auto all = unpack_commands(commands).value_or(std::vector<PackedCommand>());
  if (!all.empty())
    losses.push_back(
        (count > 1 ? "a transaction of " + std::to_string(count) + " commands, from the " : "") +
        loss_of_command(all.front(), reason));
  commands.clear();
  count = 0;
}

Result<> StepReader::read(std::string_view bytes, std::deque<Step>& steps) {
  while (!bytes.empty()) {
    ASSIGN_OR_RETURN(std::optional<SourceCommand> command, reader_.next(bytes));
    if (!command) break;
    add(*command);
    if (is_in_multi_) continue;
    if (std::exchange(is_too_large_, false))
      step_.give_up("it has more than " + std::to_string(step_bytes_max_) + " bytes");
    step_.end = command->end;
    step_.database = database_;
    steps.push_back(std::exchange(step_, {}));
  }
  return {};
}

void StepReader::add(SourceCommand& command) {
  Arguments& args = command.args;
  const std::string name = in_lower_case(args[0]);
  // Messages are no data, and scripts arrive as their effects.
  if (is_among(name, {"ping", "replconf", "publish", "spublish", "script", "pfcount", "xidmprecord",
                      "xcfgset"}))
    return;
  if (name == "multi" || name == "exec") {
    is_in_multi_ = name == "multi";
    return;
  }
  if (name == "select" && args.size() == 2) {
    database_ = UINT64_MAX;
    std::from_chars(args[1].data(), args[1].data() + args[1].size(), database_);
    return;
  }
  if (name == "function") {
    step_.notes.push_back(describe_loss(args[0], args.size() > 1 ? args[1] : "", database_,
                                        "Kahuna has no functions"));
    return;
  }
  step_.is_write = step_.is_write || !is_among(name, {"del", "unlink", "hdel"});
  if (name == "flushall") return flush(-1);
  if (name == "flushdb") {
    if (database_ < uint64_t{partition::kDatabases}) flush(static_cast<int>(database_));
    return;
  }
  // The condition has held at the master, and a held key's time may differ from that.
  if (args.size() > 3 && is_among(name, {"expire", "pexpire", "expireat", "pexpireat"}))
    args.resize(3);
  // The master names the id of each entry that it adds. So it has dropped this one as a duplicate.
  if ((name == "xadd" || name == "xtrim") && drop_stream_options(args) == "*") return;
  if (is_too_large_) return;
  pack_command(step_.commands, database_, args);
  ++step_.count;
  is_too_large_ = command.is_too_large || step_.commands.size() > step_bytes_max_;
}

// The flush moves ahead of the transaction's other commands, and cancels those of its database.
void StepReader::flush(int database) {
  if (std::ranges::count(step_.flushed, database) == 0) step_.flushed.push_back(database);
  const std::string earlier = std::exchange(step_.commands, {});
  step_.count = 0;
  if (database < 0) return;
  for (const PackedCommand& each :
       unpack_commands(earlier).value_or(std::vector<PackedCommand>())) {
    if (is_among(in_lower_case(each.args[0]), {"move", "copy"})) {
      step_.losses.push_back(loss_of_command(each, "FLUSHDB follows it in its transaction"));
    } else if (std::cmp_not_equal(each.database, database)) {
      pack_command(step_.commands, each.database, Arguments(each.args.begin(), each.args.end()));
      ++step_.count;
    }
  }
}

}  // namespace kahuna::follow
