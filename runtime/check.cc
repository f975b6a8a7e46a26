#include "runtime/check.h"

#include <atomic>
#include <cstdio>
#include <cstdlib>

namespace kahuna {
namespace {
thread_local CheckContext context_ = nullptr;
std::atomic<CheckWriter> check_writer_ = nullptr;
}  // namespace

void set_check_writer(CheckWriter writer) {
  check_writer_ = writer;
}

void set_check_context(CheckContext context) {
  context_ = context;
}

void check_failed(const char* file, int line, const char* condition) {
  check_failed(file, line, condition, std::string());
}

void check_failed(const char* file, int line, const char* condition, const std::string& operands) {
  std::string where = context_ ? context_() : std::string();
  const std::string message =
      std::string("CHECK failed: ") + condition + (operands.empty() ? "" : " (" + operands + ")") +
      " at " + file + ":" + std::to_string(line) + (where.empty() ? "" : " " + where) + "\n";
  if (const CheckWriter writer = check_writer_) {
    writer(message);
  } else {
    std::fwrite(message.data(), 1, message.size(), stderr);
    std::fflush(stderr);
  }
  std::abort();
}

}  // namespace kahuna
