#include "kahuna/client/snapshot_hold.h"

#include "kahuna/client/keys.h"

namespace kahuna::client {

// kahuna/node/auth/rights.cc lets every reader take a hold whose name begins so.
SnapshotHold::SnapshotHold(Host& host, Client& client, Timestamp at)
    : clock_(*host.clock),
      client_(client),
      at_(at),
      name_("reader-" + std::to_string(host.random("snapshot hold", client.draw()).next())) {
  renew();
}

SnapshotHold::~SnapshotHold() {
  clock_.cancel(timer_);
}

void SnapshotHold::renew() {
  hold(client_, name_, at_, kLifetime, /*renew=*/false, std::nullopt,
       [this, renewing = std::weak_ptr(renewing_)](const Result<WriteReply>& reply) {
         if (renewing.expired()) return;
         const bool is_transient = !reply && reply.error().code != ErrorCode::kDenied;
         timer_ = clock_.call_at(clock_.now() + (is_transient ? Duration::seconds(1) : kRenewal),
                                 [this] { renew(); });
       });
}

void SnapshotHold::release(Callback<void(Result<WriteReply>)> done) {
  renewing_.reset();
  clock_.cancel(timer_);
  hold(client_, name_, at_, Duration(), /*renew=*/false, Duration::seconds(1), std::move(done));
}

}  // namespace kahuna::client
