#include "kahuna/placement/admin_command.h"

#include <array>
#include <charconv>

#include "kahuna/placement/view.h"

namespace kahuna::placement {
namespace {

constexpr size_t kCommandBytesMax = 1024;

struct CommandForm {
  std::string_view verb;
  AdminCommand::Kind kind;
  std::string_view words;  // p: a partition; n: a number; m: a name; l: a list of members
  size_t required;
  std::string_view usage;
};
constexpr std::array<CommandForm, 10> kCommandForms{
    {{"halve", AdminCommand::Kind::kHalve, "pn", 1, "ID [GENERATION]"},
     {"merge", AdminCommand::Kind::kMerge, "p", 1, "ID"},
     {"move", AdminCommand::Kind::kMove, "pl", 2, "ID NAME,NAME,…"},
     {"drain", AdminCommand::Kind::kDrain, "m", 1, "NAME"},
     {"undrain", AdminCommand::Kind::kUndrain, "m", 1, "NAME"},
     {"replicas", AdminCommand::Kind::kReplicas, "np", 1, "N [ID]"},
     {"inherit", AdminCommand::Kind::kInherit, "p", 1, "ID"},
     {"keep", AdminCommand::Kind::kKeep, "p", 1, "ID"},
     {"together", AdminCommand::Kind::kTogether, "m", 0, "[ZONE]"},
     {"spread", AdminCommand::Kind::kSpread, "", 0, "alone"}}};

std::vector<std::string> cut_at(std::string_view text, char mark) {
  std::vector<std::string> parts(1);
  for (const char each : text) {
    if (each == mark)
      parts.emplace_back();
    else
      parts.back().push_back(each);
  }
  return parts;
}

bool take_word(char kind, const std::string& word, AdminCommand& command) {
  if (kind == 'm' || kind == 'l') {
    command.names = kind == 'l' ? cut_at(word, ',') : std::vector{word};
    return std::ranges::none_of(command.names, &std::string::empty);
  }
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  if (kind == 'p')
    command.partition = PartitionId(number);
  else
    command.number = number;
  return error == std::errc() && end == word.data() + word.size();
}

}  // namespace

Result<AdminCommand> parse_admin_command(std::string_view text) {
  if (constexpr std::string_view kSplit = "split "; text.starts_with(kSplit))
    return AdminCommand{.key = std::string(text.substr(kSplit.size()))};
  if (text.size() > kCommandBytesMax)
    return fail(ErrorCode::kInvalid, "a command about partitions has at most 1024 bytes");
  const std::vector<std::string> words = cut_at(text, ' ');
  const auto form = std::ranges::find(kCommandForms, words[0], &CommandForm::verb);
  if (form == kCommandForms.end())
    return fail(ErrorCode::kInvalid,
                "unknown command about partitions; this server may be older than its client");
  AdminCommand command{.kind = form->kind};
  bool fits = words.size() > form->required && words.size() <= form->words.size() + 1;
  for (size_t i = 1; fits && i < words.size(); ++i)
    fits = take_word(form->words[i - 1], words[i], command);
  if (!fits) return fail(ErrorCode::kInvalid, "write " + words[0] + " " + std::string(form->usage));
  if (command.names.size() > kFactorMax ||
      (command.kind == AdminCommand::Kind::kReplicas && command.number > kFactorMax))
    return fail(ErrorCode::kInvalid, "a partition has 1 to 9 replicas, or one on every member");
  return command;
}

}  // namespace kahuna::placement
