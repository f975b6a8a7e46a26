// The scripts and answers that were recorded from Kahuna for .NET: recorded.jsonl, a line each. `ours` says where
// this one answers otherwise on purpose.
#pragma once

#include <boost/json.hpp>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include "kahuna/script/machine.h"

namespace kahuna::script::testing {

struct Recorded {
  int line = 0;
  std::string moment;  // names the present, and asks nothing
  int64_t offset_ms = 0;
  std::string script;
  std::vector<Parameter> parameters;
  bool is_script = false;
  // Or a plain write or read of a key.
  std::string key, value;
  bool writes = false;
  boost::json::object answer;
  int wait_ms = 0;
};

inline std::string text_in(const boost::json::value* json) {
  if (!json || json->is_null()) return {};
  if (json->is_object()) return std::string(json->as_object().at("$text").as_string());
  return json->is_string() ? std::string(json->as_string()) : boost::json::serialize(*json);
}

inline std::vector<Recorded> read_recorded(const std::string& path) {
  std::vector<Recorded> all;
  std::ifstream file(path);
  int number = 0;
  for (std::string text; std::getline(file, text);) {
    const boost::json::object line = boost::json::parse(text).as_object();
    Recorded each{.line = ++number};
    if (const auto* moment = line.if_contains("now")) {
      each.moment = "$" + text_in(moment);
      each.offset_ms = line.at("offset_ms").as_int64();
      all.push_back(std::move(each));
      continue;
    }
    const auto body = line.contains("body") ? line.at("body").as_object() : boost::json::object();
    each.answer = line.at(line.contains("ours") ? "ours" : "answer").as_object();
    if (const auto* wait = line.if_contains("wait_ms"))
      each.wait_ms = static_cast<int>(wait->as_int64());
    const std::string_view request = line.at("request").as_string();
    each.is_script = request.ends_with("try-execute-tx-script");
    if (each.is_script) {
      each.script = text_in(body.if_contains("script"));
      if (const auto* parameters = body.if_contains("parameters"))
        for (const auto& one : parameters->as_array())
          each.parameters.push_back(
              {text_in(&one.as_object().at("key")), text_in(&one.as_object().at("value"))});
    } else {
      each.key = text_in(&body.at("key"));
      each.value = text_in(body.if_contains("value"));
      each.writes = request.ends_with("try-set");
    }
    all.push_back(std::move(each));
  }
  return all;
}

inline void replace_all(std::string& text, const std::string& from, const std::string& to) {
  for (size_t at = 0; !from.empty() && (at = text.find(from, at)) != std::string::npos;
       at += to.size())
    text.replace(at, from.size(), to);
}

// What is wrong with the outcome; "" when it is as recorded. A time counts as one of any value.
inline std::string differs(const boost::json::object& want, const Outcome& got) {
  const auto kind = static_cast<int64_t>(got.kind);
  if (want.at("type").as_int64() != kind)
    return "kind " + std::to_string(kind) + " (" + got.reason + ")";
  if (is_failure(got.kind)) {
    if (want.contains("reason") && got.reason.empty()) return "no reason";
    const std::string reason = text_in(want.if_contains("reason"));
    const bool syntax =
        reason.starts_with("Syntax error") || reason.starts_with("Unexpected character");
    if (syntax && !got.reason.starts_with("Syntax error"))
      return "not told as a syntax error: " + got.reason;
    return {};
  }
  if (!want.contains("values")) {
    const std::string value = text_in(want.if_contains("value"));
    return got.items.size() == 1 && got.items[0].value.value_or("") == value ? "" : "value";
  }
  const auto& values = want.at("values");
  const size_t count = values.is_null() ? 0 : values.as_array().size();
  if (count != got.items.size()) return std::to_string(got.items.size()) + " values";
  for (size_t i = 0; i < count; ++i) {
    const auto& item = values.as_array()[i].as_object();
    const Item& its = got.items[i];
    if (text_in(item.if_contains("key")) != its.key.value_or(""))
      return "key " + its.key.value_or("");
    if (text_in(item.if_contains("value")) != its.value.value_or(""))
      return "value " + its.value.value_or("-");
    if (item.at("revision").as_int64() != its.revision)
      return "revision " + std::to_string(its.revision);
    const bool expires = item.at("expires").is_string();
    if (expires != (its.expires_ms != 0)) return "expires " + std::to_string(its.expires_ms);
  }
  return {};
}

}  // namespace kahuna::script::testing
