#include "sim/contention/progress.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "sim/contention/checker.h"

namespace kahuna::sim::contention {
namespace {

using Violation = std::optional<std::string>;

std::string with_witness(const std::string& text, const Request& request) {
  return text + "\n  " + describe(request);
}

bool is_write(const Request& request) {
  return !request.adds.empty() || request.has_lost || !request.pushed.empty();
}

// A request that lacks one of the keys may rightly pass while `slow` waits for that key.
bool overtakes(const Request& fast, const Request& slow) {
  const auto is_written = [&](size_t key) {
    const bool moves_a_job = !fast.pushed.empty() || !fast.popped.empty();
    return moves_a_job ? std::ranges::count(fast.keys, key) > 0 : fast.adds.contains(key);
  };
  return fast.began > slow.began && fast.ended < slow.ended &&
         std::ranges::all_of(slow.keys, is_written);
}

// The first attempt holds nothing, and the second may lose its place to an older transaction.
Violation check_slow_writer(const Round& round, const Request& request) {
  // An age is drawn at a node, so a request that begins a little later may be the older one.
  constexpr Duration kAgeDrawnWithin = Duration::millis(50);
  const bool has_older_rival = std::ranges::any_of(round.requests, [&](const Request& other) {
    return &other != &request && other.began_at < request.began_at + kAgeDrawnWithin &&
           other.ended_at > request.began_at + request.body &&
           std::ranges::find_first_of(other.keys, request.keys) != other.keys.end();
  });
  const int64_t bodies = std::ranges::count(request.attempts, request.keys.size(), &Values::size);
  if (bodies <= (has_older_rival ? 3 : 2)) return {};
  return with_witness(fmt::format("a slow writer runs its body {} times", bodies), request);
}

Violation check_request(const Round& round, const Request& request) {
  // Faster clients pass a request during its round trips, until it has its place in each queue.
  constexpr size_t kOvertakesPerClientMax = 16, kAttemptsMax = 8;
  if (request.stalls) return {};
  if (request.completion != Completion::kOk)
    return with_witness("a request fails without a fault", request);
  // An attempt that ends at a read has not shown its later keys, so the next one cannot claim them.
  if (request.attempts.size() > kAttemptsMax + request.keys.size())
    return with_witness(fmt::format("a transaction needs {} attempts", request.attempts.size()),
                        request);
  if (request.body > Duration())
    return is_write(request) ? check_slow_writer(round, request) : Violation();
  const size_t overtaken = std::ranges::count_if(
      round.requests, [&](const Request& other) { return overtakes(other, request); });
  if (overtaken <= kOvertakesPerClientMax * round.clients) return {};
  return with_witness(fmt::format("{} later writes of its keys overtake a request", overtaken),
                      request);
}

Violation check_shares(const Round& round) {
  constexpr size_t kShareDivisor = 10;
  struct Writer {
    size_t successes = 0, losses = 0;
    const Request* last = nullptr;
    std::set<size_t> keys;
  };
  std::map<size_t, Writer> writers;
  for (const Request& request : round.requests) {
    if (!is_write(request) || request.is_pipelined) continue;
    Writer& writer = writers[request.client];
    ++(request.has_lost ? writer.losses : writer.successes);
    writer.last = &request;
    writer.keys.insert(request.keys.begin(), request.keys.end());
  }
  for (const Request& request : round.requests)
    if (request.stalls || request.body > Duration()) writers.erase(request.client);
  for (const auto& [client, writer] : writers) {
    // The writers of other keys, such as those of a queue, may be far faster.
    size_t rivals = 0, successes = 0;
    for (const auto& [number, other] : writers) {
      if (std::ranges::find_first_of(other.keys, writer.keys) == other.keys.end()) continue;
      ++rivals;
      successes += other.successes;
    }
    const size_t average = successes / std::max<size_t>(rivals, 1);
    if (writer.successes < average / kShareDivisor)
      return with_witness(fmt::format("client {} has {} successes and {} conflicts, and the "
                                      "average writer of its keys has {}",
                                      client, writer.successes, writer.losses, average),
                          *writer.last);
  }
  return {};
}

// Sums the stops: times in which a write is open, and none succeeds.
Violation check_writers_beside_readers(const Round& round) {
  constexpr Duration kStopMin = Duration::millis(150);  // below the body of a slow reader
  constexpr Duration kFirstStops = Duration::millis(500);
  const auto is_slow_reader = [](const Request& each) {
    return each.body > Duration() && !is_write(each);
  };
  if (std::ranges::none_of(round.requests, is_slow_reader)) return {};
  std::vector<const Request*> writes;
  for (const Request& request : round.requests)
    if (is_write(request) && !request.has_lost) writes.push_back(&request);
  if (writes.empty()) return {};
  const Time start = writes.front()->began_at;
  std::ranges::sort(writes, {}, &Request::ended);
  Duration stopped, longest;
  const Request* witness = nullptr;
  Time oldest = Time::max();  // the start of the oldest write that ends at or after writes[i]
  for (size_t i = writes.size(); i-- > 0;) {
    oldest = std::min(oldest, writes[i]->began_at);
    const Time since = i == 0 ? oldest : std::max(oldest, writes[i - 1]->ended_at);
    const Duration stop = writes[i]->ended_at - since;
    if (stop < kStopMin) continue;
    stopped = stopped + stop;
    if (stop > longest) std::tie(longest, witness) = std::pair(stop, writes[i]);
  }
  const Duration length = writes.back()->ended_at - start;
  if (witness == nullptr || stopped <= kFirstStops + length / 4) return {};
  return with_witness(fmt::format("slow readers stop the writers for {} of {} ms", stopped.millis(),
                                  length.millis()),
                      *witness);
}

}  // namespace

Violation check_progress(const Round& round) {
  for (const Request& request : round.requests)
    if (Violation wrong = check_request(round, request)) return wrong;
  if (Violation wrong = check_writers_beside_readers(round)) return wrong;
  return check_shares(round);
}

}  // namespace kahuna::sim::contention
