// Runs a program. Everything outside of it is behind Commands: keys, time and patience.
//
//   M1 a run ends: it takes so many steps, so much memory and so many calls in each other at most, and each end
//      has its own error. What takes longer than a step counts as several of them;
//   M2 it uses no more of the caller's stack, whatever the script does;
//   M3 the same program, parameters and answers of Commands give the same outcome.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kahuna/script/program.h"

namespace kahuna::script {

inline constexpr size_t kMemoryMax = size_t{32} << 20;
inline constexpr size_t kCallsMax = 200;  // of functions in each other
inline constexpr int64_t kSleepMsMax = 300'000;
inline constexpr uint64_t kStepsBetweenPauses = 2'000;
// Of a script's answer, which a node sends in one frame of 8 MiB. Each value counts as so much more.
inline constexpr size_t kAnswerBytesMax = size_t{7} << 20;
inline constexpr size_t kAnswerItemBytes = 64;
inline constexpr size_t kReasonBytesMax = size_t{64} << 10;

// What became of a command, or of a script. The numbers are those of the first Kahuna's answers.
enum class Kind : uint8_t {
  kSet = 0,
  kNotSet = 1,  // a condition did not hold
  kExtended = 2,
  kGet = 3,
  kDeleted = 4,
  kExists = 10,
  kErrored = 99,  // the script is wrong, or threw: `reason` says what and where
  kInvalidInput = 100,
  kAborted = 102,  // nothing was changed: another transaction was faster, or it was not committed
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
  int64_t modified_ms = 0;  // likewise; 0: not told
};

struct Outcome {
  Kind kind = Kind::kGet;
  std::vector<Item> items;
  std::string reason;  // of a failure
};

class Commands {
 public:
  virtual ~Commands() = default;
  // `values`: Command says which is which. A failure among outcomes stops the script. Errors of kInvalid and
  // kTooLarge are the script's, and are told with their place; others are the cluster's.
  virtual Result<Outcome> carry_out(const Command& command, const std::string& key,
                                    std::span<const Value> values) = 0;
  virtual Result<> sleep(int64_t ms) = 0;
  // Now and then, before it goes on: others may want to run.
  virtual Result<> pause() = 0;
  virtual void tell_time(Surroundings& around) = 0;
};

// How a run has come to its end.
enum class End : uint8_t { kReached, kReturned, kCommitted, kRolledBack };

class Machine {
 public:
  // All outlive it.
  Machine(const Program& program, const std::vector<Parameter>& parameters, Commands& commands,
          Memory& memory);

  // Once. Errors are the cluster's.
  Result<Outcome> run();
  End end() const { return end_; }
  uint64_t steps() const { return steps_; }

 private:
  struct Frame {
    const OwnFunction* function;
    uint32_t back;  // where to go on
    size_t base;    // its first variable on the stack
  };
  // What an instruction may say beside "go on".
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
  Result<> tell(const Value& value);
  Result<> check_answer() const;
  uint64_t work() const;
  void count(const Value& value);
  Result<Next> sleep(const Instruction& at);
  Result<bool> look_around();

  Value pop() {
    Value value = std::move(stack_.back());
    stack_.pop_back();
    return value;
  }

  const Program& program_;
  const std::vector<Parameter>& parameters_;
  Commands& commands_;
  Memory& memory_;
  Surroundings around_;
  std::vector<Value> stack_, variables_;
  std::vector<std::optional<Value>>
      given_;  // parameters that were read, by the place of their name
  std::vector<Frame> frames_;
  uint32_t next_ = 0;
  uint64_t steps_ = 0, pause_at_ = kStepsBetweenPauses;
  Outcome outcome_;              // of the last command
  std::optional<Value> result_;  // ... or what came later
  // Of the last command that writes, reads, deletes or extends: whether it did.
  std::optional<bool> was_set_, was_found_, was_deleted_, was_extended_;
  End end_ = End::kReached;
};

// The keys that a program names; "Undefined parameter: @x" if one is missing.
Result<std::string> resolve(const KeyName& key, const std::vector<Parameter>& parameters,
                            uint32_t line);
// The key, prefix or bucket of a command. The bucket "a/" means "a".
Result<std::string> key_of(const Command& command, const std::vector<Parameter>& parameters);

}  // namespace kahuna::script
