// Writes and parses the steps of transactions, for reports and for history files (docs/reference/history-format.md).
#pragma once

#include <span>
#include <string>
#include <vector>

#include "sim/history/history.h"

namespace kahuna::sim {

struct Json;

// A value that a text is about.
struct Spot {
  NameId key = 0;
  ValueId value = kNothing;
  friend bool operator==(const Spot&, const Spot&) = default;
};

// "append x 7, read y [… 5 6]". Long lists lose their middle and long transactions some steps, but
// never those that show a spot.
std::string steps_text(const History& history, const Operation& transaction,
                       std::span<const Spot> spots = {});

// A line: "#12 p3 append x 7, read y [… 5 6]".
std::string transaction_text(const History& history, OperationNumber number,
                             std::span<const Spot> spots);

// Adds the steps as the value of an invocation or a completion.
void add_steps(std::string& out, const History& history, const Operation& transaction,
               bool completes);

// The inverse, of either. kInvalid names the step and its error.
Result<std::vector<Step>> steps_of(History& history, const Json* value);

// The steps of a transaction, given those of its invocation and of its completion. Only an ok
// completion must name all. kInvalid: they differ.
Result<std::vector<Step>> completed_steps(std::vector<Step> invoked, std::vector<Step> completed,
                                          bool is_ok);

}  // namespace kahuna::sim
