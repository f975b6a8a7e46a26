#include "kahuna/cli/output/json.h"

#include <cstdlib>

#include "kahuna/console/output.h"
#include "kahuna/console/setting.h"
#include "runtime/reason.h"

namespace kahuna::cli {

uint64_t whole_number(const Json& field) {
  return std::strtoull(field.text.c_str(), nullptr, 10);
}

void print_json(const Object& object) {
  console::write(object.json() + "\n");
}

Object error_fields(const Error& error) {
  Object out;
  out.text("error", name_of(error.code)).text("text", console::trimmed(error.text));
  if (!name_of(error.reason).empty()) out.text("reason", name_of(error.reason));
  return out;
}

}  // namespace kahuna::cli
