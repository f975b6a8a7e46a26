#include "kahuna/cli/output/json.h"

#include <cstdlib>

#include "kahuna/console/output.h"
#include "kahuna/console/setting.h"

namespace kahuna::cli {

uint64_t whole_number(const Json& field) {
  return std::strtoull(field.text.c_str(), nullptr, 10);
}

void print_json(const Object& object) {
  console::write(object.json() + "\n");
}

Object error_fields(const Error& error) {
  return Object().text("error", name_of(error.code)).text("text", console::trimmed(error.text));
}

}  // namespace kahuna::cli
