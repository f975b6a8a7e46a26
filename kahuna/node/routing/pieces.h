// Serves requests about a range of a bucket: scans, and the range locks of transactions. If a split has divided
// the range, the node sends one piece to each partition in turn, and joins the responses.
//
//   PCS1 all pieces of a page are read at one timestamp;
//   PCS2 each piece is cut by the map of its own turn, and is an ordinary request. Its error ends the whole
//        request;
//   PCS3 a page whose timestamp the node chooses is a read-only transaction, and is confirmed like one
//        (read_confirmation.h).
//
// Runs on the request's loop.
#pragma once

#include "kahuna/node/routing/service.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::node {

// The positions by which a request with a key is routed. Without an end: `start` alone.
partition::PositionRange reach_of(const Request& request);
void assign_reach(const Request& request, partition::PositionRange& reach);  // reuses its memory

// Whether send_in_pieces() serves the request. `owner` has the start of its reach.
bool goes_in_pieces(const Request& request, const partition::PositionRange& reach,
                    const partition::Descriptor& owner);

// The reach of `request` has an end. A scan sends no further piece once `is_abandoned()`. `done` runs once, unless
// the node ends.
void send_in_pieces(Service& service, Request request, Callback<bool()> is_abandoned,
                    Callback<void(Response&&)> done);

}  // namespace kahuna::node
