// The compiled scripts of a node, by the hash of their text. The least recently used go first. All loops share it.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "kahuna/script/settings.h"

namespace kahuna::node {

class ProgramCache {
 public:
  static constexpr size_t kProgramsMax = 1'000, kBytesMax = size_t{16} << 20;
  using Program = std::shared_ptr<const script::Program>;

  // Null: it is not cached.
  Program find(const std::string& hash);
  void keep(const std::string& hash, Program program);

 private:
  struct Kept {
    Program program;
    std::list<std::string>::iterator use;
  };

  std::mutex mutex_;
  std::map<std::string, Kept> programs_;
  std::list<std::string> uses_;  // most recently used first
  size_t bytes_ = 0;
};

}  // namespace kahuna::node
