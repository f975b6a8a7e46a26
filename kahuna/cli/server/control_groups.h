// Finds the directories of the control groups that limit this process.
#pragma once

#include <fstream>
#include <string>
#include <vector>

namespace kahuna::cli {

struct ControlGroup {
  std::string directory;
  bool is_second_version = false;
};

// A line of /proc/self/cgroup is "0::PATH" in version 2, and "N:CONTROLLERS:PATH" in version 1. A container may see
// its own group at the root, so every directory up to there counts.
inline std::vector<ControlGroup> control_groups(const std::string& root,
                                                const std::string& controller) {
  std::vector<ControlGroup> groups;
  std::ifstream lines(root + "/proc/self/cgroup");
  for (std::string line; std::getline(lines, line);) {
    const size_t names = line.find(':') + 1, path_at = line.find(':', names) + 1;
    const bool is_second = line.starts_with("0::");
    if (!is_second &&
        !("," + line.substr(names, path_at - names - 1) + ",").contains("," + controller + ","))
      continue;
    const std::string mount = root + "/sys/fs/cgroup" + (is_second ? "" : "/" + controller);
    for (std::string path = line.substr(path_at) + '/'; path.contains('/');) {
      path.resize(path.rfind('/'));
      groups.push_back({mount + path, is_second});
    }
  }
  return groups;
}

}  // namespace kahuna::cli
