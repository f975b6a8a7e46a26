#include "kahuna/node/handlers/listing.h"

#include <algorithm>
#include <map>
#include <optional>

#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/list.h"
#include "kahuna/txn/due_keys.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr uint32_t kLimitMax = 1000, kLimitUsual = 100;
constexpr uint32_t kSpare = 10;  // requested from each partition beyond its share

std::string reporting_due_keys(const keys::List& list) {
  return make_body([&](auto& builder) {
    const auto prefix = bytes_in(builder, view_of(list.prefix()));
    const auto from = bytes_in(builder, view_of(list.from()));
    return keys::CreateList(builder, prefix, from, list.folders(), list.counts(), list.names_only(),
                            /*reports_due=*/true, list.due_before(), list.of_redis());
  });
}

template <class Number>
void add_up(std::vector<Number>& sums, const flatbuffers::Vector<Number>* more) {
  if (!more) return;
  sums.resize(std::max<size_t>(sums.size(), more->size()));
  for (uint32_t i = 0; i < more->size(); ++i) sums[i] += more->Get(i);
}

}  // namespace

struct Listing::Pending {
  Request request;
  Time deadline;
  Backoff backoff{Router::kPauseMin, Router::kPauseMax};
  size_t limit = 0, left = 0;
  std::map<std::string, partition::ListItem> found;  // folders of several partitions are one
  std::optional<std::string> bound;                  // some partition's page ends here
  bool counts = false;
  std::optional<int64_t> count = 0;          // of all keys; none: some partition has not counted
  std::vector<int64_t> databases, expiring;  // as in keys::Listing
  std::vector<double> ttl_sums_ms;
  std::optional<Error> error;
  Callback<void(Response&&)> done;
  Timestamp first_snapshot;  // 0: the request has named the snapshot
  Timestamp due_before, due_mark;
  int due_rounds = 0;

  void clear() {
    error.reset();
    bound.reset();
    count = 0;
    databases.clear();
    expiring.clear();
    ttl_sums_ms.clear();
    found.clear();
    due_mark = {};
  }

  // `end`: of the partition, as the map has it.
  void take(Response&& page, const std::string& end) {
    const auto body = Body<keys::Listing>::read(page.body);
    if (!page.ok() || !body) {
      if (!error)
        error = page.ok() ? Error(ErrorCode::kVersion, "a node's listing is malformed")
                          : std::move(page.error);
    } else if ((*body)->end() && (end.empty() || view_of((*body)->end()) < end)) {
      error = Error(ErrorCode::kWrongPartition, "a partition was split meanwhile; try again");
    } else if (counts && view_of((*body)->end()) != end) {
      error = Error(ErrorCode::kWrongPartition, "a partition was merged meanwhile; try again");
    } else if (counts) {
      count =
          count && (*body)->count() >= 0 ? std::optional(*count + (*body)->count()) : std::nullopt;
      add_up(databases, (*body)->databases());
      add_up(expiring, (*body)->expiring());
      add_up(ttl_sums_ms, (*body)->ttl_sums_ms());
    } else {
      due_mark = txn::earlier_mark(due_mark, txn::due_mark(page));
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
        if (bound && key >= *bound) break;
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
      const auto mortal = expiring.empty() ? 0 : builder.CreateVector(expiring);
      const auto sums = ttl_sums_ms.empty() ? 0 : builder.CreateVector(ttl_sums_ms);
      return keys::CreateListing(builder, all, rest, 0, counts ? count.value_or(-1) : -1, others,
                                 mortal, sums);
    });
    done(Response{.answer = Answer::kFound,
                  .version = request.at,
                  .at = request.at < kFresh ? request.at : Timestamp(),
                  .age = due_mark,
                  .body = body});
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
  pending->due_before = Timestamp((*body)->due_before());
  // The error of a part names a cause, so it must arrive in time.
  pending->deadline = request.deadline.end_of_wait();
  pending->done = std::move(done);
  pending->request = std::move(request);
  if (pending->request.at < kFresh || pending->request.ephemeral) return read_partitions(pending);
  pending->request.command.body = reporting_due_keys(**body);
  read_new_snapshot(pending);
}

void Listing::read_new_snapshot(const std::shared_ptr<Pending>& pending) {
  timestamps_.request(
      [this, pending](Timestamp now) {
        pending->request.at = now;
        if (!pending->first_snapshot) pending->first_snapshot = now;
        read_partitions(pending);
      },
      pending->deadline);
}

// A read of the newest state has the due keys of its page expired first.
void Listing::expire_due_keys(const std::shared_ptr<Pending>& pending) {
  const auto on_expired = [this, pending](Response&& page) {
    if (!page.ok() && page.error.code != ErrorCode::kWrongPartition)
      pending->error = std::move(page.error);
    if (--pending->left > 0) return;
    if (pending->error || !pending->first_snapshot) return pending->finish();
    pending->clear();
    read_new_snapshot(pending);
  };
  std::vector<PartitionId> ids;
  for (const partition::Descriptor& each : map_)
    if (each.id != kMetaPartition) ids.push_back(each.id);
  pending->left = ids.size();
  for (const PartitionId id : ids)
    router_.send({.command = {.kind = partition::kListPart, .body = pending->request.command.body},
                  .limit = static_cast<uint32_t>(pending->limit),
                  .partition = id,
                  .regroups = true},
                 pending->deadline, on_expired);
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
    part.at = pending->request.at;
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
  Timestamp began = pending->first_snapshot ? pending->first_snapshot : pending->request.at;
  if (pending->due_before) began = std::min(began, pending->due_before);
  if (!pending->error && txn::was_due_before(pending->due_mark, began) &&
      ++pending->due_rounds < txn::kDueRoundsMax)
    return expire_due_keys(pending);
  pending->due_mark = {};
  const Time again = host_.clock->now() + pending->backoff.next();
  if (!pending->error || pending->error->code != ErrorCode::kWrongPartition ||
      again >= pending->deadline)
    return pending->finish();
  SOMETIMES(listing_meets_another_map);
  pending->clear();
  host_.clock->call_at(again, lifetime_.guard([this, pending] { read_partitions(pending); }));
}

}  // namespace kahuna::node
