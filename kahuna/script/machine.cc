#include "kahuna/script/machine.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"

namespace kahuna::script {
namespace {

using Type = Value::Type;

constexpr size_t kStackMax = 100'000;         // values, when a function is called
constexpr uint64_t kBytesAStep = 64;          // read or compared
constexpr uint64_t kWrittenBytesAStep = 256;  // ... or written
constexpr uint64_t kNamesAStep = 8;
constexpr int64_t kUnset = INT64_MIN;  // the revision of a variable that has no value yet

Value unset() {
  Value value;
  value.revision = kUnset;
  return value;
}

std::string at_line(std::string text, uint32_t line) {
  return text + " at line " + std::to_string(line);
}

std::unexpected<Error> too_long_answer() {
  return fail(ErrorCode::kInvalid,
              "A script returns at most " + std::to_string(kAnswerBytesMax >> 20) + " MiB");
}

// The value that a command assigns to a variable.
Value value_of(const Command& command, const Outcome& outcome, Memory& memory) {
  const auto from = [&](const Item& item) {
    Value value = item.value ? Value(*item.value, &memory) : Value();
    value.revision = item.revision;
    value.expires_ms = item.expires_ms;
    return value;
  };
  using What = Command::What;
  switch (command.what) {
    case What::kBucket:
    case What::kPrefix: {
      std::vector<Value> items;
      for (const Item& item : outcome.items) items.push_back(from(item));
      return Value(std::move(items), &memory);
    }
    case What::kExists: {
      Value value(outcome.kind == Kind::kExists);
      if (!outcome.items.empty()) value.revision = outcome.items[0].revision;
      return value;
    }
    case What::kAdd:
    case What::kNext: {
      Value number;
      CHECK(!outcome.items.empty() && outcome.items[0].value &&
            read_number(*outcome.items[0].value, number));
      number.revision = outcome.items[0].revision;
      return number;
    }
    default: return outcome.items.empty() ? Value() : from(outcome.items[0]);
  }
}

std::string as_meant(const Command& command, std::string key) {
  if (command.what == Command::What::kBucket && key.ends_with('/')) key.pop_back();
  return key;
}

Result<std::string> computed_key(const Command& command, const Value& value) {
  if (value.type() == Type::kText || value.type() == Type::kInteger)
    return as_meant(command, text_of(value));
  return fail(ErrorCode::kInvalid, at_line("A computed key is a text or an integer, found " +
                                               std::string(name_of(value.type())),
                                           command.line));
}

}  // namespace

Result<std::string> resolve(const KeyName& key, const std::vector<Parameter>& parameters,
                            uint32_t line) {
  if (!key.is_parameter) return key.text;
  for (const Parameter& parameter : parameters)
    if (parameter.name == key.text) return parameter.value;
  return fail(ErrorCode::kInvalid, at_line("Undefined parameter: " + key.text, line));
}

Result<std::string> key_of(const Command& command, const std::vector<Parameter>& parameters) {
  ASSIGN_OR_RETURN(std::string key, resolve(command.key, parameters, command.line));
  return as_meant(command, std::move(key));
}

Machine::Machine(const Program& program, const std::vector<Parameter>& parameters,
                 Commands& commands, Memory& memory)
    : program_(program),
      parameters_(parameters),
      commands_(commands),
      memory_(memory),
      around_{.memory = memory_},
      variables_(program.variables.size(), unset()),
      given_(program.names.size()) {}

Machine::Next Machine::fail_at(uint32_t line, std::string_view what) {
  return fail_with(at_line(beginning_of(what, kReasonBytesMax), line));
}
Machine::Next Machine::fail_with(std::string reason) {
  outcome_ = {.kind = Kind::kErrored, .reason = std::move(reason)};
  result_.reset();
  end_ = End::kRolledBack;
  return Next::kStop;
}

uint64_t Machine::work() const {
  return steps_ + around_.work + memory_.taken() / kWrittenBytesAStep;
}

Result<Outcome> Machine::run() {
  commands_.set_time(around_);
  for (;;) {
    const Instruction& at = program_.code[next_++];
    ++steps_;
    if (work() >= pause_at_ || memory_.is_over()) {
      ASSIGN_OR_RETURN(const bool goes_on, check_limits());
      if (!goes_on) break;
    }
    ASSIGN_OR_RETURN(const Next next, step(at));
    if (next == Next::kStop) break;
  }
  const Result<> is_sendable = result_ ? set_outcome(*result_) : check_answer();
  if (!is_sendable) fail_at(program_.code[next_ - 1].line, is_sendable.error().text);
  return std::move(outcome_);
}

// Whether the run may continue.
Result<bool> Machine::check_limits() {
  const uint32_t line = program_.code[next_ - 1].line;
  if (memory_.is_over()) {
    if (memory_.used() <= memory_.bytes_max()) RETURN_IF_ERROR(memory_.admitted());
    if (memory_.used() <= memory_.bytes_max())
      return fail(ErrorCode::kOverloaded,
                  "the scripts on this node need too much memory; try again later");
    fail_at(line, "The script needs more than " + std::to_string(memory_.bytes_max() >> 20) +
                      " MiB of memory");
    return false;
  }
  if (work() > kStepsMax) {
    fail_at(line, "The script takes more than " + std::to_string(kStepsMax) + " steps");
    return false;
  }
  const auto steps = static_cast<int64_t>(work() + kStepsBetweenPauses - pause_at_);
  pause_at_ = work() + kStepsBetweenPauses;
  RETURN_IF_ERROR(commands_.pause(kStepWork * steps));
  commands_.set_time(around_);
  return true;
}

Result<Machine::Next> Machine::step(const Instruction& at) {
  switch (at.op) {
    case Op::kPush: stack_.push_back(program_.constants[at.a]); break;
    case Op::kParameter: return parameter(at);
    case Op::kPop: stack_.pop_back(); break;
    case Op::kLoad:
      if (variables_[at.a].revision == kUnset)
        return fail_at(at.line, "Undefined variable: " + program_.variables[at.a]);
      stack_.push_back(variables_[at.a]);
      break;
    case Op::kStore: variables_[at.a] = pop(); break;
    case Op::kLoadLocal: {
      const Value& local = stack_[frames_.back().base + at.a];
      if (local.revision == kUnset) return undefined_local(at);
      stack_.push_back(Value(local));
      break;
    }
    case Op::kStoreLocal: {
      Value value = pop();
      stack_[frames_.back().base + at.a] = std::move(value);
      break;
    }
    case Op::kRange: return range(at);
    case Op::kIndex: return index(at);
    case Op::kMember: return member(at);
    case Op::kArray:
    case Op::kObject: return make_list(at);
    case Op::kJump: next_ = at.a; break;
    case Op::kJumpIfFalse: {
      const Value value = pop();
      if (value.type() != Type::kBool)
        return fail_at(at.line, std::string("Invalid operand for ") + (at.b == 0 ? "IF" : "WHILE") +
                                    ": expected a boolean, found " +
                                    std::string(name_of(value.type())));
      if (!value.truth()) next_ = at.a;
      break;
    }
    case Op::kAndThen:
    case Op::kOrElse:
    case Op::kTruth: {
      const bool is_and = at.op == Op::kAndThen || (at.op == Op::kTruth && at.b == 0);
      const Value& value = stack_.back();
      if (value.type() != Type::kBool)
        return fail_at(at.line, std::string("Invalid operand for ") + (is_and ? "&&" : "||") +
                                    ": expected a boolean, found " +
                                    std::string(name_of(value.type())));
      if (at.op == Op::kTruth) break;
      if (value.truth() != is_and)
        next_ = at.a;
      else
        stack_.pop_back();
      break;
    }
    case Op::kEach: return each(at);
    case Op::kCall: return call(at);
    case Op::kCallOwn: return call_own(at);
    case Op::kLeave: {
      Value value = pop();
      stack_.resize(frames_.back().base);
      next_ = frames_.back().back;
      frames_.pop_back();
      stack_.push_back(std::move(value));
      break;
    }
    case Op::kCommand: return carry_out(at);
    case Op::kWas: return was(at);
    case Op::kResult: result_ = stack_.back(); break;
    case Op::kReturn:
      if (at.b == 1) result_ = stack_.back();
      end_ = End::kReturned;
      return Next::kStop;
    case Op::kThrow: {
      if (at.a > 0) return fail_at(at.line, program_.constants[at.a - 1].text());
      const Value value = pop();
      std::string text = value.is_null() ? "null" : text_of(value);
      if (value.depth() > 0)
        if (const Result<> json = put_json(value, text, kTextBytesMax); !json)
          text = json.error().text;
      const Next stop = fail_at(at.line, text);
      if (text.size() <= kReasonBytesMax) outcome_.thrown = std::move(text);
      return stop;
    }
    case Op::kSleep: return sleep(at);
    case Op::kCommit:
    case Op::kRollback:
      end_ = at.op == Op::kCommit ? End::kCommitted : End::kRolledBack;
      return Next::kStop;
    case Op::kEnd: return Next::kStop;
    default: return compute(at);
  }
  return Next::kOn;
}

Machine::Next Machine::undefined_local(const Instruction& at) {
  const OwnFunction& function = *frames_.back().function;
  const std::string& name = function.variables[at.a];
  const auto& globals = program_.variables;
  const bool hides = std::find(globals.begin(), globals.end(), name) != globals.end();
  return fail_at(at.line,
                 "Undefined variable: " + name +
                     (hides ? " (a variable that '" + function.name + "' sets is its own)" : ""));
}

Machine::Next Machine::parameter(const Instruction& at) {
  std::optional<Value>& value = given_[at.a];
  if (!value) {
    auto found = resolve({program_.names[at.a], /*is_parameter=*/true}, parameters_, at.line);
    if (!found) return fail_with(std::move(found.error().text));
    value.emplace(*std::move(found), &memory_);
  }
  stack_.push_back(*value);
  return Next::kOn;
}

// Reading texts takes time, too.
void Machine::count(const Value& value) {
  if (value.type() == Type::kText) around_.work += value.text().size() / kBytesAStep;
}

Machine::Next Machine::compute(const Instruction& at) {
  if (at.op == Op::kNot || at.op == Op::kNegate) {
    const Value value = pop();
    count(value);
    if (at.op == Op::kNot) {
      if (value.type() != Type::kBool)
        return fail_at(at.line, "Invalid operand for !: expected a boolean, found " +
                                    std::string(name_of(value.type())));
      stack_.emplace_back(!value.truth());
      return Next::kOn;
    }
    auto opposite = calculate(Arithmetic::kSubtract, Value(int64_t{0}), value);
    if (!opposite)
      return fail_at(at.line, "Invalid operand for -: expected a number, found " +
                                  std::string(name_of(value.type())));
    stack_.push_back(value.type() == Type::kDecimal ? Value(-value.decimal())
                                                    : *std::move(opposite));
    return Next::kOn;
  }
  const Value right = pop(), left = pop();
  count(left);
  count(right);
  const auto put = [&](auto result) {
    if (!result) return fail_at(at.line, result.error().text);
    stack_.emplace_back(*std::move(result));
    return Next::kOn;
  };
  const auto ordered = [&](std::string_view sign, auto holds) {
    const Result<int> order = compare(left, right, sign);
    if (!order) return fail_at(at.line, order.error().text);
    stack_.emplace_back(*order != 2 && holds(*order));
    return Next::kOn;
  };
  switch (at.op) {
    case Op::kAdd: return put(add(left, right, kTextValueMax, memory_));
    case Op::kSubtract: return put(calculate(Arithmetic::kSubtract, left, right));
    case Op::kMultiply: return put(calculate(Arithmetic::kMultiply, left, right));
    case Op::kDivide: return put(calculate(Arithmetic::kDivide, left, right));
    case Op::kRemainder: return put(calculate(Arithmetic::kRemainder, left, right));
    case Op::kEqual: return put(equals(left, right));
    case Op::kNotEqual: {
      Result<bool> same = equals(left, right);
      if (same) *same = !*same;
      return put(std::move(same));
    }
    case Op::kLess: return ordered("<", [](int order) { return order < 0; });
    case Op::kGreater: return ordered(">", [](int order) { return order > 0; });
    case Op::kLessOrEqual: return ordered("<=", [](int order) { return order <= 0; });
    case Op::kGreaterOrEqual: return ordered(">=", [](int order) { return order >= 0; });
    default: UNREACHABLE("no such instruction");
  }
}

// --- lists ---

// Both ends are inclusive.
Machine::Next Machine::range(const Instruction& at) {
  const Value right = pop(), left = pop();
  if (left.type() != Type::kInteger || right.type() != Type::kInteger)
    return fail_at(at.line, "Invalid operands: " + std::string(name_of(left.type())) + " .. " +
                                std::string(name_of(right.type())));
  const int64_t from = left.integer(), to = right.integer();
  const uint64_t distance = to < from ? 0 : static_cast<uint64_t>(to) - static_cast<uint64_t>(from);
  if (to >= from && distance >= kItemsMax)
    return fail_at(at.line,
                   "Range of " +
                       (distance == UINT64_MAX ? "very many" : std::to_string(distance + 1)) +
                       " elements exceeds the limit of " + std::to_string(kItemsMax));
  std::vector<Value> items;
  if (to >= from) items.reserve(distance + 1);
  for (uint64_t i = 0; to >= from && i <= distance; ++i)
    items.emplace_back(static_cast<int64_t>(static_cast<uint64_t>(from) + i));
  stack_.emplace_back(std::move(items), &memory_);
  return Next::kOn;
}

Machine::Next Machine::make_list(const Instruction& at) {
  const bool is_object = at.op == Op::kObject;
  const size_t values = at.a * (is_object ? 2 : 1);
  std::vector<std::string> names;
  std::vector<Value> items;
  items.reserve(at.a);
  for (size_t i = stack_.size() - values; i < stack_.size(); ++i) {
    if (is_object) names.push_back(stack_[i++].text());
    items.push_back(std::move(stack_[i]));
  }
  around_.work += values;
  stack_.resize(stack_.size() - values);
  stack_.push_back(is_object ? Value(std::move(names), std::move(items), &memory_)
                             : Value(std::move(items), &memory_));
  if (stack_.back().depth() > Value::kDepthMax)
    return fail_at(at.line, "Arrays and objects nest at most 64 deep");
  return Next::kOn;
}

Machine::Next Machine::index(const Instruction& at) {
  const Value place = pop(), list = pop();
  if (list.type() == Type::kObject && place.type() == Type::kText) {
    around_.work += list.names().size() / kNamesAStep;
    const Value* found = list.member(place.text());
    stack_.push_back(found ? *found : Value());
    return Next::kOn;
  }
  if (list.type() != Type::kArray)
    return fail_at(at.line,
                   "Expected an array before [ ], found " + std::string(name_of(list.type())));
  const size_t count = list.items().size();
  if (place.type() != Type::kInteger || place.integer() < 0 ||
      static_cast<uint64_t>(place.integer()) >= count)
    return fail_at(
        at.line,
        "Index must be between 0 and " + std::to_string(count) + " (not included). Found: " +
            (place.type() == Type::kInteger ? text_of(place) : std::string(name_of(place.type()))));
  stack_.push_back(list.items()[static_cast<size_t>(place.integer())]);
  return Next::kOn;
}

Machine::Next Machine::member(const Instruction& at) {
  const Value object = pop();
  const std::string& name = program_.names[at.a];
  if (object.type() != Type::kObject)
    return fail_at(at.line, "Expected an object before ." + name + ", found " +
                                std::string(name_of(object.type())));
  around_.work += object.names().size() / kNamesAStep;
  const Value* found = object.member(name);
  stack_.push_back(found ? *found : Value());
  return Next::kOn;
}

// On the stack: the array, and which item is next.
Machine::Next Machine::each(const Instruction& at) {
  const Value& list = stack_[stack_.size() - 2];
  if (list.type() != Type::kArray) return fail_at(at.line, "FOR expression is not iterable");
  const auto place = static_cast<size_t>(stack_.back().integer());
  if (place == list.items().size()) {
    stack_.resize(stack_.size() - 2);
    next_ = at.a;
    return Next::kOn;
  }
  Value item = list.items()[place];
  stack_.back() = Value(static_cast<int64_t>(place + 1));
  stack_.push_back(std::move(item));
  return Next::kOn;
}

// --- functions ---

Machine::Next Machine::call(const Instruction& at) {
  const Function& function = functions()[at.a];
  const std::span<const Value> arguments(stack_.data() + (stack_.size() - at.b), at.b);
  Result<Value> value = function.call(arguments, around_);
  if (!value) return fail_at(at.line, value.error().text);
  stack_.resize(stack_.size() - at.b);
  stack_.push_back(*std::move(value));
  return Next::kOn;
}

Machine::Next Machine::call_own(const Instruction& at) {
  const OwnFunction& function = program_.functions[at.a];
  if (stack_.size() > kStackMax)
    return fail_at(at.line, "Calls of functions keep more than " + std::to_string(kStackMax) +
                                " values, the last one '" + function.name + "'");
  if (frames_.size() >= kCallsMax)
    return fail_at(at.line, "Functions call each other more than " + std::to_string(kCallsMax) +
                                " deep, the last one '" + function.name + "'");
  frames_.push_back({&function, next_, stack_.size() - function.parameters});
  stack_.resize(frames_.back().base + function.variables.size(), unset());
  next_ = function.begin;
  return Next::kOn;
}

// --- commands ---

Result<Machine::Next> Machine::carry_out(const Instruction& at) {
  const Command& command = program_.commands[at.a];
  const std::span<const Value> values(stack_.data() + (stack_.size() - command.values),
                                      command.values);
  auto key = command.computed_key != 0 ? computed_key(command, values[command.computed_key - 1])
                                       : key_of(command, parameters_);
  if (!key) return fail_with(std::move(key.error().text));
  if (command.key.is_parameter) around_.work += parameters_.size() / kNamesAStep;
  for (const Value& value : values) count(value);
  auto done = commands_.carry_out(command, *key, values);
  if (!done) {
    const ErrorCode code = done.error().code;
    if (code != ErrorCode::kInvalid && code != ErrorCode::kTooLarge)
      return fail(std::move(done.error()));
    const Next stop = fail_at(command.line, done.error().text);
    outcome_.cause = done.error().reason;
    return stop;
  }
  stack_.resize(stack_.size() - command.values);
  using What = Command::What;
  if (command.what == What::kRequire) return Next::kOn;
  outcome_ = *std::move(done);
  result_.reset();
  for (const Item& item : outcome_.items)
    around_.work += 1 + (item.value ? item.value->size() / kBytesAStep : 0);
  if (is_failure(outcome_.kind)) {
    if (outcome_.kind == Kind::kInvalidInput && outcome_.reason.empty())
      outcome_.reason = at_line("The time to live is negative", command.line);
    end_ = End::kRolledBack;
    return Next::kStop;
  }
  switch (command.what) {
    case What::kSet: was_set_ = outcome_.kind == Kind::kSet; break;
    case What::kGet:
    case What::kExists: was_found_ = outcome_.kind != Kind::kDoesNotExist; break;
    case What::kBucket:
    case What::kPrefix: was_found_ = !outcome_.items.empty(); break;
    case What::kDelete: was_deleted_ = outcome_.kind == Kind::kDeleted; break;
    case What::kExtend: was_extended_ = outcome_.kind == Kind::kExtended; break;
    default: break;
  }
  if (command.what == What::kGet && command.ttl != 0) was_extended_ = was_found_;
  if (command.lets) stack_.push_back(value_of(command, outcome_, memory_));
  return Next::kOn;
}

Machine::Next Machine::was(const Instruction& at) {
  struct LastCommand {
    std::string_view name;
    const std::optional<bool>& did;
  };
  const LastCommand all[] = {{"SET", was_set_},
                             {"FOUND", was_found_},
                             {"DELETED", was_deleted_},
                             {"EXTENDED", was_extended_}};
  const LastCommand& last = all[at.b];
  if (!last.did)
    return fail_at(at.line, "Invalid NOT " + std::string(last.name) +
                                " expression: no such command precedes it");
  stack_.emplace_back(*last.did);
  return Next::kOn;
}

Result<> Machine::set_outcome(const Value& value) {
  outcome_ = {};
  size_t bytes = 0;
  const auto put = [&](const Value& each) -> Result<> {
    std::string text = text_of(each);
    if (each.depth() > 0) RETURN_IF_ERROR(put_json(each, text, kAnswerBytesMax));
    bytes += text.size() + kAnswerItemBytes;
    outcome_.items.push_back(
        {.value = std::move(text), .revision = each.revision, .expires_ms = each.expires_ms});
    if (bytes <= kAnswerBytesMax) return {};
    return too_long_answer();
  };
  if (value.type() != Type::kArray) return put(value);
  for (const Value& item : value.items()) RETURN_IF_ERROR(put(item));
  return {};
}

Result<> Machine::check_answer() const {
  size_t bytes = 0;
  for (const Item& item : outcome_.items)
    bytes += kAnswerItemBytes + (item.key ? item.key->size() : 0) +
             (item.value ? item.value->size() : 0);
  if (bytes <= kAnswerBytesMax) return {};
  return too_long_answer();
}

Result<Machine::Next> Machine::sleep(const Instruction& at) {
  const Value value = pop();
  if (value.type() != Type::kInteger || value.integer() < 0 || value.integer() > kSleepMsMax)
    return fail_at(at.line,
                   "Invalid SLEEP duration: expected an integer, 0 to " +
                       std::to_string(kSleepMsMax) + " milliseconds, found " +
                       (value.is_number() ? text_of(value) : std::string(name_of(value.type()))));
  RETURN_IF_ERROR(commands_.sleep(value.integer()));
  commands_.set_time(around_);
  return Next::kOn;
}

}  // namespace kahuna::script
