#include "kahuna/gateway/redis/lua/cost.h"

#include <algorithm>
#include <bit>
#include <climits>
#include <cstring>

#include "kahuna/gateway/redis/lua/limits.h"

namespace kahuna::gateway::redis::lua {
namespace {

static_assert(LUA_VERSION_NUM == 501 && sizeof(void*) == 8);

// The leading fields of Lua's structures.
struct RawString {
  const RawString* next;
  uint8_t type, marked, reserved;
  uint32_t hash;
  size_t size;
  std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};
struct RawTable;
struct RawFunction;
struct RawValue {
  union {
    const RawString* string;
    const RawTable* table;
    const RawFunction* function;
    double number;
    int truth;
    uint64_t bits;
  };
  int type;
};
struct RawNode {
  RawValue value, key;
  const RawNode* next;
};
struct RawTable {
  const void* next;
  uint8_t type, marked, flags, nodes_log2;
  const RawTable* metatable;
  const RawValue* array;
  const RawNode* nodes;
  const void *last_free, *gray;
  int array_size;
  size_t node_count() const { return size_t{1} << nodes_log2; }
};
struct RawCode {
  const void* next;
  uint8_t type, marked;
  const RawValue* constants;
};
struct RawFunction {
  const void* next;
  uint8_t type, marked, is_c, upvalue_count;
  const void* gray;
  const RawTable* globals;
  const RawCode* code;
};
struct RawFrame {
  const RawValue *base, *function;
};
struct RawStrings {
  const RawString* const* buckets;
  uint32_t count;
  int bucket_count;
};
struct RawState {
  const void* next;
  uint8_t type, marked, status;
  const RawValue *top, *base;
  const RawStrings* strings;
  const RawFrame* frame;
  const uint32_t* next_instruction;
};

enum Opcode : uint8_t {
  kGetGlobal = 5,
  kGetTable = 6,
  kSetGlobal = 7,
  kSetTable = 9,
  kSelf = 11,
  kAdd = 12,
  kSubtract = 13,
  kMultiply = 14,
  kDivide = 15,
  kModulo = 16,
  kPower = 17,
  kNegate = 18,
  kLength = 20,
  kConcat = 21,
  kLess = 24,
  kLessOrEqual = 25,
  kCall = 28,
  kTailCall = 29,
  kReturn = 30,
  kForPrepare = 32,
  kForIterate = 33,
  kVararg = 37,
};

const RawState& raw(lua_State* vm) {
  return *reinterpret_cast<const RawState*>(vm);
}
const RawValue& raw_at(lua_State* vm, int index) {
  return raw(vm).base[index - 1];
}

RawValue raw_number(double number) {
  RawValue value{};
  value.number = number;
  value.type = LUA_TNUMBER;
  return value;
}

bool is_same_key(const RawValue& a, const RawValue& b) {
  if (a.type != b.type) return false;
  if (a.type == LUA_TNUMBER) return a.number == b.number;
  return a.type == LUA_TBOOLEAN ? a.truth == b.truth : a.bits == b.bits;
}

size_t first_node(const RawTable& table, const RawValue& key) {
  const size_t mask = table.node_count() - 1;
  switch (key.type) {
    case LUA_TSTRING: return key.string->hash & mask;
    case LUA_TBOOLEAN: return key.truth & mask;
    case LUA_TNUMBER:
      return key.number == 0 ? 0 : static_cast<uint32_t>(key.bits + (key.bits >> 32)) % (mask | 1);
    default: return static_cast<uint32_t>(key.bits) % (mask | 1);
  }
}

struct Slot {
  const RawValue* value = nullptr;  // null: the table lacks the key
  size_t position = 0;              // in the order of lua_next()
  uint64_t steps = 1;
  bool has_value() const { return value != nullptr && value->type != LUA_TNIL; }
};

Slot find_slot(const RawTable& table, const RawValue& key) {
  Slot slot;
  if (key.type == LUA_TNIL) return slot;
  if (key.type == LUA_TNUMBER && key.number >= 1 && key.number <= table.array_size &&
      key.number == static_cast<int>(key.number)) {
    slot.position = static_cast<size_t>(key.number) - 1;
    slot.value = table.array + slot.position;
    return slot;
  }
  for (const RawNode* node = table.nodes + first_node(table, key); node; node = node->next) {
    ++slot.steps;
    if (!is_same_key(node->key, key)) continue;
    slot.value = &node->value;
    slot.position = table.array_size + (node - table.nodes);
    break;
  }
  return slot;
}

// Follows the chain of `event`, which is "__index" or "__newindex", through at most 100 tables.
uint64_t access_steps(lua_State* vm, const RawTable* table, RawValue key, const char* event) {
  uint64_t steps = 0;
  for (int depth = 0; depth < 100; ++depth) {
    const Slot slot = find_slot(*table, key);
    steps += slot.steps;
    if (slot.has_value() || table->metatable == nullptr) break;
    lua_pushstring(vm, event);
    const Slot handler = find_slot(*table->metatable, raw(vm).top[-1]);
    lua_pop(vm, 1);
    steps += handler.steps;
    if (!handler.has_value() || handler.value->type != LUA_TTABLE) break;
    table = handler.value->table;
  }
  return steps;
}

uint64_t access_steps(lua_State* vm, const RawValue& object, RawValue key, const char* event) {
  return object.type == LUA_TTABLE ? access_steps(vm, object.table, key, event) : 4;
}

// Lua doubles an index until it finds nil. If the index overflows, Lua counts from 1 instead.
uint64_t border_steps(const RawTable& table) {
  const uint64_t bisection = std::bit_width(static_cast<unsigned>(table.array_size)) / 2 + 1;
  if (table.array_size > 0 && table.array[table.array_size - 1].type == LUA_TNIL) return bisection;
  uint64_t steps = 0;
  for (int64_t item = int64_t{table.array_size} + 1; item < INT_MAX - 2; item *= 2) {
    const Slot slot = find_slot(table, raw_number(static_cast<double>(item)));
    steps += 2 * slot.steps;
    if (!slot.has_value()) return steps;
  }
  return steps + table.array_size + table.node_count();
}

// strtod() reads a string only as far as it looks like a number.
uint64_t numeral_steps(const RawValue& value) {
  if (value.type != LUA_TSTRING) return 0;
  if (value.string->size < 32) return 4;
  const char* const text = value.string->text().data();
  if (std::strchr("0123456789+-. \t\n\v\f\rnN", text[0]) == nullptr) return 4;
  if (text[0] == 'n' || text[0] == 'N')
    return value.string->size > 3 && text[3] == '(' ? value.string->size : 4;
  return 4 + std::strspn(text, "0123456789abcdefABCDEFxXpP+-. \t\n\v\f\r");
}

uint64_t concat_steps(const RawValue* first, const RawValue* last) {
  uint64_t steps = 8;
  for (const RawValue* value = first; value <= last; ++value)
    steps +=
        value->type == LUA_TSTRING ? 1 + value->string->size / kBytesPerStep : kNumberTextSteps;
  return steps;
}

}  // namespace

bool has_known_layout(lua_State* vm) {
  lua_createtable(vm, 3, 4);
  const int index = lua_gettop(vm);
  lua_pushliteral(vm, "new key");
  const RawValue* const values = &raw_at(vm, index);
  const bool is_known = raw(vm).top == values + 2 && values[0].type == LUA_TTABLE &&
                        values[0].table->array_size == 3 && values[0].table->node_count() == 4 &&
                        values[1].type == LUA_TSTRING && values[1].string->text() == "new key" &&
                        bucket_length(vm, values[1].string, sizeof(RawString) + 8) > 0;
  lua_pop(vm, 2);
  return is_known;
}

uint64_t instruction_steps(lua_State* vm, uint64_t string_steps) {
  const RawState& state = raw(vm);
  const RawFunction& function = *state.frame->function->function;
  const RawValue* const constants = function.code->constants;
  const RawValue* const base = state.base;
  const uint32_t code = state.next_instruction[-1];
  const uint32_t a = code >> 6 & 0xff, b = code >> 23, c = code >> 14 & 0x1ff;
  const auto operand = [&](uint32_t field) -> const RawValue& {
    return field >= 256 ? constants[field - 256] : base[field];
  };
  switch (code & 0x3f) {
    case kGetGlobal: return access_steps(vm, function.globals, constants[code >> 14], "__index");
    case kSetGlobal: return access_steps(vm, function.globals, constants[code >> 14], "__newindex");
    case kGetTable:
    case kSelf: return access_steps(vm, base[b], operand(c), "__index");
    case kSetTable: return 1 + access_steps(vm, base[a], operand(b), "__newindex");
    case kAdd:
    case kSubtract:
    case kMultiply:
    case kDivide:
    case kModulo: return 1 + 4 * (numeral_steps(operand(b)) + numeral_steps(operand(c)));
    case kPower: return 6 + 4 * (numeral_steps(operand(b)) + numeral_steps(operand(c)));
    case kNegate: return 1 + 4 * numeral_steps(base[b]);
    case kForPrepare:
      return 1 + numeral_steps(base[a]) + numeral_steps(base[a + 1]) + numeral_steps(base[a + 2]);
    case kLength: return base[b].type == LUA_TTABLE ? border_steps(*base[b].table) : 1;
    case kConcat: return string_steps + concat_steps(base + b, base + c);
    case kLess:
    case kLessOrEqual:
      if (operand(b).type != LUA_TSTRING || operand(c).type != LUA_TSTRING) return 1;
      return comparison_steps(operand(b).string->text(), operand(c).string->text());
    case kCall:
    case kTailCall:
    case kForIterate: return 3;
    case kReturn: return 5;
    case kVararg: return 1 + (base - state.frame->function);
    default: return 1;
  }
}

uint64_t argument_steps(lua_State* vm, int index) {
  uint64_t steps = 0;
  for (const RawValue* value = &raw_at(vm, index); value < raw(vm).top; ++value)
    steps += 1 + numeral_steps(*value);
  return steps;
}

// Lua calls strcoll() and strlen() once for each zero byte of the common prefix.
uint64_t comparison_steps(std::string_view a, std::string_view b) {
  constexpr size_t kPieceBytes = 64;
  uint64_t steps = 3;
  for (size_t at = 0; at < std::min(a.size(), b.size()); at += kPieceBytes) {
    const std::string_view piece = a.substr(at, kPieceBytes);
    steps += piece.contains('\0') ? 2 * piece.size() : 4;
    if (piece != b.substr(at, kPieceBytes)) break;
  }
  return steps;
}

uint64_t lookup_steps(lua_State* vm, int index, int key_index) {
  return find_slot(*raw_at(vm, index).table, raw_at(vm, key_index)).steps;
}

uint64_t item_steps(lua_State* vm, int index, int item) {
  return 1 + find_slot(*raw_at(vm, index).table, raw_number(item)).steps;
}

uint64_t length_steps(lua_State* vm, int index) {
  return border_steps(*raw_at(vm, index).table);
}

uint64_t next_steps(lua_State* vm, int index) {
  const RawTable& table = *raw_at(vm, index).table;
  const size_t array_size = table.array_size, end = array_size + table.node_count();
  const RawValue& key = raw(vm).top[-1];
  const Slot slot = find_slot(table, key);
  size_t first = slot.position + 1;
  if (key.type == LUA_TNIL) {
    first = 0;
  } else if (slot.value == nullptr) {
    // The collector has marked the key of a removed entry as dead. Its node is in the same chain.
    const RawNode* node = table.nodes + first_node(table, key);
    while (node->next != nullptr && node->key.bits != key.bits) node = node->next;
    first = array_size + (node - table.nodes) + 1;
  }
  size_t at = first;
  while (at < array_size && table.array[at].type == LUA_TNIL) ++at;
  while (at >= array_size && at < end && table.nodes[at - array_size].value.type == LUA_TNIL) ++at;
  return 4 + 2 * slot.steps + (at - first);
}

uint64_t bucket_length(lua_State* vm, const void* block, size_t size) {
  if (size <= sizeof(RawString)) return 0;
  const auto* const string = static_cast<const RawString*>(block);
  if (string->type != LUA_TSTRING || string->size != size - sizeof(RawString) - 1) return 0;
  // Other blocks can look like a string, but only a new string heads its bucket.
  const RawStrings& strings = *raw(vm).strings;
  const RawString* entry = strings.buckets[string->hash & (strings.bucket_count - 1)];
  if (entry != string) return 0;
  uint64_t length = 0;
  for (; entry != nullptr; entry = entry->next) ++length;
  return length;
}

}  // namespace kahuna::gateway::redis::lua
