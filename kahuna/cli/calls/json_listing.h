// Prints {"NAME":[…],…} while its items still arrive. Without --json it prints no JSON.
#pragma once

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/output/json.h"

namespace kahuna::cli {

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
