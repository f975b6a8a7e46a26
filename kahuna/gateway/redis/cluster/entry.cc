#include "kahuna/gateway/redis/cluster/entry.h"

#include "runtime/pacer.h"

namespace kahuna::gateway::redis {

void Entry::reply(Suspend s, const Reply& reply) {
  const size_t bytes = reply_bytes(reply);
  const auto version =
      sender_ && bytes > 4 * kDrainedBytes ? sender_->version_for_parts(*this) : std::nullopt;
  if (version) {
    const std::shared_ptr<MemoryCharge> charge = make_charge();
    charge->set(bytes);
    Pacer pacer(s);
    std::string part;
    const Drain drain = [&] {
      pacer.spend(collections::work_of_bytes(4 * part.size()));
      if (sender_) sender_->send_part(part);
      part.clear();
    };
    write(part, reply, *version, &drain);
    drain();
    is_sent = true;
  }
  this->reply(reply);
}

}  // namespace kahuna::gateway::redis
