#include "kahuna/gateway/redis/execution/receiver_counts.h"

#include <utility>
#include <vector>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/name_filter.h"
#include "kahuna/gateway/redis/pubsub/channels.h"

namespace kahuna::gateway::redis {
namespace {

// An attempt with more channels asks for all of them at once.
constexpr size_t kSingleChannelsMax = 8;

// Without a name it asks for all.
std::string notice_for_counts(ChannelKind kind, std::optional<std::string_view> name) {
  Packer notice = make_notice(Notice::kChannels);
  notice.number(std::to_underlying(kind)).number(name ? 0 : 1).text(name.value_or("*"));
  return std::move(notice.bytes);
}

void add_counts(std::string_view answers, auto& counts) {
  for (Unpacker in(answers); !in.is_at_end();) {
    int64_t& count = counts[std::string(in.text())];
    count += static_cast<int64_t>(in.number());
  }
}

}  // namespace

Result<int64_t> ReceiverCounts::count(Scope& scope, std::string_view channel) {
  const bool is_shard = channel.starts_with(kShardPrefix);
  if (is_shard) channel.remove_prefix(kShardPrefix.size());
  Channels& channels = is_shard ? shards_ : plain_;
  if (!channels.is_complete && !channels.known.contains(channel)) {
    channels.is_complete = channels.known.size() >= kSingleChannelsMax;
    if (channels.is_complete) channels.known.clear();
    std::vector notices{
        notice_for_counts(is_shard ? ChannelKind::kShard : ChannelKind::kPlain,
                          channels.is_complete ? std::nullopt : std::optional(channel))};
    if (!is_shard && !patterns_) notices.push_back(notice_for_counts(ChannelKind::kPattern, {}));
    const auto answers = scope.context.notices.ask_responsive(scope.s, notices);
    channels.known.emplace(channel, 0);
    add_counts(answers[0], channels.known);
    if (answers.size() > 1) add_counts(answers[1], patterns_.emplace());
  }
  const auto found = channels.known.find(channel);
  int64_t count = found == channels.known.end() ? 0 : found->second;
  if (is_shard || !patterns_) return count;
  for (const auto& [pattern, subscribers] : *patterns_) {
    NameFilter filter(scope, pattern);
    if (filter.passes(channel)) count += subscribers;
    RETURN_IF_ERROR(filter.status());
  }
  return count;
}

}  // namespace kahuna::gateway::redis
