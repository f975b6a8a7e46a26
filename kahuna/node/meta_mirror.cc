#include "kahuna/node/meta_mirror.h"

#include <utility>
#include <vector>

#include "kahuna/partition/format/split_merge_tables.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr partition::CommandKind kMetaCopyRequest =
    partition::kind_of(partition::RequestKind::MetaCopy);
constexpr Duration kMirrorInterval = Duration::millis(250), kMirrorTimeout = Duration::seconds(5);

std::string digest_of_copy(std::string_view body) {
  return std::to_string(hash64(as_bytes(body)));
}

}  // namespace

MetaMirror::MetaMirror(Clock& clock, Service& service, PartitionMap& map, Directory& directory,
                       std::function<void()> on_map)
    : service_(service),
      map_(map),
      directory_(directory),
      on_map_(std::move(on_map)),
      alarm_(clock, [this] { request(); }) {
  service.handlers().add(kMetaCopyRequest,
                         {.permission = partition::Permission::kAdmin,
                          .runs_on = Place::kAnyNode,
                          .sender = Sender::kOtherNode,
                          .serve = [this](Call&& call) { call.done(serve(call.request)); }});
}

void MetaMirror::set_active(bool is_active) {
  is_active_ = is_active;
  if (is_active_) alarm_.within({});
}

Response MetaMirror::serve(const Request& request) const {
  std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<split_merge::Range>> ranges;
    for (const partition::Descriptor& each : map_.recorded())
      if (const partition::Descriptor* learned = map_.recorded().learned(each.id))
        ranges.push_back(partition::range_in(builder, *learned));
    const auto users = bytes_in(builder, access::encode(directory_.users()));
    return split_merge::CreateMetaCopy(builder, builder.CreateVector(ranges), users,
                                       directory_.revision().value());
  });
  if (digest_of_copy(body) == request.command.key) return {.answer = Answer::kDone};
  return {.answer = Answer::kFound, .body = std::move(body)};
}

void MetaMirror::request() {
  if (!is_active_) return;
  const NodeId leader = service_.leader_of(kMetaPartition);
  if (!leader || service_.view().leads(kMetaPartition)) return alarm_.within(kMirrorInterval);
  service_.send_via(leader,
                    {.command = {.kind = kMetaCopyRequest, .key = digest_},
                     .timeout = kMirrorTimeout,
                     .forwarded = true},
                    alarm_.guard([this](const Response& response) {
                      if (response.ok() && response.answer == Answer::kFound) take(response.body);
                      alarm_.within(kMirrorInterval);
                    }));
}

void MetaMirror::take(std::string_view body) {
  const auto copy = Body<split_merge::MetaCopy>::read(body);
  if (!copy) return;
  SOMETIMES(stalled_node_copies_meta);
  digest_ = digest_of_copy(body);
  bool has_changed = false;
  for (const split_merge::Range* range : all((*copy)->ranges()))
    has_changed |= map_.learn(partition::descriptor_of(*range));
  if (has_changed) on_map_();
  const Revision revision((*copy)->users_revision());
  auto users = access::decode_users(view_of((*copy)->users()));
  if (!users || revision <= directory_.revision()) return;
  directory_.take({*std::move(users), revision, directory_.is_complete()});
  directory_.send_changed();
}

}  // namespace kahuna::node
