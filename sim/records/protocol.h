// The ways to send a call. Each file of a protocol has a table of them.
#pragma once

#include <algorithm>
#include <span>

#include "sim/records/actor.h"

namespace kahuna::sim::records {

// The calls that draws.h makes for a protocol.
enum class Shape : uint8_t {
  kOneStep,
  kSteps,
  kReadsThenWrites,  // only a put that keeps the time to live writes a key again
  kPlan,             // guards and two branches, which write each key once
  kBucket,           // reads of the keys that share a bucket
  kListing,          // reads of all keys, from a snapshot
  kLock,
  kLease,
  kSequence,
};

// The keys that one call of a protocol can reach.
enum class Reach : uint8_t {
  kDurable,
  kOneStore,  // durable keys, or the ephemeral keys of one bucket
  kAll,
};

struct Protocol {
  std::string_view name;
  uint64_t weight;
  Shape shape;
  // Sends the call, and records the reply in it. The steps are final before a write leaves.
  Result<> (*send)(Actor&, Call&);
  bool (*accepts)(const Step&) = nullptr;  // null: the shape fixes the steps
  Reach reach = Reach::kOneStore;
  bool has_fences = false;
  bool (*serves)(const ServiceStep&) = nullptr;  // null: all steps of its shape

  bool is_of_keys() const { return shape < Shape::kLock; }
};

std::span<const Protocol> native_protocols();
std::span<const Protocol> v1_protocols();
std::span<const Protocol> compat_protocols();
std::span<const Protocol> script_protocols();
std::span<const Protocol> redis_protocols();
std::span<const Protocol> lock_protocols();
std::span<const Protocol> lease_protocols();
std::span<const Protocol> sequence_protocols();

template <class T, std::same_as<T>... Others>
bool is_any(T value, Others... others) {
  return ((value == others) || ...);
}

// A step that one request of the native protocol or of kahuna.v1 can express.
inline bool is_key_request(const Step& step) {
  const If kind = step.condition.kind;
  return is_any(step.verb, Verb::kGet, Verb::kPut, Verb::kDelete, Verb::kAdd) ||
         (step.verb == Verb::kExtend && kind == If::kAlways);
}

// Likewise a command of a script.
inline bool is_script_command(const Step& step) {
  return is_key_request(step) && !step.keeps_ttl && step.lease == 0 &&
         (step.verb == Verb::kPut || step.condition.kind == If::kAlways);
}

// Likewise a step of a plan.
inline bool is_plan_step(const Step& step) {
  return is_script_command(step) && step.condition.kind == If::kAlways &&
         is_any(step.verb, Verb::kGet, Verb::kPut, Verb::kDelete);
}

// Snapshot isolation is serializable for a transaction that puts every key that it reads.
inline bool puts_all_reads(const Call& call) {
  return std::ranges::all_of(call.steps, [&](const Step& read) {
    return read.writes() || std::ranges::any_of(call.steps, [&](const Step& step) {
             return step.verb == Verb::kPut && step.key == read.key;
           });
  });
}

// The outcome of a transaction that fails before its commit, or is aborted.
inline std::unexpected<Error> not_committed() {
  return fail(ErrorCode::kUnavailable, "it was not committed");
}

}  // namespace kahuna::sim::records
