// The list of all verbs, and the factories of this folder's.
#pragma once

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

// arguments/verb_groups.h orders them for --help.
std::vector<VerbInfo> list_verbs();

std::shared_ptr<Verb> add_verb();
std::shared_ptr<Verb> completion_verb();
std::shared_ptr<Verb> delete_verb();
std::shared_ptr<Verb> drain_verb();
std::shared_ptr<Verb> elect_verb();
std::shared_ptr<Verb> exists_verb();
std::shared_ptr<Verb> extend_verb();
std::shared_ptr<Verb> get_verb();
std::shared_ptr<Verb> history_verb();
std::shared_ptr<Verb> hold_verb();
std::shared_ptr<Verb> lease_verb();
std::shared_ptr<Verb> level_verb();
std::shared_ptr<Verb> tls_verb();
std::shared_ptr<Verb> list_verb();
std::shared_ptr<Verb> lock_verb();
std::shared_ptr<Verb> locks_verb();
std::shared_ptr<Verb> members_verb();
std::shared_ptr<Verb> merge_verb();
std::shared_ptr<Verb> move_leader_verb();
std::shared_ptr<Verb> partitions_verb();
std::shared_ptr<Verb> persist_verb();
std::shared_ptr<Verb> put_verb();
std::shared_ptr<Verb> renew_verb();
std::shared_ptr<Verb> role_verb();
std::shared_ptr<Verb> scan_verb();
std::shared_ptr<Verb> script_verb();
std::shared_ptr<Verb> scrub_verb();
std::shared_ptr<Verb> seq_verb();
std::shared_ptr<Verb> split_verb();
std::shared_ptr<Verb> status_verb();
std::shared_ptr<Verb> txn_verb();
std::shared_ptr<Verb> unlock_verb();
std::shared_ptr<Verb> user_verb();
std::shared_ptr<Verb> version_verb();
std::shared_ptr<Verb> watch_verb();

}  // namespace kahuna::cli
