// The verb `kahuna check`, and `kahuna sim --check`: both check the history in a file.
#pragma once

#include <string>

#include "runtime/error.h"
#include "sim/checkers/checker.h"
#include "sim/checkers/isolation.h"

namespace kahuna::sim {

// The result for one history. The checkers of families need more than a file.
struct HistoryCheck {
  uint64_t operations = 0, transactions = 0, others = 0;  // others: not checked
  bool has_success = false;
  Judgement of_operations, of_transactions;

  Finding finding() const;
  // The violations and open questions, for people: "", or whole lines.
  std::string text() const;
};
HistoryCheck check_history(const History& history, Isolation level);

// "-" is standard input. Errors name the file, and the line.
Result<History> read_history(const std::string& path);

// "PASS", "FAIL", "UNKNOWN"; the exit status.
const char* verdict_of(Finding finding);
int status_of(Finding finding);

// `argv` begins with "check". Returns the exit status.
int run_check_command(int argc, char** argv);

}  // namespace kahuna::sim
