// Random calls. A burst draws a mix first, so that a few kinds of calls meet often.
#pragma once

#include "sim/records/protocol.h"

namespace kahuna::sim::records {

struct Theme {
  std::string_view preset;  // the workload that draws it, beside `records`
  std::vector<Verb> verbs;  // a repeated verb is more frequent
  // Of puts and extensions; of those with a time to live; of puts.
  uint64_t ttl_percent = 0, short_ttl_percent = 0, lease_percent = 0;
  std::vector<Shape> services = {};  // as many calls in ten go to each; the others go to keys
};

struct Mix {
  const Theme* theme = nullptr;
  std::vector<const Protocol*> protocols;  // each as often as its weight says
  std::vector<size_t> keys;                // a repeated key is more frequent
  bool waits = false;                      // for locks
  bool is_crowd = false;                   // many actors send one kind of call for one key

  bool has_keys() const { return theme->services.size() < 10; }
};

std::span<const Protocol* const> protocols();
// `workload` is "records", or the name of a preset.
Mix draw_mix(RandomStream& random, std::string_view workload);

// Sends the call through the protocol with that name. A scan or listing gets its steps here.
// The round owns the result.
#if __has_cpp_attribute(gnu::no_dangling)
[[gnu::no_dangling]]
#endif
const Call& perform(Actor& actor, std::string_view protocol, Call call = {});
const Call& perform_get(Actor& actor, size_t key);
// A read may precede the call, so that its conditions can hold.
void perform_random_call(Actor& actor, const Mix& mix);
// Puts a value with a random time to live or lease.
void perform_random_put(Actor& actor, const Mix& mix);
// Gives each key a lease or a short time to live, and then changes all keys in one transaction.
// Some of them fall due under its intents.
void perform_update_of_all(Actor& actor, bool under_leases);

}  // namespace kahuna::sim::records
