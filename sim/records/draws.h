// Random calls. A burst draws a mix first, so that a few kinds of calls meet often.
#pragma once

#include "sim/records/protocol.h"

namespace kahuna::sim::records {

struct Theme {
  std::vector<Verb> verbs;  // a repeated verb is more frequent
  // Of puts and extensions; of those with a time to live; of puts.
  uint64_t ttl_percent, short_ttl_percent, lease_percent;
};

struct Mix {
  const Theme* theme = nullptr;
  std::vector<const Protocol*> protocols;  // each as often as its weight says
  std::vector<size_t> keys;                // a repeated key is more frequent
};

std::span<const Protocol* const> protocols();
Mix draw_mix(RandomStream& random);

// Sends the call through the protocol with that name. A scan or listing gets its steps here.
#if __has_cpp_attribute(gnu::no_dangling)
[[gnu::no_dangling]]  // the round owns the result
#endif
const Call& perform(Actor& actor, std::string_view protocol, Call call = {});
// A read may precede the call, so that its conditions can hold.
void perform_random_call(Actor& actor, const Mix& mix);
// Puts a value with a random time to live or lease.
void perform_random_put(Actor& actor, const Mix& mix);
// Gives each key a lease or a short time to live, and then changes all keys in one transaction.
// Some of them fall due under its intents.
void perform_update_of_all(Actor& actor, bool under_leases);

}  // namespace kahuna::sim::records
