// Scripts (docs/reference/script-language.md): short programs that a node runs next to the data, as one transaction.
//
//   run_script(host, client, {.text = "let n = get visits return n"}, done);
//
//   Z1 a script takes effect at one instant, or not at all. Conflicts rerun it until its timeout;
//   Z2 a lost reply does not make it run twice. The error kUnknown means that it may have run.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/client/client.h"

namespace kahuna::client {

struct Script {
  std::string text;
  // From prepare_script(). A node that has seen the text needs only the hash.
  std::string hash;
  // Names begin with @, as in the text.
  std::vector<std::pair<std::string, std::string>> parameters;
  // Of all runs together; 300 seconds at most. `begin (timeout=…)` limits a single one.
  Duration timeout = Duration::seconds(10);
  // False: a conflict ends the script with kAborted.
  bool again = true;
  // A retry whose first result is not stored succeeds as `forgotten`, in place of kUnknown.
  bool accepts_lost_result = false;
};

struct ScriptOutcome {
  // The numbers are those of Kahuna for .NET.
  enum class Kind : uint8_t {
    kSet = 0,
    kNotSet = 1,  // a condition did not hold
    kExtended = 2,
    kGet = 3,  // also for a returned value
    kDeleted = 4,
    kExists = 10,
    kErrored = 99,  // the script is wrong, or threw: `reason` says what and where
    kInvalidInput = 100,
    kAborted = 102,  // it was not committed
    kDoesNotExist = 103
  };
  struct Item {
    std::optional<std::string> key;  // none: computed
    std::optional<std::string> value;
    int64_t revision = -1;
    int64_t expires_ms = 0;   // since 1970; 0: never
    int64_t modified_ms = 0;  // likewise; 0: not reported
  };
  Kind kind = Kind::kGet;
  std::vector<Item> items;   // the last command's result, or the returned value
  std::string reason;        // if it is not ok()
  bool can_succeed = false;  // kAborted by a conflict or a timeout: try again
  bool replayed = false;     // a reply was lost on the way
  bool forgotten = false;    // the items are lost; see Script::accepts_lost_result
  std::string warning;       // about the script's text, for its author
  Reason cause = {};         // for programs: kSyntax, kScriptFailed, kConflict or none
  std::optional<std::string> thrown = {};  // the value of `throw`; an array or object is JSON

  // False: nothing was changed.
  bool ok() const {
    return kind != Kind::kErrored && kind != Kind::kInvalidInput && kind != Kind::kAborted;
  }
};

// Errors are the cluster's, not the script's. `host` is the client's.
void run_script(Host& host, Client& client, Script script,
                Callback<void(Result<ScriptOutcome>)> done);

// Compiles the text on a node, and returns a hash for repeated runs. kInvalid: the script's error.
void prepare_script(Client& client, std::string_view text, std::optional<Duration> timeout,
                    Callback<void(Result<std::string>)> done,
                    Callback<void(const std::string&)> on_warning = {});

}  // namespace kahuna::client
