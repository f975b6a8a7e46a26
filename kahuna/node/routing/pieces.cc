#include "kahuna/node/routing/pieces.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/indexes/scan.h"
#include "kahuna/txn/due_keys.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using partition::PositionRange;

constexpr uint32_t kPageAttemptsMax = 12;

std::optional<Body<keys::Range>> bounds_of(const Request& scan) {
  if (scan.kind() != partition::kRange) return std::nullopt;
  return Body<keys::Range>::read(scan.command.body);
}

// The partition at the bucket's start answers a scan that is malformed or empty.
PositionRange reach_of_scan(const Request& request) {
  partition::ScanRequest scan{.bucket = request.command.key, .cursor = request.cursor};
  const auto bounds = bounds_of(request);
  if (bounds) {
    scan.from = view_of((*bounds)->from());
    scan.to = view_of((*bounds)->to());
    scan.descending = (*bounds)->descending();
    scan.start = view_of((*bounds)->start());
    scan.end = view_of((*bounds)->end());
  }
  auto range = partition::scanned_range(scan);
  const bool is_sound = range && (bounds || request.kind() != partition::kRange);
  if (is_sound && !request.ephemeral && range->start < range->end &&
      range->start >= partition::user_positions())
    return *std::move(range);
  return {partition::positions_of_space(scan.bucket).start, {}};
}

bool is_in_transaction(const Request& scan) {
  const auto bounds = bounds_of(scan);
  return bounds && (*bounds)->in_transaction();
}

struct ScanInPieces : std::enable_shared_from_this<ScanInPieces> {
  ScanInPieces(Service& its_service, Request sent, Callback<void(Response&&)> on_response)
      : service(its_service), request(std::move(sent)), done(std::move(on_response)) {
    if (const auto bounds = bounds_of(request)) {
      descending = (*bounds)->descending();
      only = (*bounds)->only();
    }
    // A count names no keys, so it gets no due mark.
    if (at == kFresh && only == uint8_t(partition::ScanRequest::Only::kCount)) at = kLatest;
  }

  Service& service;
  const Request request;
  Callback<void(Response&&)> done;
  Callback<bool()> is_abandoned;
  PositionRange left = reach_of(request);
  const size_t limit = partition::limit_of({.limit = request.limit});
  // kLatest: this pass only has the due keys expired, and one at a new snapshot follows.
  Timestamp at = request.at == kLatest ? kFresh : request.at;
  Timestamp first_snapshot, due_mark;
  int due_rounds = 0;
  bool descending = false;
  uint8_t only = 0;
  partition::ScanPage page;
  size_t bytes = 0;
  bool uncertain = false;
  std::optional<Route> route;  // of the first piece
  uint32_t attempt = 1;
  PositionRange certain;  // at `at`

  bool is_full() const { return page.items.size() >= limit || bytes > partition::kScanBytesMax; }

  PositionRange cut_piece() {
    const partition::Map& map = *service.view().map();
    PositionRange piece = left;
    if (descending) {
      const auto behind =
          std::ranges::lower_bound(map, left.end, {}, &partition::Descriptor::start);
      left.end = piece.start = std::max(left.start, std::prev(behind)->start);
    } else {
      if (const auto& owner = map.owner_of(left.start); !owner.covers(left)) piece.end = owner.end;
      left.start = piece.end;
    }
    return piece;
  }

  void send_next() {
    if (is_abandoned()) return done({.error = abandoned_read()});
    const PositionRange range = cut_piece();
    Request piece{.command = {.kind = partition::kRange, .key = request.command.key},
                  // Behind a full page, one key tells whether the scan goes on.
                  .limit = static_cast<uint32_t>(is_full() ? 1 : limit - page.items.size()),
                  .at = at,
                  .age = request.age,
                  .deadline = request.deadline,
                  .own = true};
    piece.command.body = make_body([&](auto& builder) {
      const auto start = bytes_in(builder, range.start), end = bytes_in(builder, range.end);
      return keys::CreateRange(builder, 0, 0, descending, only, start, end,
                               /*in_transaction=*/true);
    });
    service.ask(std::move(piece), [self = shared_from_this()](Response&& response) {
      self->take(std::move(response));
    });
  }

  void take(Response&& piece) {
    if (!piece.ok()) return done({.error = std::move(piece.error)});
    const auto counted = Body<keys::Counted>::read(piece.body);
    if (!piece.page || !counted)
      return done({.error = {ErrorCode::kVersion, "a node's page is malformed"}});
    if (at == kFresh) at = piece.at;
    if (!first_snapshot) first_snapshot = piece.at;
    if (!route) route = std::move(piece.route);
    if (is_full() && !piece.page->items.empty()) {
      page.cursor = page.items.back().key;
      return finish();
    }
    uncertain |= piece.uncertain;
    due_mark = txn::earlier_mark(due_mark, txn::due_mark(piece));
    for (partition::ScanItem& item : piece.page->items) {
      bytes += item.key.size() + item.record.value.size();
      page.items.push_back(std::move(item));
    }
    page.count += (*counted)->count();
    page.cursor = std::move(piece.page->cursor);
    const bool goes_on = left.start < left.end;
    page.cursor.empty() && goes_on ? send_next() : finish();
  }

  // The positions that the page shows.
  PositionRange shown() const {
    PositionRange range = reach_of(request);
    if (page.cursor.empty()) return range;
    const std::string last = partition::position_in(request.command.key, page.cursor);
    if (descending) return {last, std::move(range.end)};
    return {std::move(range.start), last + std::string("\0\2", 2)};
  }

  void begin_again(Timestamp time) {
    at = time;
    left = reach_of(request);
    page = {};
    bytes = 0;
    uncertain = false;
    due_mark = {};
    send_next();
  }

  void finish() {
    if (at == kLatest) return begin_again(kFresh);
    if (request.at >= kFresh && txn::was_due_before(due_mark, first_snapshot) &&
        ++due_rounds < txn::kDueRoundsMax) {
      certain = {};
      return begin_again(kLatest);
    }
    if (!uncertain || request.at < kFresh || is_in_transaction(request)) return answer();
    uncertain = false;
    const PositionRange range = shown();
    if (certain.start <= range.start && range.end <= certain.end) return answer();
    Request confirm{.command = {.kind = partition::kTxnConfirm, .key = request.command.key + "/"},
                    .deadline = request.deadline,
                    .own = true};
    confirm.command.body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, range.start), to = bytes_in(builder, range.end);
      const std::vector reads{txn::CreateRead(builder, from, to)};
      return txn::CreateConfirm(builder, at.value(), builder.CreateVector(reads), 0, attempt);
    });
    service.ask(std::move(confirm), [self = shared_from_this(), range](Response&& response) {
      self->on_confirmed(range, std::move(response));
    });
  }

  void on_confirmed(const PositionRange& range, Response&& response) {
    if (!response.ok()) return done({.error = std::move(response.error)});
    if (response.answer == Answer::kDone) return answer();
    if (++attempt > kPageAttemptsMax)
      return done({.error = {ErrorCode::kOverloaded,
                             "the bucket changed during each attempt to read it; try again"}});
    certain = response.version ? range : PositionRange();
    begin_again(response.version ? response.version : kFresh);
  }

  void answer() {
    SOMETIMES(scan_joins_several_partitions);
    Response response{.answer = Answer::kFound,
                      .at = request.at == kLatest ? Timestamp() : at,
                      .uncertain = uncertain,
                      .age = request.at < kFresh ? due_mark : Timestamp(),
                      .route = std::move(route)};
    if (request.kind() == partition::kRange)
      response.body =
          make_body([&](auto& builder) { return keys::CreateCounted(builder, page.count); });
    response.page = std::move(page);
    done(std::move(response));
  }
};

// Each partition gets the whole range, so that an unlock finds the lock whatever the boundaries are by then.
void lock_in_pieces(Service& service, Request request, PositionRange left,
                    Callback<void(Response&&)> done) {
  const auto body = Body<txn::Lock>::read(request.command.body);
  const txn::Lock& lock = **body;
  Request piece = request;
  piece.own = true;
  piece.forwarded = false;
  piece.command.body = make_body([&](auto& builder) {
    const auto from = bytes_in(builder, view_of(lock.from())),
               to = bytes_in(builder, view_of(lock.to()));
    return txn::CreateLock(builder, lock.session(), lock.age(), from, to, lock.exclusive(),
                           lock.firm(), lock.lasts_ms(), bytes_in(builder, left.start));
  });
  const bool takes_firmly = lock.firm() && request.kind() == partition::kTxnLock;
  PositionRange taken{text_of(lock.from()), left.start};
  const partition::Descriptor& owner = service.view().map()->owner_of(left.start);
  left.start = owner.covers(left) ? left.end : owner.end;
  service.ask(std::move(piece), [&service, request = std::move(request), left = std::move(left),
                                 taken = std::move(taken), takes_firmly,
                                 done = std::move(done)](Response&& response) mutable {
    const bool is_granted = response.ok() && response.answer == Answer::kDone;
    if (is_granted && left.start < left.end)
      return lock_in_pieces(service, std::move(request), std::move(left), std::move(done));
    if (is_granted || !takes_firmly || taken.start == taken.end) return done(std::move(response));
    // A session goes on after a refusal, and must not keep a part of the lock.
    request.command.kind = partition::kTxnUnlock;
    lock_in_pieces(service, std::move(request), std::move(taken),
                   [refusal = std::move(response), done = std::move(done)](Response&&) mutable {
                     done(std::move(refusal));
                   });
  });
}

}  // namespace

void assign_reach(const Request& request, PositionRange& reach) {
  const partition::Kind& kind = partition::properties_of(request.kind());
  if (kind.scans || kind.reach)
    if (auto range = kind.scans ? reach_of_scan(request) : kind.reach(request.command.body)) {
      reach = *std::move(range);
      return;
    }
  partition::assign_position(request.command.key, reach.start);
  if (request.ephemeral || kind.names_a_lease)
    reach.start.resize(partition::space_start(reach.start).size());
  reach.end.clear();
}

PositionRange reach_of(const Request& request) {
  PositionRange reach;
  assign_reach(request, reach);
  return reach;
}

bool goes_in_pieces(const Request& request, const PositionRange& reach,
                    const partition::Descriptor& owner) {
  if (reach.end.empty()) return false;
  return !owner.covers(reach) ||
         (request.at == kFresh && partition::properties_of(request.kind()).scans &&
          !is_in_transaction(request));
}

void send_in_pieces(Service& service, Request request, Callback<bool()> is_abandoned,
                    Callback<void(Response&&)> done) {
  if (partition::properties_of(request.kind()).scans) {
    const auto scan = std::make_shared<ScanInPieces>(service, std::move(request), std::move(done));
    scan->is_abandoned = std::move(is_abandoned);
    return scan->send_next();
  }
  PositionRange range = reach_of(request);
  lock_in_pieces(service, std::move(request), std::move(range), std::move(done));
}

}  // namespace kahuna::node
