// LCS: the longest common subsequence of two strings.
#include <algorithm>
#include <vector>

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/limits.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/values.h"

namespace kahuna::gateway::redis {
namespace {

struct LcsOptions {
  bool wants_length = false, wants_ranges = false, with_match_length = false;
  int64_t match_length_min = 0;
};

std::optional<Reply> read_lcs_options(Args args, LcsOptions& options) {
  for (size_t i = 3; i < args.size(); ++i) {
    if (is_keyword(args[i], "len")) {
      options.wants_length = true;
    } else if (is_keyword(args[i], "idx")) {
      options.wants_ranges = true;
    } else if (is_keyword(args[i], "withmatchlen")) {
      options.with_match_length = true;
    } else if (is_keyword(args[i], "minmatchlen") && i + 1 < args.size()) {
      const std::optional<int64_t> length = read_integer(args[++i]);
      if (!length) return not_an_integer();
      options.match_length_min = *length;
    } else {
      return syntax_error();
    }
  }
  if (options.wants_length && options.wants_ranges)
    return Reply::error("ERR If you want both the length and indexes, please just use IDX.");
  return std::nullopt;
}

// Equal bytes that follow each other in both strings.
struct CommonRun {
  int64_t in_a = 0, in_b = 0, length = 0;
};

// The runs of one longest subsequence, the last one first.
std::vector<CommonRun> common_runs(std::string_view a, std::string_view b) {
  // The length for each pair of prefixes. It is at most the square root of kLcsCellsMax.
  const size_t width = b.size() + 1;
  std::vector<uint16_t> lengths((a.size() + 1) * width);
  const auto at = [&](size_t i, size_t j) -> uint16_t& { return lengths[(i * width) + j]; };
  for (size_t i = 1; i <= a.size(); ++i)
    for (size_t j = 1; j <= b.size(); ++j)
      at(i, j) = a[i - 1] == b[j - 1] ? static_cast<uint16_t>(at(i - 1, j - 1) + 1)
                                      : std::max(at(i - 1, j), at(i, j - 1));
  std::vector<CommonRun> runs;
  bool is_in_run = false;
  for (size_t i = a.size(), j = b.size(); i > 0 && j > 0;) {
    if (a[i - 1] != b[j - 1]) {
      at(i - 1, j) > at(i, j - 1) ? --i : --j;
      is_in_run = false;
      continue;
    }
    if (!std::exchange(is_in_run, true)) runs.emplace_back();
    runs.back() = {static_cast<int64_t>(--i), static_cast<int64_t>(--j), runs.back().length + 1};
  }
  return runs;
}

Reply ranges_reply(const std::vector<CommonRun>& runs, const LcsOptions& options, int64_t length) {
  std::vector<Reply> matches;
  for (const CommonRun& run : runs) {
    if (run.length < options.match_length_min) continue;
    const auto range = [&run](int64_t first) {
      return Reply::list({Reply::integer(first), Reply::integer(first + run.length - 1)});
    };
    matches.push_back(Reply::list({range(run.in_a), range(run.in_b)}));
    if (options.with_match_length) matches.back().items.push_back(Reply::integer(run.length));
  }
  return {.kind = Reply::Kind::kMap,
          .items = {Reply::bulk("matches"), Reply::list(std::move(matches)), Reply::bulk("len"),
                    Reply::integer(length)}};
}

}  // namespace

Result<Reply> lcs(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Text first, lookup_text(db, args[1]));
  ASSIGN_OR_RETURN(const Text second, lookup_text(db, args[2]));
  if (first.refusal || second.refusal)
    return Reply::error("ERR The specified keys must contain string values");
  LcsOptions options;
  if (auto refusal = read_lcs_options(args, options)) return *std::move(refusal);
  const std::string& a = first.seen.value;
  const size_t cells = (a.size() + 1) * (second.seen.value.size() + 1);
  if (cells > kLcsCellsMax)
    return Reply::error("ERR the strings are too long for LCS: their lengths may multiply to " +
                        std::to_string(kLcsCellsMax) + " at most");
  RETURN_IF_ERROR(db.reserve(cells));
  const std::vector<CommonRun> runs = common_runs(a, second.seen.value);
  std::string common;
  for (auto run = runs.rbegin(); run != runs.rend(); ++run)
    common.append(a, run->in_a, run->length);
  if (options.wants_ranges) return ranges_reply(runs, options, std::ssize(common));
  return options.wants_length ? Reply::integer(std::ssize(common)) : Reply::bulk(std::move(common));
}

}  // namespace kahuna::gateway::redis
