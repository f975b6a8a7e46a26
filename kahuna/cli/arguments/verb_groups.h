// The headings of `kahuna --help`, and the verbs below each. tests/readme/manual.py fails if a verb
// is missing here.
#pragma once

#include <string_view>

namespace kahuna::cli {

struct VerbGroup {
  std::string_view heading;
  std::string_view verbs;  // separated by spaces
};

inline constexpr VerbGroup kVerbGroups[] = {
    {"Start nodes", "local server"},
    {"Read and write keys",
     "put get delete exists add extend persist list scan history hold holds"},
    {"Run transactions and scripts", "txn run shell"},
    {"Coordinate programs", "lock elect renew unlock locks lease seq watch"},
    {"Inspect a cluster", "status doctor top du clients"},
    {"Maintain a cluster", "members drain partitions split merge move-leader scrub level tls"},
    {"Share a cluster", "user role keyspace quota limit"},
    {"Back up and move data", "backup restore recover undo export import"},
    {"Test and measure", "sim check bench"},
    {"About this program", "version completion"}};

}  // namespace kahuna::cli
