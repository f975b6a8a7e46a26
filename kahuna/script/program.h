// A compiled script: immutable instructions for the stack machine (machine.h), shared by all runs.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/script/functions.h"
#include "kahuna/script/text.h"
#include "kahuna/script/value.h"

namespace kahuna::script {

enum class Op : uint8_t {
  kPush,       // a: a constant
  kParameter,  // a: a name
  kPop,
  kLoad,
  kStore,  // a: a variable of the script
  kLoadLocal,
  kStoreLocal,  // a: one of the function
  kAdd,
  kSubtract,
  kMultiply,
  kDivide,
  kRemainder,
  kEqual,
  kNotEqual,
  kLess,
  kGreater,
  kLessOrEqual,
  kGreaterOrEqual,
  kNegate,
  kNot,
  kRange,
  kIndex,
  kMember,       // a: a name
  kArray,        // a: how many items
  kObject,       // a: how many members; their names and values stand on the stack
  kJump,         // a: the target
  kJumpIfFalse,  // a: the target; b: the construct, for error messages
  kAndThen,
  kOrElse,   // a: the target if the left side decides
  kTruth,    // the second side must be a boolean; b: of which operator
  kEach,     // a: the target if no item is left; otherwise pushes the next one
  kCall,     // a: a function of functions(); b: how many arguments
  kCallOwn,  // a: a function of the script
  kLeave,    // a function of the script returns
  kCommand,  // a: a command; the values that it needs stand on the stack
  kWas,      // b: Tested; pushes whether the last such command succeeded
  kResult,   // what is on the stack is the script's result so far, and stays there
  kReturn,   // b: 1: with a value
  kThrow,
  kSleep,
  kCommit,
  kRollback,
  kEnd
};

struct Instruction {
  Op op = Op::kEnd;
  uint8_t b = 0;
  uint32_t a = 0;
  uint32_t line = 0;
};

// The outcome that `not set` and the like test.
enum class Tested : uint8_t { kSet, kFound, kDeleted, kExtended };

struct KeyName {
  std::string text;  // or the name of a parameter
  bool is_parameter = false;
};

struct Command {
  enum class What : uint8_t {
    kGet,
    kExists,
    kSet,
    kDelete,
    kExtend,
    kBucket,
    kPrefix,
    kAdd,
    kNext,
    kRequire
  };
  What what = What::kGet;
  bool ephemeral = false;
  KeyName key;  // kBucket, kPrefix: that; kNext: the sequence; kRequire: the lock
  bool if_absent = false, if_exists = false;
  // Its values are on the stack in source order. Each field is an index there, from 1; 0: absent.
  uint8_t values = 0;                          // how many
  uint8_t value = 0;                           // that is set, added, or the token
  uint8_t compare = 0, revision = 0, ttl = 0;  // cmp, cmprev, ex
  uint8_t at = 0, as_of = 0, limit = 0;
  uint8_t computed_key = 0;  // then key.text is only the text with which its expression begins
  bool names_only = false;   // kBucket, kPrefix: the keys stand in place of their values
  bool lets = false;         // its value is pushed
  uint32_t line = 0, column = 0;

  bool writes() const {
    return what == What::kSet || what == What::kDelete || what == What::kExtend ||
           what == What::kAdd || (what == What::kGet && ttl != 0);
  }
};

struct OwnFunction {
  std::string name;
  std::vector<std::string> variables;  // its parameters come first
  uint32_t parameters = 0;
  uint32_t begin = 0;  // its first instruction
};

// begin (name=value, …)
struct Option {
  std::string name, value;
  bool is_parameter = false;
  uint32_t line = 0;
};

struct Program {
  std::string text;
  std::vector<Instruction> code;
  std::vector<Value> constants;
  std::vector<std::string> names;      // of parameters and members
  std::vector<std::string> variables;  // of the script
  std::vector<Command> commands;
  std::vector<OwnFunction> functions;
  std::vector<Option> options;

  bool has_begin = false;  // BEGIN … END: uncommitted writes are undone
  bool is_single = false;  // one command and nothing else
  bool may_write = false;  // persistent keys
  bool may_write_ephemeral = false;
  bool sleeps = false;
  bool has_next = false;    // it takes values of sequences
  bool has_prefix = false;  // it scans by prefix
  bool computes_keys = false;
  std::string warning;  // about the first key that its author may have meant as a variable

  size_t bytes() const;  // an estimate, in memory
};

// The first likely mistake that only a run would show, for `kahuna run --check`. Empty: there is none.
std::string advice_on(const Program& program);

// Errors are kInvalid, and begin with "Syntax error". Takes up to 128 KiB of the stack.
Result<std::shared_ptr<const Program>> compile(std::string_view text);

}  // namespace kahuna::script
