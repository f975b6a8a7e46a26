#pragma once

#include <memory>

namespace kahuna::cli {

class Verb;
std::shared_ptr<Verb> partitions_verb();  // kahuna partitions

}  // namespace kahuna::cli
