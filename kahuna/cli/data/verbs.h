// The verbs that move data in and out of a cluster, and the one that examines it.
#pragma once

#include <memory>

namespace kahuna::cli {

class Verb;
std::shared_ptr<Verb> backup_verb();
std::shared_ptr<Verb> restore_verb();
std::shared_ptr<Verb> recover_verb();
std::shared_ptr<Verb> export_verb();
std::shared_ptr<Verb> import_verb();
std::shared_ptr<Verb> keyspace_verb();
std::shared_ptr<Verb> doctor_verb();

}  // namespace kahuna::cli
