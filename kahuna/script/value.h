// The values of a script: null, booleans, integers, floats, text, lists and objects. They are
// immutable. Their memory is counted, so a script cannot exceed its limit.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"
#include "runtime/memory_budget.h"

namespace kahuna::script {

// The memory of one run, within that of all runs of a node. It outlives its values.
class Memory {
 public:
  explicit Memory(size_t bytes_max, Memory* around = nullptr)
      : bytes_max_(bytes_max), around_(around) {}
  ~Memory() {
    if (around_) around_->give(used_);
  }
  Memory(const Memory&) = delete;
  void take(size_t bytes) {
    used_ += bytes;
    taken_ += bytes;
    charge.add(bytes);
    if (around_) around_->take(bytes);
  }
  void give(size_t bytes) {
    used_ -= bytes;
    charge.set(used_);
    if (around_) around_->give(bytes);
  }
  bool is_over() const {
    return used_ > bytes_max_ || (around_ && around_->is_over()) ||
           (charge.account() && !charge.admit(0));
  }
  // The refusal of the node's memory budget, if it has one.
  Result<> admitted() const {
    return charge.account() || !around_ ? charge.admit(0) : around_->admitted();
  }
  size_t used() const { return used_; }
  uint64_t taken() const { return taken_; }  // in total, since copying costs time too
  size_t bytes_max() const { return bytes_max_; }

  MemoryCharge charge;  // follows used(); its account is set before the first take()

 private:
  const size_t bytes_max_;
  Memory* const around_;
  size_t used_ = 0;
  uint64_t taken_ = 0;
};

class Value {
 public:
  enum class Type : uint8_t { kNull, kBool, kInteger, kDecimal, kText, kArray, kObject };
  static constexpr int kDepthMax = 64;  // of nested lists, whose destructors recurse

  Value() = default;
  explicit Value(bool truth) : type_(Type::kBool), integer_(truth ? 1 : 0) {}
  explicit Value(int64_t integer) : type_(Type::kInteger), integer_(integer) {}
  explicit Value(double decimal) : type_(Type::kDecimal), decimal_(decimal) {}
  // `memory` null: a constant of the program.
  Value(std::string text, Memory* memory);
  Value(std::vector<Value> items, Memory* memory);
  // As many names as items.
  Value(std::vector<std::string> names, std::vector<Value> items, Memory* memory);

  Type type() const { return type_; }
  bool is_null() const { return type_ == Type::kNull; }
  bool is_number() const { return type_ == Type::kInteger || type_ == Type::kDecimal; }
  bool truth() const { return integer_ != 0; }
  int64_t integer() const { return integer_; }
  double decimal() const {
    return type_ == Type::kInteger ? static_cast<double>(integer_) : decimal_;
  }
  const std::string& text() const;
  const std::vector<Value>& items() const;
  const std::vector<std::string>& names() const;  // of an object
  int depth() const;                              // 0: no list
  // Null: there is no such member.
  const Value* member(std::string_view name) const;

  // The metadata of the key that was read; -1 and 0 for a computed value.
  int64_t revision = -1;
  int64_t expires_ms = 0;  // since 1970; 0: never

 private:
  struct Held;
  Type type_ = Type::kNull;
  union {
    int64_t integer_ = 0;
    double decimal_;
  };
  std::shared_ptr<const Held> held_;
};

// For messages: "a number", "a text".
std::string_view name_of(Value::Type type);

// As numbers are stored: 42, 1.5, 1E+20.
std::string text_of(double decimal);
// As it is stored and returned. Not of lists.
std::string text_of(const Value& value);

// Parses a number; false: the text is none.
bool read_number(std::string_view text, Value& number);

// Appends JSON. Errors: it exceeds `bytes_max`, or has a number or text that JSON cannot represent.
Result<> put_json(const Value& value, std::string& out, size_t bytes_max);
Result<Value> read_json(std::string_view text, Memory& memory);

// Operators. The error's text says what is wrong, without a source position. `text_max`: the
// longest text that it may make.
Result<Value> add(const Value& a, const Value& b, size_t text_max, Memory& memory);
enum class Arithmetic : uint8_t { kSubtract, kMultiply, kDivide, kRemainder };
Result<Value> calculate(Arithmetic what, const Value& a, const Value& b);
Result<bool> equals(const Value& a, const Value& b);
// Below 0: a comes first.
Result<int> compare(const Value& a, const Value& b, std::string_view sign);

}  // namespace kahuna::script
