#include "sim/application/protocols/redis_script.h"

#include <algorithm>
#include <cctype>
#include <set>

#include "sim/application/protocols/redis_command.h"

namespace kahuna::sim {
namespace {

using LuaTokens = std::span<const std::string_view>;

// The length of the name, number, string, comment or single character at the front.
size_t lua_token_bytes(std::string_view source) {
  if (source.starts_with("--[[")) return std::min(source.find("]]"), source.size()) + 2;
  if (source.starts_with("--")) return source.find('\n');
  size_t end = 0;
  if (source[0] == '\'' || source[0] == '"') {
    for (end = 1; end < source.size() && source[end] != source[0];)
      end += source[end] == '\\' ? 2 : 1;
    return end + 1;
  }
  const auto is_of_name = [](unsigned char c) { return std::isalnum(c) || c == '_' || c == '.'; };
  while (end < source.size() && is_of_name(source[end])) ++end;
  return std::max<size_t>(end, 1);
}

std::vector<std::string_view> lua_tokens(std::string_view source) {
  std::vector<std::string_view> tokens;
  while (!source.empty()) {
    const std::string_view token = source.substr(0, lua_token_bytes(source));
    source.remove_prefix(token.size());
    if (!token.starts_with("--") && !std::isspace(static_cast<unsigned char>(token[0])))
      tokens.push_back(token);
  }
  return tokens;
}

// Takes "(...)" from the front. The arguments are their source, without blanks and quotes.
RedisCommand take_lua_call(LuaTokens& tokens) {
  constexpr size_t kTokensMax = 100;  // keeps nested calls linear
  std::vector<std::string> words(1);
  size_t end = 1;
  for (int depth = 1; end < std::min(tokens.size(), kTokensMax) && depth > 0; ++end) {
    const std::string_view token = tokens[end];
    depth += (token == "(") - (token == ")");
    if (depth == 1 && token == ",")
      words.emplace_back();
    else if (token[0] == '\'' || token[0] == '"')
      words.back() += token.substr(1, token.size() - 2);
    else if (depth > 0)
      words.back() = words.size() == 1 ? "?" : std::move(words.back()).append(token);
  }
  tokens = tokens.subspan(end);
  return RedisCommand(std::vector<std::string_view>(words.begin(), words.end()));
}

class ScriptScanner {
 public:
  RedisScript scan(LuaTokens tokens) {
    for (size_t i = 0; i < tokens.size(); ++i) {
      const LuaTokens rest = tokens.subspan(i + 1);
      const std::string_view next = rest.empty() ? "" : rest[0];
      if (tokens[i] == "return") on_return(next);
      // Functions run in another order than their source.
      if (tokens[i] == "function") may_refuse_late_ = true;
      if (tokens[i] == "redis") writes_ = may_refuse_late_ = true;
      if (!callers_.contains(tokens[i])) continue;
      if (next == "(")
        on_call(rest, i > 0 && tokens[i - 1] == "return");
      else if (i >= 2 && tokens[i - 1] == "=")
        callers_.insert(tokens[i - 2]);
      else
        writes_ = may_refuse_late_ = true;
    }
    if (!writes_ && !script_.sets_expiry) script_.effect = CallEffect::kNone;
    if (!writes_ && script_.sets_expiry && reads_) script_.effect = CallEffect::kRenewal;
    script_.refuses_before_writing = refuses_ && !may_refuse_late_ && !lacks_return_;
    return std::move(script_);
  }

 private:
  void on_return(std::string_view value) {
    lacks_return_ = false;
    if (!writes_ && !script_.sets_expiry)
      refuses_ |= is_among(value, "0 nil false");
    else
      may_refuse_late_ |= !is_among(value, "1 true # {");
  }

  void on_call(LuaTokens tokens, bool is_returned) {
    const RedisCommand command = take_lua_call(tokens);
    if (script_.summary.size() < kShownListBytes && names_.insert(command.name).second)
      add_item(script_.summary, brief(command.name), ", ");
    if (command.is("GET")) note_comparison(command, tokens);
    if (command.is_read()) {
      reads_ = true;
      return;
    }
    const bool is_attempt = is_returned && !writes_ && command.is("SET") && command.has("NX", 2);
    refuses_ |= is_attempt;
    may_refuse_late_ |= is_returned && !is_attempt;
    lacks_return_ = !is_returned;
    const bool sets_with_expiry = command.is("SET") && command.has("EX PX", 2);
    const bool keeps_value =
        sets_with_expiry && checked_ == std::pair(command.args[0], command.args[1]);
    script_.sets_expiry |= command.is_expire() || sets_with_expiry || command.is("SETEX PSETEX");
    writes_ |= !command.is_expire() && !keeps_value;
  }

  // redlock prolongs with SET, after `if redis.call("get", key) ~= ARGV[1] then return`.
  void note_comparison(const RedisCommand& get, LuaTokens after) {
    if (after.size() < 8 || after[1] != "=" || after[2] != "ARGV" || after[6] != "then") return;
    if (after[0] == "=" || (after[0] == "~" && after[7] == "return"))
      checked_ = {std::string(get.arg(0)), "ARGV[" + std::string(after[4]) + "]"};
  }

  RedisScript script_;
  std::set<std::string_view> callers_ = {"redis.call", "redis.pcall", "server.call",
                                         "server.pcall"};
  std::set<std::string> names_;
  std::pair<std::string, std::string> checked_;  // a key, and the value that it must have
  bool reads_ = false, writes_ = false;          // a write changes more than an expiry
  bool refuses_ = false, may_refuse_late_ = false;
  bool lacks_return_ = false;  // since the last write; the script then returns nil
};

}  // namespace

RedisScript summarize_script(std::string_view source) {
  RedisScript script = ScriptScanner().scan(lua_tokens(source));
  if (script.summary.empty()) script.summary = brief(source);
  return script;
}

}  // namespace kahuna::sim
