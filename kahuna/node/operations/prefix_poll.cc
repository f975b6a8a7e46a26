#include "kahuna/node/operations/prefix_poll.h"

#include <algorithm>
#include <span>

#include "kahuna/node/operations/usage_walk.h"

namespace kahuna::node {
namespace {

constexpr size_t kPolledAtOnce = 64;
constexpr Duration kPollTimeout = Duration::seconds(2), kReturnTimeout = Duration::seconds(10);

}  // namespace

PrefixPoll::Answers PrefixPoll::run(Suspend s, const partition::UsageQuery& query) {
  std::vector<partition::Descriptor> ranges;
  size_t all = 0;
  for (const partition::Descriptor& each : *view_.map()) {
    if (each.id == kMetaPartition) continue;
    ++all;
    if (!silent_->contains(each.id)) ranges.push_back(each);
  }
  Answers answers;
  for (size_t first = 0; first < ranges.size(); first += kPolledAtOnce) {
    const std::span some =
        std::span(ranges).subspan(first, std::min(kPolledAtOnce, ranges.size() - first));
    std::vector<Request> requests;
    for (const partition::Descriptor& each : some)
      requests.push_back(usage_request(query, {each.start, each.end}));
    const auto responses = router_.call_all(s, std::move(requests), clock_.now() + kPollTimeout);
    for (size_t i = 0; i < some.size(); ++i) {
      if (!responses[i].ok()) {
        await_return(some[i], query);
        continue;
      }
      auto page = partition::decode_usage_page(responses[i].body);
      if (!page || page->from != some[i].start || page->next != some[i].end) continue;
      answers.is_counting = answers.is_counting || page->rows.size() != query.prefixes.size();
      answers.pages.push_back(*std::move(page));
      answers.partitions.push_back(some[i].id);
    }
  }
  answers.is_complete = !answers.is_counting && answers.pages.size() == all;
  return answers;
}

void PrefixPoll::await_return(const partition::Descriptor& range, partition::UsageQuery query) {
  silent_->insert(range.id);
  query.caches.now_ms = 0;
  router_.send(usage_request(std::move(query), {range.start, range.end}),
               clock_.now() + kReturnTimeout,
               [silent = silent_, id = range.id](const Response&) { silent->erase(id); });
}

}  // namespace kahuna::node
