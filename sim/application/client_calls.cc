#include "sim/application/client_calls.h"

#include <algorithm>

#include "sim/application/call_text.h"

namespace kahuna::sim {
namespace {

// Takes a quoted string, or the text before the next one. `text` is not empty.
std::string_view take_part(std::string_view& text) {
  size_t end = text.find_first_of("'\"");
  if (end == 0) {
    for (end = 1; end < text.size() && text[end] != text[0];) end += text[end] == '\\' ? 2 : 1;
    ++end;
  }
  const std::string_view part = text.substr(0, end);
  text.remove_prefix(part.size());
  return part;
}

bool is_quoted(std::string_view part) {
  return part.size() >= 2 && (part[0] == '\'' || part[0] == '"');
}

// The name before the first parenthesis. Calls in C++ have the form "get KEY" or "put KEY VALUE".
std::string_view client_method(std::string_view text) {
  const std::string_view first_word = text.substr(0, text.find(' '));
  while (!text.empty() && !is_among(first_word, "get put")) {
    std::string_view part = take_part(text);
    if (is_quoted(part) || !part.contains('(')) continue;
    part = part.substr(0, part.find('('));
    return part.substr(part.find_last_of(". ") + 1);
  }
  return first_word;
}

}  // namespace

CallRequest client_request(std::string_view text) {
  CallRequest request{std::string(text)};
  const std::string_view method = client_method(text);
  if (method == "renew") request.effect = CallEffect::kRenewal;
  if (is_among(method,
               "get get_many getMany scan keys history locks poll leader lock_info lockInfo "
               "lease_info leaseInfo"))
    request.effect = CallEffect::kNone;
  while (!text.empty()) {
    const std::string_view part = take_part(text);
    if (is_quoted(part) && request.subject == 0)
      request.subject = shape_of(part);
    else if (is_quoted(part) && request.effect == CallEffect::kWrite &&
             is_token_or_time(part.substr(1, part.size() - 2)))
      continue;
    request.shape = shape_of(part, request.shape);
  }
  return request;
}

CallEffect client_effect(const CallRequest& request, CallOutcome outcome, std::string_view result) {
  if (request.effect != CallEffect::kWrite) return request.effect;
  const std::string_view method = client_method(request.text);
  // Its line heads the lines of its steps.
  if (method == "transaction") return CallEffect::kWrite;
  const bool is_refused =
      result == "the condition does not hold" ||
      (is_among(method, "acquire lock delete") && is_among(result, "False false None null"));
  return outcome == CallOutcome::kFailed || is_refused ? CallEffect::kNone : CallEffect::kWrite;
}

}  // namespace kahuna::sim
