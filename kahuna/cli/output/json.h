// The JSON that verbs read from nodes, and print with --json.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/text/json.h"
#include "kahuna/text/writer.h"

namespace kahuna::cli {

using text::Json;
using text::Object;
using text::parse_json;

struct ConnectOptions;

// Writes one line to stdout.
void print_json(const Object& object);
// "error" and "text".
Object error_fields(const Error& error);

// Prints {"NAME":[…],…} while its items still arrive. Without --json it prints no JSON.
class JsonListing {
 public:
  // Prints the opening.
  JsonListing(const ConnectOptions& connect, std::string_view name);
  // The text that the caller prints for the next item.
  std::string next(const Object& item);
  // Closes the array, and prints `fields` behind it.
  void finish(const Object& fields = {}) const;
  // Closes the listing as incomplete and reports the error. Returns the exit status.
  int fail_midway(const Error& cause) const;

 private:
  const ConnectOptions& connect_;
  bool is_empty_ = true;
};

}  // namespace kahuna::cli
