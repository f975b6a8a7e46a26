#include "sim/contention/checker.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>

#include "sim/contention/progress.h"

namespace kahuna::sim::contention {
namespace {

using Violation = std::optional<std::string>;

std::string report(const std::string& text, const Request& one, const Request* other = nullptr) {
  return text + "\n  " + describe(one) + (other ? "\n  " + describe(*other) : "");
}

bool is_done(const Request& request) {
  return request.completion == Completion::kOk;
}

Violation check_snapshot(const Round& round, const Request& reader, const Values& values) {
  if (values.size() < 2) return {};
  int64_t sum = 0;
  for (const auto& [account, value] : values) sum += value - writes_in(value) * kOneWrite;
  if (values.size() == round.accounts && sum != 0)
    return report(fmt::format("the balances of {} sum to {}", values, sum), reader);
  for (const Request& writer : round.requests) {
    if (!is_done(writer) || writer.found.empty()) continue;
    bool shows = false, lacks = false;
    for (const auto& [account, amount] : writer.adds)
      if (const auto seen = values.find(account); seen != values.end())
        (seen->second > writer.found.at(account) ? shows : lacks) = true;
    if (shows && lacks)
      return report(fmt::format("{} shows half of a transfer", values), reader, &writer);
  }
  return {};
}

Violation check_count(const Round& round, const Request& reader, size_t account, int64_t value) {
  int64_t least = 0, most = 0;
  for (const Request& writer : round.requests) {
    if (&writer == &reader || writer.began > reader.ended || !writer.adds.contains(account) ||
        writer.completion == Completion::kFail)
      continue;
    ++most;
    const bool is_earlier = is_done(writer) && writer.ended < reader.began;
    least += is_earlier ? 1 : 0;
    if (!is_done(writer) || writer.found.empty()) continue;
    const int64_t before = writer.found.at(account), after = before + writer.adds.at(account);
    if (writes_in(value) == writes_in(before) && reader.adds.contains(account))
      return report("two writes replace the same value", reader, &writer);
    if (writes_in(value) == writes_in(after) ? value != after : is_earlier && value < after)
      return report("a request misses a write", reader, &writer);
  }
  if (least <= writes_in(value) && writes_in(value) <= most) return {};
  return report(fmt::format("account {} shows {} writes instead of {} to {}", account,
                            writes_in(value), least, most),
                reader);
}

Violation check_pop(const Round& round, const Request& pop) {
  const auto push = std::ranges::find(round.requests, pop.popped, &Request::pushed);
  if (push == round.requests.end() || push->completion == Completion::kFail)
    return report("a popped job was never pushed", pop);
  const Request& first = *std::ranges::find(round.requests, pop.popped, &Request::popped);
  return &first == &pop ? Violation() : report("a job is popped twice", first, &pop);
}

Violation check_safety(const Round& round, const Request& request) {
  for (const Values& attempt : request.attempts)
    if (auto wrong = check_snapshot(round, request, attempt)) return wrong;
  if (!is_done(request)) return {};
  for (const auto& [account, value] : request.found)
    if (auto wrong = check_count(round, request, account, value)) return wrong;
  return request.popped.empty() ? check_snapshot(round, request, request.found)
                                : check_pop(round, request);
}

Violation check_revisions(const Round& round, const Revisions& revisions) {
  const int64_t shared = std::ranges::count_if(round.requests, [&](const Request& request) {
    return request.is_of_redis && request.adds.contains(revisions.account);
  });
  std::optional<int64_t> newest;
  for (const auto& [revision, value] : revisions.rows) {
    if (writes_in(value) <= revision || writes_in(value) > revision + 1 + shared)
      return fmt::format("{} shows {} writes of account {} at revision {}", revisions.source,
                         writes_in(value), revisions.account, revision);
    if (newest && revision > *newest + 1)
      return fmt::format("{} skips revision {} of account {}", revisions.source, *newest + 1,
                         revisions.account);
    newest = std::max(newest.value_or(0), revision);
  }
  return {};
}

}  // namespace

std::string describe(const Request& request) {
  std::string text = fmt::format("#{} {} of {}", request.operation, request.kind, request.keys);
  if (!request.adds.empty()) text += fmt::format(" adds {}", request.adds);
  if (!request.found.empty()) text += fmt::format(" finds {}", request.found);
  if (!request.attempts.empty()) text += fmt::format(" in {} attempts", request.attempts.size());
  if (const std::string job = request.pushed + request.popped; !job.empty()) text += " " + job;
  if (request.has_lost) text += " meets a conflict";
  if (request.stalls) text += " stalls";
  return request.error.empty() ? text : text + " -> " + request.error;
}

Judgement check_round(const Round& round) {
  const auto violation = [&](const char* kind, const std::string& text) {
    return Judgement{
        Finding::kViolation, kind,
        fmt::format("{} clients on {} {}accounts {}*: {}", round.clients, round.accounts,
                    round.is_ephemeral ? "ephemeral " : "", round.prefix(), text)};
  };
  for (const Request& request : round.requests)
    if (const auto wrong = check_safety(round, request)) return violation("contention", *wrong);
  for (const Revisions& revisions : round.revisions)
    if (const auto wrong = check_revisions(round, revisions))
      return violation("contention", *wrong);
  if (round.must_progress)
    if (const auto wrong = check_progress(round)) return violation("progress", *wrong);
  return {.checked = round.requests.size()};
}

}  // namespace kahuna::sim::contention
