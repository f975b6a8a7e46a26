// Names in listings, messages and logs.
#include "kahuna/console/names.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kahuna/cli/arguments/words.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/output/log.h"
#include "kahuna/cli/output/text.h"

namespace kahuna::cli {
namespace {

using console::Reader;

std::string tricky_name() {
  const std::vector<std::string> pieces{"a",
                                        "n",
                                        "x1b",
                                        " ",
                                        "\"",
                                        "\\",
                                        "\n",
                                        "\t",
                                        "\r",
                                        "\x1b",
                                        std::string(1, '\0'),
                                        "\x7f",
                                        "\x9b",
                                        "\xc2",
                                        "\xff",
                                        "é",
                                        "\u0301",
                                        "\u200b",
                                        "\u2028",
                                        "\U000e0041"};
  std::string name;
  for (const auto& piece : *rc::gen::resize(
           6, rc::gen::container<std::vector<std::string>>(rc::gen::elementOf(pieces))))
    name += piece;
  return name;
}

TEST(Names, AreQuotedOnlyWhereTheyCouldBeMistaken) {
  for (const char* name : {"a/b c", "größe/日本", "C:\\dir", "say \"hi\""})
    EXPECT_EQ(console::shown(name), name);
  EXPECT_EQ(console::shown("a\n\x1b[2J"), R"("a\n\x1b[2J")");
  EXPECT_EQ(console::shown("a\u200b\xff"), R"("a\u200b\xff")");
  EXPECT_EQ(console::shown("a "), R"("a ")");
  for (const char* name : {"a ", "\"a\"", "caf\xe9", "a\u200b"})
    EXPECT_EQ(console::shown(name, Reader::kProgram), name);
}

RC_GTEST_PROP(Names, TheShellReadsTheQuotedFormBack, ()) {
  const std::string name = tricky_name(), quoted = console::in_quotes(name);
  RC_ASSERT(WordReader(quoted).word().value() == name);
  RC_ASSERT(text::printable(quoted) == quoted);
  RC_ASSERT(quoted.find_first_of("\n\t") == std::string::npos);
}

// A name can only be mistaken for the quoted form of another one.
RC_GTEST_PROP(Names, NoTwoLookAlike, ()) {
  const std::string name = tricky_name();
  for (const Reader reader : {Reader::kPerson, Reader::kProgram}) {
    const std::string form = console::shown(name, reader);
    RC_ASSERT(form == name || console::shown(form, reader) != form);
  }
}

RC_GTEST_PROP(Names, ReachNoLogAndNoJsonRaw, ()) {
  const std::string name = tricky_name();
  for (const std::string& line : {log_line({}, Level::kInfo, "e", {{"user", name}}),
                                  Object().text_or_bytes("key", name).json(), shell_word(name)}) {
    RC_ASSERT(text::printable(line) == line);
    RC_ASSERT(!line.contains('\n'));
  }
  if (text::is_utf8(name)) RC_ASSERT(parse_json(text::quoted(name)).value().text == name);
}

TEST(Names, ForgeNoMessage) {
  EXPECT_EQ(one_message("no 'a\nkahuna: done'\n  advice"), "no 'a\\nkahuna: done'\n  advice");
}

}  // namespace
}  // namespace kahuna::cli
