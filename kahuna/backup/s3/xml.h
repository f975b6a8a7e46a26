// An XML document as a tree, without attributes and namespaces. Expat parses it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kahuna::backup::s3 {

struct Xml {
  std::string name, text;
  std::vector<Xml> children;

  // The first child of that name, or an empty element.
  const Xml& operator[](std::string_view child) const;
};

// Returns an empty element if the document is malformed, incomplete or too deep, or has a DOCTYPE.
Xml parse_xml(std::string_view document);
std::string xml_escaped(std::string_view text);

}  // namespace kahuna::backup::s3
