#include "kahuna/cli/verbs/verbs.h"

#include "kahuna/cli/bench/bench_verb.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/server/local.h"
#include "kahuna/cli/server/server_verb.h"
#include "kahuna/cli/shell/shell.h"

namespace kahuna::cli {
namespace {

// An entry of --help. kahuna/main passes the command line of such a verb to the simulator.
class SimulatorVerb final : public Verb {
 public:
  SimulatorVerb(const char* name, const char* summary) : name_(name), summary_(summary) {}
  void declare(Syntax& syntax) override {
    syntax.verb(name_, summary_ + "; see kahuna " + name_ + " --help", Scope::kMachine);
  }
  Result<> check() override {
    return fail(ErrorCode::kInvalid, "'" + name_ + "' is not part of this build");
  }

 private:
  std::string name_, summary_;
};

std::shared_ptr<Verb> checker_verb() {
  return std::make_shared<SimulatorVerb>("check", "check a history file");
}
std::shared_ptr<Verb> sim_verb() {
  return std::make_shared<SimulatorVerb>("sim", "run the simulator");
}
std::shared_ptr<Verb> shell_verb() {
  return make_shell(list_verbs);
}

constexpr MakeVerb kVerbs[] = {
    put_verb,     get_verb,     delete_verb,      exists_verb,   scan_verb,    status_verb,
    members_verb, scrub_verb,   move_leader_verb, add_verb,      extend_verb,  persist_verb,
    list_verb,    history_verb, hold_verb,        lease_verb,    lock_verb,    elect_verb,
    renew_verb,   unlock_verb,  locks_verb,       seq_verb,      watch_verb,   txn_verb,
    script_verb,  shell_verb,   split_verb,       merge_verb,    drain_verb,   partitions_verb,
    user_verb,    role_verb,    backup_verb,      restore_verb,  recover_verb, undo_verb,
    export_verb,  import_verb,  doctor_verb,      keyspace_verb, top_verb,     du_verb,
    quota_verb,   level_verb,   bench_verb,       local_verb,    server_verb,  checker_verb,
    sim_verb,     version_verb, completion_verb,  clients_verb,  limit_verb,   holds_verb,
    tls_verb};

}  // namespace

std::vector<VerbInfo> list_verbs() {
  std::vector<VerbInfo> all;
  for (const MakeVerb make : kVerbs) all.push_back(describe_verb(make));
  return all;
}

}  // namespace kahuna::cli
