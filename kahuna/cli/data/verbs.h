// The verbs that move data in and out of a cluster, and those that examine it.
#pragma once

#include <memory>
#include <string>

#include "runtime/error.h"

namespace kahuna::cli {

class Verb;
class World;
struct ConnectOptions;

std::shared_ptr<Verb> backup_verb();
std::shared_ptr<Verb> restore_verb();
std::shared_ptr<Verb> recover_verb();
std::shared_ptr<Verb> undo_verb();
std::shared_ptr<Verb> export_verb();
std::shared_ptr<Verb> import_verb();
std::shared_ptr<Verb> keyspace_verb();
std::shared_ptr<Verb> doctor_verb();
std::shared_ptr<Verb> top_verb();
std::shared_ptr<Verb> du_verb();
std::shared_ptr<Verb> quota_verb();
std::shared_ptr<Verb> clients_verb();
std::shared_ptr<Verb> limit_verb();
std::shared_ptr<Verb> holds_verb();
// `kahuna lease list`. Returns the exit status.
int list_leases(World& world, const ConnectOptions& connect);

}  // namespace kahuna::cli
