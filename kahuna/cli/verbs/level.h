#pragma once

#include <memory>

namespace kahuna::cli {

class Verb;
std::shared_ptr<Verb> level_verb();  // kahuna level

}  // namespace kahuna::cli
