#include "kahuna/node/scripting/program_cache.h"

#include <utility>

namespace kahuna::node {

ProgramCache::Program ProgramCache::find(const std::string& hash) {
  const std::scoped_lock lock(mutex_);
  const auto found = programs_.find(hash);
  if (found == programs_.end()) return nullptr;
  uses_.splice(uses_.begin(), uses_, found->second.use);
  return found->second.program;
}

void ProgramCache::keep(const std::string& hash, Program program) {
  const std::scoped_lock lock(mutex_);
  if (programs_.contains(hash)) return;
  bytes_ += program->bytes();
  uses_.push_front(hash);
  programs_.emplace(hash, Kept{std::move(program), uses_.begin()});
  while (programs_.size() > kProgramsMax || bytes_ > kBytesMax) {
    const auto oldest = programs_.find(uses_.back());
    bytes_ -= oldest->second.program->bytes();
    programs_.erase(oldest);
    uses_.pop_back();
  }
}

}  // namespace kahuna::node
