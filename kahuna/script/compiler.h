// The recursive-descent compiler from tokens to instructions. compiler.cc has blocks and functions,
// compiler_commands.cc the commands on keys, compiler_values.cc expressions.
//
//   CPL1 scripts of Kahuna for .NET keep their meaning: all new syntax was a syntax error there;
//   CPL2 it recurses at most kDepthMax levels, with little stack for each: it runs on fibers too.
//
// Functions that parse a part of the script return false on an error; `error_` says why.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "kahuna/script/program.h"

namespace kahuna::script {

class Compiler {
 public:
  // `chains`: one END closes an IF and all its ELSE IFs. In Kahuna for .NET each IF has its own.
  Compiler(const std::vector<Token>& tokens, bool chains) : tokens_(tokens), chains_(chains) {}

  // Call it once. Null: `error` says why.
  std::shared_ptr<Program> run(std::string_view text);
  const std::string& error() const { return error_; }
  // How far it parsed. Of two failed parses, the longer one's error is reported.
  size_t reached() const { return next_; }

 private:
  static constexpr int kDepthMax = 256;  // of nested brackets and blocks

  struct Call {
    Token name;
    uint32_t arguments;
    size_t instruction;
    bool is_statement;
  };
  struct Loop {
    std::vector<size_t> ends;  // jumps to its end
    size_t again;              // where `continue` goes
    bool is_for;               // the array and the index are on the stack
  };
  struct Binary;
  struct Operation {  // its right side is being read
    const Binary* what;
    uint32_t line;
    size_t decided;  // of && and ||: the jump over the right side
  };
  struct Scope {  // of a function of the script
    std::vector<std::string> variables;
    std::unordered_map<std::string, uint32_t> places;
  };
  // Counts the depth of recursion.
  class Deeper {
   public:
    explicit Deeper(int& depth) : depth_(depth) { ++depth_; }
    ~Deeper() { --depth_; }
    Deeper(const Deeper&) = delete;

   private:
    int& depth_;
  };

  // --- tokens ---

  const Token& token(size_t ahead = 0) const;
  bool at(Token::Kind kind) const { return token().kind == kind; }
  // For contextual keywords.
  bool is_word(std::string_view word, size_t ahead = 0) const;
  bool take(Word word);
  bool take(std::string_view sign);
  bool wrong(const Token& at, std::string_view what);
  bool expected(std::string_view what, std::string_view hint = "");
  bool expect(Word word, std::string_view name);
  bool expect(std::string_view sign);
  // After an item of a list that ends with that sign: whether another one follows.
  bool another(std::string_view end, bool& more);
  bool name(std::string_view of);
  bool too_deep();

  // --- instructions ---

  size_t emit(Op op, uint32_t a = 0, uint8_t b = 0);
  uint32_t here() const { return static_cast<uint32_t>(program_->code.size()); }
  void land(size_t jump) { program_->code[jump].a = here(); }
  void push(Value constant);
  uint32_t place_of_name(const std::string& name);
  uint32_t place_of_variable(const std::string& name);
  bool is_variable(const std::string& name) const;
  void load(const std::string& name);
  bool store(const Token& name);

  // --- blocks and functions ---

  bool ends(std::initializer_list<Word> words) const;
  // Parses up to one of these keywords, and leaves it. A null `opener`: up to the script's end.
  bool statements(std::initializer_list<Word> until, const Token* opener);
  bool statement();
  bool contextual();
  bool no_statement();
  bool no_end(const Token& opener);
  bool begin();
  bool option();
  bool let();
  // A jump that is taken unless the condition holds.
  bool unless(const Token& first, uint8_t what, size_t& jump);
  bool if_then();
  bool while_do();
  bool for_each();
  void end_loop();
  bool leave_loop();
  bool return_value();
  bool begins_expression() const;
  bool function();
  bool call_statement();
  bool resolve_calls();
  bool look_over();

  // --- commands ---

  static bool names_command(const Token& token);
  bool is_contextual_command() const;
  bool defines_contextual_command() const;
  bool begins_command_with_computed_key() const;
  bool key(std::string_view of, Command& command);
  bool computed_key(Command& command);
  void warn_of_variable(const Token& key);
  bool command(bool lets);
  void name_command(const Token& first, Command& command) const;
  void put(Command command);
  bool expiry(Command& command);
  bool read_options(Command& command);
  bool past(Command& command);
  bool set_options(Command& command);
  bool require();

  // --- values ---

  bool expression();
  void finish_operation();
  bool unary();
  bool inverse();
  bool postfix();
  bool primary();
  bool no_value();
  bool integer(const Token& token);
  bool decimal(const Token& token);
  bool call(const Token& name, bool is_statement);
  bool array();
  bool object();

  const std::vector<Token>& tokens_;
  const bool chains_;
  std::shared_ptr<Program> program_ = std::make_shared<Program>();
  size_t next_ = 0;
  int depth_ = 0;
  uint32_t line_ = 1;  // of the instructions that follow
  size_t statements_ = 0;
  std::vector<Loop> loops_;
  Scope* scope_ = nullptr;
  std::unordered_map<std::string, uint32_t> names_, variables_, own_;
  std::unordered_set<std::string> plain_keys_;  // names that were keys before they were variables
  bool defines_command_ = defines_contextual_command();
  std::vector<Call> calls_;
  std::vector<Operation> waiting_;
  std::string error_;
};

}  // namespace kahuna::script
