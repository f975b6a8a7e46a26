// LCS: the longest common subsequence of two strings.
#include <algorithm>
#include <array>
#include <vector>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"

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

size_t lcs_row_words(std::string_view b) {
  return (b.size() + 63) / 64;
}

// The usual table of lengths, with one bit for each cell, so that an addition computes 64 cells.
// Bit j of row i is 0 if b[j] lengthens the subsequence of a[0, i) and b[0, j).
std::vector<uint64_t> lcs_rows(std::string_view a, std::string_view b) {
  const size_t words = lcs_row_words(b);
  std::array<std::vector<uint64_t>, 256> places;  // in b, of each byte of a
  for (const uint8_t byte : a) places[byte].resize(words);
  for (size_t j = 0; j < b.size(); ++j)
    if (auto& bits = places[static_cast<uint8_t>(b[j])]; !bits.empty())
      bits[j / 64] |= uint64_t{1} << (j % 64);
  std::vector<uint64_t> rows((a.size() + 1) * words, UINT64_MAX);
  size_t at = 0;
  for (const uint8_t byte : a) {
    uint64_t carry = 0;
    for (const uint64_t equal : places[byte]) {
      const uint64_t above = rows[at];
      const __uint128_t sum = __uint128_t{above} + (above & equal) + carry;
      carry = static_cast<uint64_t>(sum >> 64);
      rows[words + at++] = static_cast<uint64_t>(sum) | (above & ~equal);
    }
  }
  return rows;
}

// The runs of one longest subsequence, the last one first.
std::vector<CommonRun> common_runs(std::string_view a, std::string_view b) {
  const std::vector<uint64_t> rows = lcs_rows(a, b);
  const auto lengthens = [&](size_t i, size_t j) {
    return (rows[(i * lcs_row_words(b)) + (j / 64)] >> (j % 64) & 1) == 0;
  };
  std::vector<CommonRun> runs;
  bool is_in_run = false;
  for (size_t i = a.size(), j = b.size(); i > 0 && j > 0;) {
    if (a[i - 1] != b[j - 1]) {
      lengthens(i, j - 1) ? --i : --j;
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
  // The table lives only between two suspensions, so a loop has one at most.
  const size_t steps = (cells / 64) + a.size() + second.seen.value.size();
  RETURN_IF_ERROR(db.spend(Duration::nanos(4) * static_cast<int64_t>(steps)));
  const std::vector<CommonRun> runs = common_runs(a, second.seen.value);
  std::string common;
  for (auto run = runs.rbegin(); run != runs.rend(); ++run)
    common.append(a, run->in_a, run->length);
  if (options.wants_ranges) return ranges_reply(runs, options, std::ssize(common));
  return options.wants_length ? Reply::integer(std::ssize(common)) : Reply::bulk(std::move(common));
}

}  // namespace kahuna::gateway::redis
