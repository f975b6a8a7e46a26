// The exported form of a history: docs/reference/history-format.md.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <optional>

#include "kahuna/console/setting.h"
#include "runtime/check.h"
#include "sim/history/history.h"
#include "sim/history/history_fields.h"
#include "sim/history/json.h"
#include "sim/history/steps.h"
#include "sim/history/family_description.h"

namespace kahuna::sim {
namespace {

// --- writing ---

void add_value(std::string& out, ValueId value) {
  if (value == kNothing)
    out += "null";
  else if (value == kGarbage)
    out += "\"garbage\"";
  else
    out += std::to_string(value);
}

constexpr std::string_view kTransaction = "txn";

std::string_view function_name(const Operation& op) {
  if (op.is_transaction()) return kTransaction;
  if (op.family) return op.family->function_of(op);
  switch (op.function) {
    case Function::kWrite: {
      const WriteConditions& c = op.conditions;
      return c.if_absent || c.if_exists || c.compare_value || c.compare_revision ? "cas" : "write";
    }
    case Function::kDelete: return "delete";
    case Function::kRead: return "read";
    case Function::kExists: return "exists";
    case Function::kScan: return "scan";
  }
  UNREACHABLE("function");
}

// Up to the value.
void add_head(std::string& out, const History& history, const Operation& op,
              std::string_view type) {
  out +=
      fmt::format(R"({{"process":{},"type":"{}","f":"{}",)", op.process, type, function_name(op));
  if (!op.is_transaction()) {
    out += R"("key":)";
    add_json_text(out, history.text(op.key));
    out += ',';
  }
  out += R"("value":)";
}

void add_conditions(std::string& out, const WriteConditions& c) {
  if (c.if_absent) out += R"(,"if_absent":true)";
  if (c.if_exists) out += R"(,"if_exists":true)";
  if (c.compare_value) {
    out += R"(,"if_value":)";
    add_value(out, c.value);
  }
  if (c.compare_revision) out += fmt::format(R"(,"if_revision":{})", c.revision);
}

// The fields that hold Operation::argument and Operation::value in the lines of a family.
struct FamilyFields {
  std::string_view function;
  std::string_view argument = "value", value = "written";
  bool returns_number = false;  // Reply::value is any number, and no ValueId
};
constexpr std::array kFamilyFields{FamilyFields{.function = "add", .returns_number = true},
                                   FamilyFields{.function = "count", .returns_number = true},
                                   FamilyFields{.function = "invoice", .returns_number = true},
                                   FamilyFields{.function = "audit-invoices", .returns_number = true},
                                   FamilyFields{"next", "value", "idempotency_key", true},
                                   FamilyFields{"lock", "shared", "value"},
                                   FamilyFields{"unlock", "shared", "value"},
                                   FamilyFields{"lose", "shared", "value"},
                                   FamilyFields{"put-under-lease", "lease", "value"},
                                   FamilyFields{"put-ephemeral", "argument", "value"},
                                   FamilyFields{"put-watched", "argument", "value"},
                                   FamilyFields{"event", "watch"},
                                   FamilyFields{"watch-compacted", "watch"},
                                   FamilyFields{"look", "at"}};

FamilyFields fields_of(const Operation& op) {
  const auto* found = std::ranges::find(kFamilyFields, function_name(op), &FamilyFields::function);
  return found == kFamilyFields.end() ? FamilyFields() : *found;
}

// Whether `value` holds the reply in the line of an `ok`.
bool returns_value(const Operation& op) {
  return fields_of(op).returns_number || (!op.writes && fields_of(op).value != "value");
}

// The `value` of the invocation.
void add_request_value(std::string& out, const Operation& op) {
  if (fields_of(op).value == "value") return add_value(out, op.value);
  const bool has_argument = fields_of(op).argument == "value" && (op.writes || op.argument != 0);
  out += has_argument ? std::to_string(op.argument) : "null";
}

void add_request(std::string& out, const Operation& op) {
  add_request_value(out, op);
  const FamilyFields fields = fields_of(op);
  if (fields.argument != "value" && op.argument != 0)
    out += fmt::format(R"(,"{}":{})", fields.argument, op.argument);
  if (fields.value != "value" && op.value != kNothing)
    out += fmt::format(R"(,"{}":{})", fields.value, op.value);
}

void add_reply_value(std::string& out, const Operation& op) {
  if (!op.is_ok() || !returns_value(op)) return add_request_value(out, op);
  if (!fields_of(op).returns_number) return add_value(out, op.reply.value);
  out += op.reply.done ? std::to_string(op.reply.value) : "null";
}

void add_invoke(std::string& out, const History& history, const Operation& op) {
  add_head(out, history, op, "invoke");
  if (op.is_transaction())
    add_steps(out, history, op, false);
  else if (op.family)
    add_request(out, op);
  else
    add_value(out, op.function == Function::kWrite ? op.value : kNothing);
  add_conditions(out, op.conditions);
  out += fmt::format(R"(,"time":{})", op.invoked_at.nanos());
  if (op.client != kNoClient) out += fmt::format(R"(,"client":{})", op.client);
  out += "}\n";
}

void add_page(std::string& out, const History& history, const SeenPage& page) {
  out += '[';
  for (const SeenItem& item : page.items) {
    if (out.back() != '[') out += ',';
    out += '[';
    add_json_text(out, history.text(item.key));
    out += ',';
    add_value(out, item.value);
    out += fmt::format(",{},{},{}]",
                       item.revision == kNoRevision ? "null" : std::to_string(item.revision),
                       item.stamp, item.version);
  }
  out += fmt::format(R"(],"complete":{},"after":)", page.complete);
  add_json_text(out, page.after);
}

void add_completion(std::string& out, const History& history, const Operation& op) {
  std::string_view type = op.completion == Completion::kOk     ? "ok"
                          : op.completion == Completion::kFail ? "fail"
                                                               : "info";
  add_head(out, history, op, type);
  bool ok = op.is_ok();
  if (op.is_transaction())
    add_steps(out, history, op, true);
  else if (ok && op.function == Function::kScan && !op.mutates() && op.page < history.pages().size())
    add_page(out, history, history.pages()[op.page]);
  else if (op.family)
    add_reply_value(out, op);
  else if (ok && op.function == Function::kRead)
    add_value(out, op.reply.value);
  else
    add_value(out, op.function == Function::kWrite ? op.value : kNothing);
  if (ok && !op.is_transaction() &&
      (op.family || (op.function != Function::kScan && op.function != Function::kRead)))
    out += fmt::format(R"(,"done":{})", op.reply.done);
  if (ok && op.reply.revision != kNoRevision)
    out += fmt::format(R"(,"revision":{})", op.reply.revision);
  if (ok && op.reply.stamp != kNoStamp) out += fmt::format(R"(,"stamp":{})", op.reply.stamp);
  if (ok && op.reply.version != kNoStamp) out += fmt::format(R"(,"version":{})", op.reply.version);
  if (ok && op.reply.replayed) out += R"(,"replayed":true)";
  const auto number = static_cast<OperationNumber>(&op - history.operations().data());
  if (const std::string_view note = history.note(number); !note.empty()) {
    out += R"(,"note":)";
    add_json_text(out, note);
  }
  if (!ok) {
    out += R"(,"error":)";
    add_json_text(out, name_of(op.error));
  }
  out += fmt::format(R"(,"time":{}}})", op.completed_at.nanos());
  out += '\n';
}

// --- reading ---

// The process of lines in which Jepsen tells of faults.
constexpr std::string_view kNemesis = "nemesis";

ValueId value_of(const Json* json) {
  if (!json || json->kind == Json::kNull) return kNothing;
  return json->kind == Json::kNumber ? json->number : kGarbage;
}
int64_t number_of(const Json* json, int64_t otherwise) {
  return json && json->kind == Json::kNumber ? json->number : otherwise;
}
std::string key_text(const Json& key) {
  return key.kind == Json::kText ? key.text : std::to_string(key.number);
}
bool flag_of(const Json* json) {
  return json && json->kind == Json::kBool && json->flag;
}
uint64_t stamp_of(const Json* json) {
  return json && json->kind == Json::kNumber ? json->magnitude : kNoStamp;
}

std::optional<Function> function_of(std::string_view name) {
  if (name == "write" || name == "cas") return Function::kWrite;
  if (name == "delete") return Function::kDelete;
  if (name == "read") return Function::kRead;
  if (name == "exists") return Function::kExists;
  if (name == "scan") return Function::kScan;
  return std::nullopt;
}

// nullopt: nobody has an operation of that name.
std::optional<Operation> operation_named(std::string_view name) {
  Operation op;
  if (name == kTransaction) {
    op.transaction = 0;  // which one, History will say
    return op;
  }
  if (const auto of_family = family_operation_named(name)) return of_family;
  const auto function = function_of(name);
  if (!function) return std::nullopt;
  op.function = *function;
  return op;
}

// nullopt: it is no client's number.
std::optional<uint32_t> client_of(const Json* json) {
  if (!json || json->kind == Json::kNull) return kNoClient;
  if (json->kind != Json::kNumber || json->number < 0 || json->magnitude >= kNoClient)
    return std::nullopt;
  return static_cast<uint32_t>(json->number);
}

ErrorCode error_named(std::string_view name) {
  for (int code = 1; code <= int(ErrorCode::kNotFound); ++code)
    if (name_of(static_cast<ErrorCode>(code)) == name) return static_cast<ErrorCode>(code);
  return ErrorCode::kUnknown;
}

WriteConditions conditions_of(const Json& json) {
  WriteConditions c;
  c.if_absent = flag_of(json.find("if_absent"));
  c.if_exists = flag_of(json.find("if_exists"));
  c.value = value_of(json.find("if_value"));
  c.compare_value = c.value != kNothing;
  c.revision = number_of(json.find("if_revision"), kNoRevision);
  c.compare_revision = c.revision != kNoRevision;
  return c;
}

std::optional<SeenPage> page_of(History& history, const Json& json) {
  const Json* value = json.find("value");
  if (!value || value->kind != Json::kList) return std::nullopt;
  SeenPage page;
  page.complete = flag_of(json.find("complete"));
  if (const Json* after = json.find("after")) page.after = after->text;
  for (const Json& row : value->list) {
    if (row.kind != Json::kList || row.list.size() < 2) return std::nullopt;
    SeenItem item;
    item.key = history.name(row.list[0].text);
    item.value = value_of(&row.list[1]);
    if (row.list.size() > 2) item.revision = number_of(&row.list[2], kNoRevision);
    if (row.list.size() > 3) item.stamp = stamp_of(&row.list[3]);
    if (row.list.size() > 4) item.version = stamp_of(&row.list[4]);
    page.items.push_back(item);
  }
  return page;
}

}  // namespace

std::string History::to_json_lines() const {
  struct Event {
    EventNumber number;
    OperationNumber operation;
    bool completes;
  };
  std::vector<Event> events;
  events.reserve(operations_.size() * 2);
  for (OperationNumber i = 0; i < operations_.size(); ++i) {
    events.push_back({operations_[i].invoked, i, false});
    if (operations_[i].completed) events.push_back({operations_[i].completed, i, true});
  }
  std::sort(events.begin(), events.end(),
            [](const Event& a, const Event& b) { return a.number < b.number; });
  std::string out;
  for (const Event& event : events) {
    const Operation& op = operations_[event.operation];
    event.completes ? add_completion(out, *this, op) : add_invoke(out, *this, op);
  }
  return out;
}

Result<History> History::from_json_lines(std::string_view text) {
  History history;
  std::map<int64_t, OperationNumber> open;  // by process
  size_t line_number = 0;
  while (!text.empty()) {
    size_t end = text.find('\n');
    const std::string_view line = console::trimmed(text.substr(0, end));
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    ++line_number;
    if (line.empty()) continue;
    auto bad = [&](std::string_view why) {
      return fail(ErrorCode::kInvalid, fmt::format("history line {}: {}", line_number, why));
    };
    auto json = parse_json(line);
    if (!json || json->kind != Json::kObject)
      return bad("not a JSON object; write one object a line, as 'jq -c' prints it");
    const Json* type = json->find("type");
    const Json* key = json->find("key");
    const Json* f = json->find("f");
    const Json* value = json->find("value");
    if (const Json* who = json->find("process"); who && who->text == kNemesis) continue;
    if (!type || !f || ((!key || key->kind == Json::kNull) && f->text != kTransaction))
      return bad("needs type, f and key");
    const std::optional<Operation> named = operation_named(f->text);
    if (!named) return bad("unknown f");
    if (const Result<> fits = check_fields(*json, *named); !fits) return bad(fits.error().text);
    const Function function = named->function;
    int64_t process = number_of(json->find("process"), 0);
    Time time = Time::from_nanos(number_of(json->find("time"), 0));
    if (type->text == "invoke") {
      if (open.contains(process)) return bad("this process has an operation open already");
      Operation op = *named;
      op.process = static_cast<uint32_t>(process);
      const auto client = client_of(json->find("client"));
      if (!client) return bad("client must be a number from 0 to 4294967294, or be left out");
      op.client = *client;
      if (op.is_transaction()) {
        auto steps = steps_of(history, value);
        if (!steps) return bad(steps.error().text);
        open[process] = history.invoke_transaction(op, time);
        history.set_steps(open[process], std::move(*steps));
        continue;
      }
      op.key = history.name(key_text(*key));
      if (op.family) {
        op.argument = number_of(json->find(fields_of(op).argument), op.argument);
        op.value = value_of(json->find(fields_of(op).value));
      } else if (op.function == Function::kWrite) {
        op.value = value_of(value);
      }
      op.conditions = conditions_of(*json);
      open[process] = history.invoke(op, time);
      continue;
    }
    auto found = open.find(process);
    if (found == open.end()) return bad("this process has no operation open");
    OperationNumber number = found->second;
    open.erase(found);
    const Operation& asked = history.operations_[number];
    if (asked.function != function || asked.family != named->family ||
        asked.is_transaction() != named->is_transaction())
      return bad("f differs from invoke's");
    if (asked.is_register() && key_text(*key) != history.text(asked.key))
      return bad("key differs from invoke's");
    if (asked.is_register() && function == Function::kWrite && value_of(value) != kNothing &&
        value_of(value) != asked.value)
      return bad("value differs from invoke's");
    if (asked.is_transaction()) {
      auto steps = steps_of(history, value);
      if (steps)
        steps = completed_steps(history.transactions_[asked.transaction], std::move(*steps),
                                type->text == "ok");
      if (!steps) return bad(steps.error().text);
      history.set_steps(number, std::move(*steps));
    }
    if (const Json* note = json->find("note")) history.set_note(number, note->text);
    const bool has_page = !named->family || (value && value->kind == Json::kList);
    if (type->text == "ok" && asked.is_transaction()) {
      history.complete_transaction(number, time);
    } else if (type->text == "ok" && has_page && function == Function::kScan) {
      auto page = page_of(history, *json);
      if (!page) return bad("a scan's value is a list of [key, value] or [key, value, revision]");
      history.complete_scan(number, std::move(*page), time);
    } else if (type->text == "ok") {
      Reply reply;
      reply.done = flag_of(json->find("done"));
      reply.revision = number_of(json->find("revision"), kNoRevision);
      if (asked.family ? returns_value(asked) : function == Function::kRead) reply.value = value_of(value);
      reply.stamp = stamp_of(json->find("stamp"));
      reply.version = stamp_of(json->find("version"));
      reply.replayed = flag_of(json->find("replayed"));
      history.complete_ok(number, reply, time);
    } else if (type->text == "fail" || type->text == "info") {
      const Json* error = json->find("error");
      history.complete_error(number, error ? error_named(error->text) : ErrorCode::kUnknown, time);
      Operation& op = history.operations_[number];
      Completion said = type->text == "fail" ? Completion::kFail : Completion::kInfo;
      if (op.completion != said) {
        --(said == Completion::kFail ? history.counts_.info : history.counts_.fail);
        ++(said == Completion::kFail ? history.counts_.fail : history.counts_.info);
        op.completion = said;
      }
    } else {
      return bad("type is none of invoke, ok, fail, info");
    }
  }
  return history;
}

}  // namespace kahuna::sim
