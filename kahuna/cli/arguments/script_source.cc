#include "kahuna/cli/arguments/script_source.h"

#include <algorithm>

#include "kahuna/cli/output/text.h"
#include "kahuna/console/files.h"
#include "kahuna/script/text.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

// UTF-16 and line ends of two bytes make a file larger than its script.
constexpr size_t kFileBytesMax = script::kTextBytesMax * 4;

std::unexpected<Error> wrong(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}

bool is_name(std::string_view text) {
  constexpr std::string_view kIn =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
  return !text.empty() && text.find_first_not_of(kIn) == std::string_view::npos;
}

// The parameters that a script uses, with their @.
std::vector<std::string> parameters_in(const std::vector<script::Token>& tokens) {
  std::vector<std::string> names;
  for (const script::Token& token : tokens) {
    if (token.kind != script::Token::Kind::kParameter) continue;
    if (std::find(names.begin(), names.end(), token.text) == names.end())
      names.push_back(token.text);
  }
  return names;
}

std::string unused(const std::string& name, const std::vector<std::string>& used) {
  if (used.empty()) return "the script does not use " + name + ": it has no parameters";
  std::string list;
  for (const std::string& each : used) list += (list.empty() ? "" : ", ") + each;
  const std::string guess = nearest(name, used);
  return "the script does not use " + name + ", but " + list +
         (guess.empty() || used.size() == 1 ? "" : "; did you mean " + guess + "?");
}

}  // namespace

Result<std::string> read_script(const std::string& file) {
  const std::string name = file == "-" ? "standard input" : file;
  const auto too_large = [&] {
    return fail(ErrorCode::kTooLarge, name + ": a script has at most 65536 bytes (64 KiB)");
  };
  const auto bytes = file == "-" ? console::read_standard_input(kFileBytesMax)
                                 : console::read_file(file, kFileBytesMax);
  if (!bytes && bytes.error().code == ErrorCode::kTooLarge) return too_large();
  if (!bytes) return wrong(bytes.error().text);
  const auto text = text::decode_text(*bytes);
  if (!text) return wrong(name + ": " + text.error().text);
  if (text->size() > script::kTextBytesMax) return too_large();
  return *text;
}

Result<ScriptParameters> read_parameters(const std::vector<std::string>& words,
                                         std::string_view script) {
  const auto tokens = script::tokens_of(script);
  const std::vector<std::string> used =
      tokens ? parameters_in(*tokens) : std::vector<std::string>();
  ScriptParameters parameters;
  for (const std::string& word : words) {
    const size_t sign = word.find('=');
    const size_t from = word.starts_with('@') ? 1 : 0;
    const std::string name = sign == std::string::npos ? "" : word.substr(from, sign - from);
    if (!is_name(name))
      return wrong("'" + word +
                   "' gives no parameter a value: write NAME=VALUE, such as k=5 for @k");
    const std::string whole = "@" + name;
    for (const auto& [other, value] : parameters)
      if (other == whole) return wrong("the parameter " + whole + " is given twice");
    // The server refuses a script that does not parse, and gives the reason.
    if (tokens && std::find(used.begin(), used.end(), whole) == used.end())
      return wrong(unused(whole, used));
    parameters.emplace_back(whole, word.substr(sign + 1));
  }
  return parameters;
}

}  // namespace kahuna::cli
