#include "kahuna/cli/output/script_outcome.h"

#include <fmt/format.h>

#include "kahuna/cli/output/exit_status.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"
#include "kahuna/text/encoding.h"
#include "runtime/reason.h"

namespace kahuna::cli {
namespace {

using Kind = client::ScriptOutcome::Kind;
using Item = client::ScriptOutcome::Item;

std::string to_json(const Item& item) {
  Object out;
  if (item.key) out.text_or_bytes("key", *item.key);
  item.value ? out.text_or_bytes("value", *item.value) : out.null("value");
  if (item.revision >= 0) out.number("revision", item.revision);
  if (item.expires_ms > 0) out.number("expires_ms", item.expires_ms);
  return out.take();
}

Object to_json(const client::ScriptOutcome& outcome) {
  const std::string reason = reason_of(outcome);
  std::vector<std::string> values;
  for (const Item& item : outcome.items) values.push_back(to_json(item));
  Object out;
  out.text("kind", name_of(outcome.kind)).list("values", std::move(values));
  reason.empty() ? out.null("reason") : out.text("reason", reason);
  if (outcome.cause != Reason::kNone) out.text("cause", name_of(outcome.cause));
  if (outcome.thrown) out.text_or_bytes("thrown", *outcome.thrown);
  return out.truth("replayed", outcome.replayed);
}

}  // namespace

std::string_view name_of(Kind kind) {
  switch (kind) {
    case Kind::kSet: return "set";
    case Kind::kNotSet: return "not-set";
    case Kind::kExtended: return "extended";
    case Kind::kGet: return "get";
    case Kind::kDeleted: return "deleted";
    case Kind::kExists: return "exists";
    case Kind::kErrored: return "errored";
    case Kind::kInvalidInput: return "invalid-input";
    case Kind::kAborted: return "aborted";
    case Kind::kDoesNotExist: return "does-not-exist";
  }
  return "unknown";
}

int status_of(const client::ScriptOutcome& outcome) {
  switch (outcome.kind) {
    case Kind::kNotSet:
    case Kind::kDoesNotExist: return kNegative;
    case Kind::kErrored:
    case Kind::kInvalidInput: return kUsage;
    case Kind::kAborted: return outcome.can_succeed ? kUnavailable : kNegative;
    default: return kSuccess;
  }
}

std::string reason_of(const client::ScriptOutcome& outcome) {
  if (!outcome.reason.empty()) return outcome.reason;
  switch (outcome.kind) {
    case Kind::kNotSet:
      return outcome.items.empty()
                 ? "not written: a condition did not hold"
                 : fmt::format("not written: a condition did not hold; the key is at revision {}",
                               outcome.items[0].revision);
    case Kind::kDoesNotExist: return "there is no such key";
    case Kind::kErrored: return "the script failed";
    case Kind::kInvalidInput: return "a command has an invalid argument, such as a time below 0";
    case Kind::kAborted: return "the script was not committed";
    default: return "";
  }
}

void print_warning(const std::string& warning) {
  if (!warning.empty()) console::print_error("kahuna: warning: {}\n", text::printable(warning));
}

void print_outcome(const client::ScriptOutcome& outcome, Form form) {
  print_warning(outcome.warning);
  if (form == Form::kJson) return print_json(to_json(outcome));
  const bool is_list = outcome.items.size() > 1;
  for (const Item& item : outcome.items) {
    if (!item.value) continue;
    if (form == Form::kInteractive && is_list && item.key)
      console::write(console::listed(*item.key) + "\t");
    console::write((is_list ? console::listed_value(*item.value) : *item.value) + "\n");
  }
  // The same as the verb `exists`.
  if (outcome.kind == Kind::kExists) console::write("yes\n");
  if (form == Form::kPlain || outcome.items.empty() || outcome.items[0].value) return;
  if (outcome.kind == Kind::kSet) console::print("revision {}\n", outcome.items[0].revision);
  if (outcome.kind == Kind::kDeleted) console::write("deleted\n");
  if (outcome.kind == Kind::kExtended) console::write("extended\n");
}

}  // namespace kahuna::cli
