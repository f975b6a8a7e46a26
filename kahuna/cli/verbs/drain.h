#pragma once

#include <memory>

namespace kahuna::cli {

class Verb;
std::shared_ptr<Verb> drain_verb();  // kahuna drain

}  // namespace kahuna::cli
