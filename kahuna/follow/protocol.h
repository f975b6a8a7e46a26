// The requests of an import that follows a Redis, and its state in the cluster. A Redis frontend runs
// each request as one transaction (gateway/redis/execution/follow_server.h).
//
//   FOL1 a request takes effect only if the state is the one that it expects. The commit of commands
//        also moves the offset. So no command is applied twice, and a request may be sent again;
//   FOL2 an importer draws a new owner when it begins, and for each snapshot. So neither an earlier
//        importer nor a late request applies a command. The writes of a snapshot carry the epoch
//        instead, which each walk raises in each partition (HLD4 of partition/format/held_keys.h);
//   FOL3 the commit that passes over a command also counts it as a loss;
//   FOL4 until kReleasing, the held keys (partition/format/held_keys.h) are exactly those of the
//        source. The import overwrites other keys only if the source has their names. A command
//        that builds on the absence of such a key counts as a loss.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::follow {

inline constexpr std::string_view kStateKey = "__kahuna:~redis:follow";
// The value of one request, and of all parts of an upload.
inline constexpr size_t kPartBytesMax = size_t{1} << 20, kUploadBytesMax = size_t{80} << 20;
inline constexpr size_t kKeptLossesMax = 20;

// The numbers are stored.
enum class Phase : uint8_t {
  kNone,       // no import has begun
  kClearing,   // it removes the held keys of an earlier snapshot
  kLoading,    // it writes a snapshot
  kStreaming,  // it applies commands
  kReleasing,  // after the cut-over: the keys get their own times to live
  kDone
};

// A place in the source's stream of commands.
struct Position {
  std::string replication_id = {};
  uint64_t offset = 0;      // in bytes
  uint64_t database = 0;    // that the stream has selected there
  uint64_t last_write = 0;  // the end of the last command that only a client can have caused
};

struct State {
  Phase phase = Phase::kNone;
  uint64_t owner = 0;
  std::string source = {};  // for messages; empty: it is a file
  Position position = {};
  // The keys and commands that have not arrived since the snapshot, and the first ones of them.
  uint64_t loss_count = 0;
  std::vector<std::string> losses = {};
  // Until that time of day, no commit passes this offset. A comparison sets both. A response has 0
  // for a time that is over.
  uint64_t limit = 0;
  int64_t limit_until_ms = 0;
  uint64_t epoch = 0;       // 0 below level 13
  std::string run_id = {};  // of the source's process; empty: unknown
  // The import has begun again, so keys of Redis that are not held may be left from the last one.
  bool checks_other_keys = false;

  void add_loss(std::string text);
  void add_losses(const State& other);
};

enum class Verb : uint8_t {
  kRead,
  kRestart,  // replaces the state
  kAdopt,    // changes the owner and the source
  kAdvance,  // runs the commands, sets the phase and the position, and adds the losses
  kLimit,    // sets the limit; `next.limit_until_ms` counts from now
  kCutOver,  // begins kReleasing, if the last write is still the expected one
  kRemove,   // one page of held keys
  kRelease,  // likewise
  kFinish,
  kUpload,  // a part of the commands of a later kAdvance
  kFence    // a page of a walk that only raises the epoch
};
constexpr bool is_walk(Verb verb) {
  return verb == Verb::kRemove || verb == Verb::kRelease || verb == Verb::kFence;
}

struct Request {
  Verb verb = Verb::kRead;
  State expected = {}, next = {};
  std::string walk = {};  // if is_walk(): a partition::HeldQuery
  int database = -1;      // of kRemove; -1: all
  // The id of an upload, and its bytes ahead of this request's value.
  uint64_t upload = 0, uploaded_bytes = 0;
};

struct Response {
  bool is_done = false;                  // false: the state was another one, or the upload is gone
  State state = {};                      // afterwards
  uint64_t keys = 0;                     // that were removed or released
  std::string walk = {};                 // the next page; empty: there is none
  std::vector<std::string> losses = {};  // of the commands of this request
};

// None: the request has no effect in that state.
std::optional<State> next_state(State state, const Request& request, int64_t now_ms);

std::string encode(const State& state);
std::string encode(const Request& request);
std::string encode(const Response& response);
// None: the bytes are malformed.
std::optional<State> decode_state(std::string_view bytes);
std::optional<Request> decode_request(std::string_view bytes);
std::optional<Response> decode_response(std::string_view bytes);

// The value of kAdvance is a sequence of commands: varints of the database and of the number of
// arguments, and each argument behind its length.
struct PackedCommand {
  uint64_t database = 0;
  std::vector<std::string_view> args;  // one at least
};
void pack_command(std::string& out, uint64_t database, std::span<const std::string> args);
// The arguments are views into `bytes`.
std::optional<std::vector<PackedCommand>> unpack_commands(std::string_view bytes);

// The text of a loss. It shows the command's name and its first argument.
std::string describe_loss(std::string_view name, std::string_view first_argument, uint64_t database,
                          std::string_view reason);
std::string describe_replaced_key(std::string_view key, uint64_t database);

}  // namespace kahuna::follow
