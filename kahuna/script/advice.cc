// Finds likely mistakes in a compiled script. A run reports none of them: a script may mean to
// join two texts, and may never reach a variable.
#include <vector>

#include "kahuna/script/program.h"

namespace kahuna::script {
namespace {

// Of all assignments to one variable of the script.
struct Assignments {
  bool exist = false;
  bool are_inputs = true;  // each is a parameter or the value of a key, and so a text
};

std::vector<Assignments> assignments_in(const Program& program) {
  std::vector<Assignments> all(program.variables.size());
  for (size_t i = 1; i < program.code.size(); ++i) {
    if (program.code[i].op != Op::kStore) continue;
    const Instruction& source = program.code[program.code[i - 1].op == Op::kResult ? i - 2 : i - 1];
    Assignments& its = all[program.code[i].a];
    its.exist = true;
    its.are_inputs &=
        source.op == Op::kParameter ||
        (source.op == Op::kCommand && program.commands[source.a].what == Command::What::kGet);
  }
  return all;
}

}  // namespace

std::string advice_on(const Program& program) {
  constexpr size_t kNameBytesMax = 40;
  const std::vector<Assignments> assignments = assignments_in(program);
  const auto is_input = [&](const Instruction& load) {
    return load.op == Op::kParameter || (load.op == Op::kLoad && assignments[load.a].are_inputs);
  };
  const auto name_in = [&](const Instruction& load) {
    return beginning_of((load.op == Op::kLoad ? program.variables : program.names)[load.a],
                        kNameBytesMax);
  };
  for (size_t i = 0; i < program.code.size(); ++i) {
    const Instruction& at = program.code[i];
    const std::string line = "Line " + std::to_string(at.line);
    if (at.op == Op::kLoad && !assignments[at.a].exist)
      return line + " uses the variable '" + name_in(at) + "', which the script never sets";
    if (at.op != Op::kAdd) continue;
    const Instruction &left = program.code[i - 2], &right = program.code[i - 1];
    if (is_input(left) && is_input(right))
      return line + " joins " + name_in(left) + " and " + name_in(right) +
             ", since both are texts: 100 and 5 give 1005. Write to_int(…) to add them, or "
             "concat(…) to join them";
  }
  return {};
}

}  // namespace kahuna::script
