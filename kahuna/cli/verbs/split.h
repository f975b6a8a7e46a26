#pragma once

#include <memory>

namespace kahuna::cli {

class Verb;
std::shared_ptr<Verb> split_verb();  // kahuna split
std::shared_ptr<Verb> merge_verb();  // kahuna merge

}  // namespace kahuna::cli
