// The name under which the cluster stores a history hold contains all its fields:
//
//   history:PARTITION:MILLISECONDS.COUNTER.NODE:EXPIRY:HOLDER
//
// Its id for clients has the partition and the holder alone, so it stays when the hold is renewed. Then the new name is
// written first and the old one goes: if this node dies in between, both are there, and the old one ends by itself.
#include "kahuna/gateway/compat/history.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "kahuna/gateway/compat/parts.h"

namespace kahuna::gateway::compat {
namespace {

constexpr std::string_view kPrefix = "history:";
constexpr size_t kHoldNameBytesMax = 128;  // of a hold (kahuna/node/clock/horizon.cc)
constexpr size_t kHoldsMax = 4096;         // of all holders

std::string id_of(int64_t partition, const std::string& holder) {
  return std::string(kPrefix) + std::to_string(partition) + ":" + holder;
}

std::string name_of(const HistoryHold& hold) {
  return std::string(kPrefix) + std::to_string(hold.partition) + ":" + std::to_string(hold.at.ms) +
         "." + std::to_string(hold.at.counter) + "." + std::to_string(hold.at.node) + ":" +
         std::to_string(hold.expires.ms) + ":" + hold.holder;
}

template <class Number>
bool take(std::string_view& text, char end, Number& number) {
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const auto length = static_cast<size_t>(stop - text.data());
  if (error != std::errc() || length == text.size() || text[length] != end) return false;
  text.remove_prefix(length + 1);
  return true;
}

// Nothing: it is not the name of a history hold.
std::optional<HistoryHold> read_name(std::string_view text) {
  HistoryHold hold;
  if (!text.starts_with(kPrefix)) return std::nullopt;
  text.remove_prefix(kPrefix.size());
  if (!take(text, ':', hold.partition) || !take(text, '.', hold.at.ms) ||
      !take(text, '.', hold.at.counter) || !take(text, ':', hold.at.node) ||
      !take(text, ':', hold.expires.ms))
    return std::nullopt;
  hold.holder = text;
  hold.id = id_of(hold.partition, hold.holder);
  return hold;
}

bool is_before(const Moment& a, const Moment& b) {
  return std::tie(a.ms, a.counter, a.node) < std::tie(b.ms, b.counter, b.node);
}

class Holds {
 public:
  Holds(Cluster& cluster, Suspend s, const HistoryCommand& command)
      : cluster_(cluster), s_(s), command_(command) {}

  HistoryReply execute() {
    using What = HistoryCommand::What;
    if (command_.what > What::kList) return {.type = Type::kInvalidInput};
    const auto names = list_holds(cluster_, s_, kPrefix);
    if (!names) return {.type = type_of(names.error(), /*writes=*/false)};
    for (const std::string& name : *names)
      if (auto hold = read_name(name)) note(name, *std::move(hold));
    switch (command_.what) {
      case What::kAcquire: return acquire();
      case What::kRenew: return renew();
      case What::kRelease: return release();
      case What::kList: break;
    }
    HistoryReply reply{.type = Type::kGot};
    for (const auto& [id, known] : known_)
      if (command_.holder.empty() || known.hold.holder == command_.holder)
        reply.holds.push_back(known.hold);
    return reply;
  }

 private:
  struct Known {
    HistoryHold hold;
    std::vector<std::string> names;  // the older ones expire by themselves
  };

  void note(const std::string& name, HistoryHold hold) {
    Known& known = known_[hold.id];
    if (known.names.empty() || known.hold.expires.ms < hold.expires.ms)
      known.hold = std::move(hold);
    known.names.push_back(name);
  }

  HistoryReply acquire() {
    std::vector<HistoryHold> holds;
    for (const int64_t partition :
         std::set<int64_t>(command_.partitions.begin(), command_.partitions.end())) {
      const bool exists =
          partition > 0 &&
          cluster_.service.route_of(PartitionId(static_cast<uint64_t>(partition))).has_value();
      if (!exists) return {.type = Type::kInvalidInput};
      holds.push_back({.id = id_of(partition, command_.holder),
                       .holder = command_.holder,
                       .partition = partition,
                       .at = command_.at});
    }
    if (command_.holder.empty()) return {.type = Type::kInvalidInput};
    const auto is_new = [&](const HistoryHold& hold) { return !known_.contains(hold.id); };
    if (known_.size() + static_cast<size_t>(std::ranges::count_if(holds, is_new)) > kHoldsMax)
      return {.type = Type::kHistoryHoldLimit};
    return write(std::move(holds));
  }

  HistoryReply renew() {
    std::vector<HistoryHold> holds;
    std::vector<node::Request> requests;
    for (const std::string& id : std::set<std::string>(command_.ids.begin(), command_.ids.end())) {
      const auto known = known_.find(id);
      if (known == known_.end()) return {.type = Type::kDoesNotExist};
      const HistoryHold& hold = known->second.hold;
      holds.push_back(hold);
      requests.push_back(hold_request(command_.sender, name_of(hold), hold.at, command_.lease_ms,
                                      /*renews=*/true));
      if (command_.at) holds.back().at = command_.at;
    }
    if (!is_valid(holds)) return {.type = Type::kInvalidInput};
    // A hold that ends meanwhile has let go of its history.
    const Type type = send_all(std::move(requests));
    return type == Type::kSet ? write(std::move(holds)) : HistoryReply{.type = type};
  }

  HistoryReply release() {
    HistoryReply reply{.type = Type::kDeleted};
    std::vector<node::Request> requests;
    for (const std::string& id : std::set<std::string>(command_.ids.begin(), command_.ids.end())) {
      const auto known = known_.find(id);
      if (known == known_.end()) return {.type = Type::kDoesNotExist};
      for (const std::string& name : known->second.names)
        requests.push_back(hold_request(command_.sender, name, {}, 0));
      reply.holds.push_back(known->second.hold);
    }
    if (requests.empty()) return {.type = Type::kInvalidInput};
    const Type type = send_all(std::move(requests));
    return type == Type::kSet ? reply : HistoryReply{.type = type};
  }

  // No hold moves back, where history may be gone already.
  bool is_valid(const std::vector<HistoryHold>& holds) const {
    return command_.lease_ms > 0 && !holds.empty() &&
           std::ranges::none_of(holds, [this](const HistoryHold& hold) {
             const auto known = known_.find(hold.id);
             return hold.at.ms < 0 ||
                    (known != known_.end() && is_before(hold.at, known->second.hold.at));
           });
  }

  HistoryReply write(std::vector<HistoryHold> holds) {
    if (!is_valid(holds)) return {.type = Type::kInvalidInput};
    std::vector<node::Request> news, olds;
    for (HistoryHold& hold : holds) {
      hold.expires = cluster_.in_ms(command_.lease_ms);
      const std::string name = name_of(hold);
      if (name.size() > kHoldNameBytesMax) return {.type = Type::kInvalidInput};
      news.push_back(hold_request(command_.sender, name, hold.at, command_.lease_ms));
      const auto known = known_.find(hold.id);
      if (known == known_.end()) continue;
      for (const std::string& old : known->second.names)
        if (old != name) olds.push_back(hold_request(command_.sender, old, {}, 0));
    }
    if (const Type type = send_all(std::move(news)); type != Type::kSet) return {.type = type};
    (void)send_all(std::move(olds));
    return {.holds = std::move(holds)};
  }

  Type send_all(std::vector<node::Request> requests) {
    if (requests.empty()) return Type::kSet;
    for (const node::Response& response : cluster_.call_all(s_, std::move(requests))) {
      if (!response.ok()) return type_of(response.error, /*writes=*/true);
      if (response.answer != node::Answer::kDone) return Type::kDoesNotExist;
    }
    return Type::kSet;
  }

  Cluster& cluster_;
  Suspend s_;
  const HistoryCommand& command_;
  std::map<std::string, Known> known_;  // by id
};

}  // namespace

HistoryReply hold_history(Cluster& cluster, Suspend s, const HistoryCommand& command) {
  return Holds(cluster, s, command).execute();
}

}  // namespace kahuna::gateway::compat
