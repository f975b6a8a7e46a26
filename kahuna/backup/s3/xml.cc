#include "kahuna/backup/s3/xml.h"

#include <expat.h>

#include <algorithm>
#include <memory>

#include "kahuna/text/typed.h"

namespace kahuna::backup::s3 {
namespace {

constexpr size_t kXmlDepthMax = 16, kXmlElementsMax = 500'000;

struct XmlBuilder {
  XML_Parser parser;
  std::vector<Xml> open{1};  // the first one receives the root
  size_t elements = 0;
};

void on_start(void* data, const char* name, const char** /*attributes*/) {
  auto& builder = *static_cast<XmlBuilder*>(data);
  const std::string_view qualified = name;
  builder.open.push_back({std::string(qualified.substr(qualified.find(':') + 1))});
  if (builder.open.size() > kXmlDepthMax || ++builder.elements > kXmlElementsMax)
    XML_StopParser(builder.parser, XML_FALSE);
}

void on_end(void* data, const char* /*name*/) {
  std::vector<Xml>& open = static_cast<XmlBuilder*>(data)->open;
  open[open.size() - 2].children.push_back(std::move(open.back()));
  open.pop_back();
}

void on_text(void* data, const char* text, int bytes) {
  static_cast<XmlBuilder*>(data)->open.back().text.append(text, static_cast<size_t>(bytes));
}

void on_doctype(void* data, const char* /*name*/, const char* /*system_id*/,
                const char* /*public_id*/, int /*has_subset*/) {
  XML_StopParser(static_cast<XmlBuilder*>(data)->parser, XML_FALSE);
}

}  // namespace

const Xml& Xml::operator[](std::string_view child) const {
  static const Xml none;
  const auto found = std::ranges::find(children, child, &Xml::name);
  return found == children.end() ? none : *found;
}

Xml parse_xml(std::string_view document) {
  // A server sends blanks to keep a slow response alive, even before the declaration.
  document = text::trimmed(document);
  const std::shared_ptr<XML_ParserStruct> parser(XML_ParserCreate(nullptr), XML_ParserFree);
  if (!parser || document.empty()) return {};
  XmlBuilder builder{parser.get()};
  XML_SetUserData(parser.get(), &builder);
  XML_SetElementHandler(parser.get(), on_start, on_end);
  XML_SetCharacterDataHandler(parser.get(), on_text);
  XML_SetStartDoctypeDeclHandler(parser.get(), on_doctype);
  if (XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), XML_TRUE) !=
      XML_STATUS_OK)
    return {};
  return std::move(builder.open.front().children.front());
}

std::string xml_escaped(std::string_view text) {
  std::string out;
  for (const char c : text)
    out += c == '&' || c == '<' || c == '>' ? "&#" + std::to_string(c) + ";" : std::string(1, c);
  return out;
}

}  // namespace kahuna::backup::s3
