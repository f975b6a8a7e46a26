#include "kahuna/node/services/listing.h"

#include <algorithm>
#include <map>
#include <optional>

#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/list.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr uint32_t kLimitMax = 1000, kLimitUsual = 100;
constexpr uint32_t kSpare = 10;  // requested from each partition beyond its share

}  // namespace

struct Listing::Pending {
  Request request;
  Time deadline;
  Backoff backoff{Router::kPauseMin, Router::kPauseMax};
  size_t limit = 0, left = 0;
  std::map<std::string, partition::ListItem> found;  // folders of several partitions are one
  std::optional<std::string> bound;                  // some partition's page ends here
  bool counts = false;
  std::optional<int64_t> count = 0;  // of all keys; none: some partition has not counted
  std::vector<int64_t> databases;    // as in keys::Listing
  std::optional<Error> error;
  Callback<void(Response&&)> done;

  // `end`: of the partition, as the map has it.
  void take(Response&& page, const std::string& end) {
    const auto body = Body<keys::Listing>::read(page.body);
    if (!page.ok() || !body) {
      if (!error)
        error = page.ok() ? Error(ErrorCode::kVersion, "a node's listing is malformed")
                          : std::move(page.error);
    } else if ((*body)->end() && (end.empty() || view_of((*body)->end()) < end) &&
               !MUTANT(listing_leaves_a_gap)) {
      error = Error(ErrorCode::kWrongPartition, "a partition was split meanwhile; try again");
    } else if (counts && view_of((*body)->end()) != end) {
      error = Error(ErrorCode::kWrongPartition, "a partition was merged meanwhile; try again");
    } else if (counts) {
      count =
          count && (*body)->count() >= 0 ? std::optional(*count + (*body)->count()) : std::nullopt;
      if (const auto* its = (*body)->databases()) {
        databases.resize(std::max<size_t>(databases.size(), its->size()));
        for (uint32_t i = 0; i < its->size(); ++i) databases[i] += its->Get(i);
      }
    } else {
      if ((*body)->items())
        for (const keys::Listed* item : *(*body)->items())
          found.try_emplace(text_of(item->key()),
                            partition::ListItem{.key = text_of(item->key()),
                                                .folder = item->folder(),
                                                .revision = Revision(item->revision()),
                                                .version = Timestamp(item->version())});
      if ((*body)->next()) {
        const std::string next = text_of((*body)->next());
        if (!bound || next < *bound) bound = next;
      }
    }
  }

  void finish() {
    if (error) return done(Response{.error = std::move(*error)});
    const std::string body = make_body([this](auto& builder) {
      const auto bytes = [&](std::string_view text) {
        return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
      };
      std::vector<flatbuffers::Offset<keys::Listed>> items;
      std::string next = bound.value_or("");
      for (const auto& [key, item] : found) {
        if (bound && key >= *bound && !MUTANT(listing_does_not_wait_for_all)) break;
        if (items.size() == limit) {
          next = key;
          break;
        }
        // A partition's page may have ended inside a folder.
        if (item.folder && next.starts_with(key)) next = partition::after(item);
        items.push_back(keys::CreateListed(builder, bytes(key), item.folder, item.revision.value(),
                                           item.version.value()));
      }
      const auto all = builder.CreateVector(items);
      flatbuffers::Offset<flatbuffers::Vector<uint8_t>> rest;
      if (!next.empty()) rest = bytes(next);
      const auto others = databases.empty() ? 0 : builder.CreateVector(databases);
      return keys::CreateListing(builder, all, rest, 0, counts ? count.value_or(-1) : -1, others);
    });
    done(Response{.answer = Answer::kFound, .version = request.at, .body = body});
  }
};

Listing::Listing(Host& host, Handlers& handlers, Router& router, Timestamps& timestamps,
                 const partition::Map& map)
    : host_(host), router_(router), timestamps_(timestamps), map_(map) {
  handlers.add(kListRequest, {.name = "list",
                              .permission = partition::Permission::kList,
                              .runs_on = Place::kAnyNode,
                              .on_every_loop = true,
                              .is_limited = true,
                              .serve = [this](Call&& call) {
                                serve(std::move(call.request), std::move(call.done));
                              }});
}

void Listing::serve(Request request, Callback<void(Response&&)> done) {
  auto pending = std::make_shared<Pending>();
  const auto body = Body<keys::List>::read(request.command.body);
  if (!body || request.limit > kLimitMax)
    return done(
        Response{.error = {ErrorCode::kInvalid, "a listing shows 1 to 1000 keys at a time"}});
  pending->limit = request.limit > 0 ? request.limit : kLimitUsual;
  pending->counts = (*body)->counts();
  pending->deadline = host_.clock->now() + request.timeout;
  pending->done = std::move(done);
  pending->request = std::move(request);
  if (pending->request.at != kLatest || pending->request.ephemeral) return read_partitions(pending);
  timestamps_.request(
      [this, pending](Timestamp now) {
        pending->request.at = now;
        read_partitions(pending);
      },
      pending->deadline);
}

void Listing::read_partitions(const std::shared_ptr<Pending>& pending) {
  std::vector<partition::Descriptor> partitions;
  for (const partition::Descriptor& each : map_)
    if (each.id != kMetaPartition) partitions.push_back(each);
  pending->left = partitions.size();
  const size_t share = 3 * pending->limit / 2 / partitions.size() + kSpare;
  // If the listing begins inside a bucket, one partition may have the whole page.
  const auto body = Body<keys::List>::read(pending->request.command.body);
  const std::string_view first = std::max(view_of((*body)->prefix()), view_of((*body)->from()));
  const std::string position = first.contains('/') ? partition::position_of(first) : "";
  for (const partition::Descriptor& each : partitions) {
    Request part;
    part.command.kind = partition::kListPart;
    part.command.body = pending->request.command.body;
    part.partition = each.id;
    part.regroups = true;
    part.ephemeral = pending->request.ephemeral;
    part.at = MUTANT(listing_of_several_times) ? kLatest : pending->request.at;
    part.limit = static_cast<uint32_t>(each.contains(position) ? pending->limit
                                                               : std::min(share, pending->limit));
    router_.send(std::move(part), pending->deadline,
                 [this, pending, end = each.end](Response&& page) {
                   pending->take(std::move(page), end);
                   if (--pending->left == 0) on_pages(pending);
                 });
  }
}

void Listing::on_pages(const std::shared_ptr<Pending>& pending) {
  const Time again = host_.clock->now() + pending->backoff.next();
  if (!pending->error || pending->error->code != ErrorCode::kWrongPartition ||
      again >= pending->deadline)
    return pending->finish();
  SOMETIMES(listing_meets_another_map);
  pending->error.reset();
  pending->bound.reset();
  pending->count = 0;
  pending->databases.clear();
  pending->found.clear();
  host_.clock->call_at(again, lifetime_.guard([this, pending] { read_partitions(pending); }));
}

}  // namespace kahuna::node
