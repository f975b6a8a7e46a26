// The consumer groups of the model (model.h). If the bounds of an idle time leave its comparison with
// a minimum open, the server's reply decides.
#pragma once

#include "sim/frontends/redis/model/arguments.h"
#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

Value change_group(StreamState& stream, Arguments words, TimeBounds now);            // XGROUP
Value acknowledge(StreamState& stream, Arguments words);                             // XACK
Value list_pending(const GroupState& group, Arguments words, const Moment& moment);  // XPENDING

// One command of a consumer, whose group exists.
class ConsumerCall {
 public:
  ConsumerCall(StreamState& stream, Arguments words, const Moment& moment);

  Value read(const std::string& id);  // XREADGROUP: the entries of this stream
  Value claim();                      // XCLAIM
  Value claim_next();                 // XAUTOCLAIM
  // Renews the consumer's time. False: the command had no other effect.
  bool finish();

 private:
  Value read_history(EntryId after);
  Value take(EntryId id);
  TimeBounds delivery_time() const;

  const StreamState& stream_;
  const Arguments words_;
  const Moment& moment_;
  GroupState& group_;
  const std::string& name_;
  bool has_effect_;
  GroupState::Consumer& consumer_;
};

}  // namespace kahuna::sim::redis
