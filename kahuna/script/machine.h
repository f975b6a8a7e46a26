// The stack machine that runs a program. It reaches keys, time and timeouts only through Commands.
//
//   SVM1 every run ends: its steps, memory and call depth are limited, and each limit has its own
//      error. A slow operation counts as several steps;
//   SVM2 its use of the caller's stack is constant, whatever the script does;
//   SVM3 the same program, parameters and replies of Commands give the same outcome.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kahuna/script/program.h"
#include "runtime/time.h"

namespace kahuna::script {

inline constexpr size_t kMemoryMax = size_t{256} << 20;
inline constexpr size_t kCallsMax = 200;  // of nested calls
inline constexpr int64_t kSleepMsMax = 300'000;
inline constexpr uint64_t kStepsBetweenPauses = 2'000;
inline constexpr Duration kStepWork = Duration::nanos(25);  // estimated processor time
// Of a script's reply, which a node sends in one frame of 8 MiB. Each value adds a fixed overhead.
inline constexpr size_t kAnswerBytesMax = size_t{7} << 20;
inline constexpr size_t kAnswerItemBytes = 64;
inline constexpr size_t kReasonBytesMax = size_t{64} << 10;

// The result of a command or a script. The numbers are those of Kahuna for .NET.
enum class Kind : uint8_t {
  kSet = 0,
  kNotSet = 1,  // a condition did not hold
  kExtended = 2,
  kGet = 3,
  kDeleted = 4,
  kExists = 10,
  kErrored = 99,  // the script is wrong, or threw: `reason` says what and where
  kInvalidInput = 100,
  kAborted = 102,  // nothing changed: it lost a conflict, or did not commit
  kDoesNotExist = 103
};
constexpr bool is_failure(Kind kind) {
  return kind == Kind::kErrored || kind == Kind::kInvalidInput || kind == Kind::kAborted;
}

struct Item {
  std::optional<std::string> key;  // none: computed
  std::optional<std::string> value;
  int64_t revision = -1;
  int64_t expires_ms = 0;   // since 1970; 0: never
  int64_t modified_ms = 0;  // likewise; 0: not reported
};

struct Outcome {
  Kind kind = Kind::kGet;
  std::vector<Item> items;
  std::string reason;                      // of a failure
  uint32_t needs_ms = 0;                   // as in schemas/scripts.fbs
  Reason cause = {};                       // of a command that the cluster has refused
  std::optional<std::string> thrown = {};  // the value of `throw`, as a text or as JSON
};

class Commands {
 public:
  virtual ~Commands() = default;
  // `values`: in Command's order. A failed outcome stops the script. kInvalid and kTooLarge are the
  // script's errors, reported with their source position; others are the cluster's.
  virtual Result<Outcome> carry_out(const Command& command, const std::string& key,
                                    std::span<const Value> values) = 0;
  virtual Result<> sleep(int64_t ms) = 0;
  // Called periodically, so that other work can run.
  virtual Result<> pause(Duration work) = 0;
  virtual void set_time(RunContext& around) = 0;
};

// How a run ended.
enum class End : uint8_t { kReached, kReturned, kCommitted, kRolledBack };

class Machine {
 public:
  // All arguments outlive it.
  Machine(const Program& program, const std::vector<Parameter>& parameters, Commands& commands,
          Memory& memory);

  // Call it once. Errors are the cluster's.
  Result<Outcome> run();
  End end() const { return end_; }
  uint64_t steps() const { return steps_; }

 private:
  struct Frame {
    const OwnFunction* function;
    uint32_t back;  // the return address
    size_t base;    // its first variable on the stack
  };
  // Whether the run continues after an instruction.
  enum class Next : uint8_t { kOn, kStop };

  Result<Next> step(const Instruction& at);
  Next fail_at(uint32_t line, std::string_view what);
  Next fail_with(std::string reason);
  Result<Next> carry_out(const Instruction& at);
  Next compute(const Instruction& at);
  Next call(const Instruction& at);
  Next call_own(const Instruction& at);
  Next each(const Instruction& at);
  Next index(const Instruction& at);
  Next member(const Instruction& at);
  Next range(const Instruction& at);
  Next make_list(const Instruction& at);
  Next undefined_local(const Instruction& at);
  Next parameter(const Instruction& at);
  Next was(const Instruction& at);
  // Makes a value the outcome, unless it is too large for one.
  Result<> set_outcome(const Value& value);
  Result<> check_answer() const;
  uint64_t work() const;
  void count(const Value& value);
  Result<Next> sleep(const Instruction& at);
  Result<bool> check_limits();

  Value pop() {
    Value value = std::move(stack_.back());
    stack_.pop_back();
    return value;
  }

  const Program& program_;
  const std::vector<Parameter>& parameters_;
  Commands& commands_;
  Memory& memory_;
  RunContext around_;
  std::vector<Value> stack_, variables_;
  std::vector<std::optional<Value>>
      given_;  // parameters that were read, by the index of their name
  std::vector<Frame> frames_;
  uint32_t next_ = 0;
  uint64_t steps_ = 0, pause_at_ = kStepsBetweenPauses;
  Outcome outcome_;              // of the last command
  std::optional<Value> result_;  // a result set after it
  // Whether the last set, get, delete or extend succeeded.
  std::optional<bool> was_set_, was_found_, was_deleted_, was_extended_;
  End end_ = End::kReached;
};

// The keys that a program names; "Undefined parameter: @x" if one is missing.
Result<std::string> resolve(const KeyName& key, const std::vector<Parameter>& parameters,
                            uint32_t line);
// The key, prefix or bucket of a command. The bucket "a/" means "a".
Result<std::string> key_of(const Command& command, const std::vector<Parameter>& parameters);

}  // namespace kahuna::script
