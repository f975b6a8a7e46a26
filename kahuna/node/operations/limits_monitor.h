// Publishes the limits of users to this node's loops, from its own replica of meta.
#pragma once

#include "kahuna/node/api/clients/user_limits.h"
#include "kahuna/node/operations/settings.h"

namespace kahuna::node {

class LimitsMonitor {
 public:
  // Both outlive it.
  LimitsMonitor(const Settings& settings, UserStates& users) : settings_(settings), users_(users) {}

  void update() {
    const std::optional<Setting> setting = settings_.local(kUserLimitsSetting);
    if (!setting || setting->revision == published_) return;
    published_ = setting->revision;
    users_.publish(decode_user_limits(setting->value).value_or(UserLimits()));
  }
  std::vector<UserState::Figures> figures() const { return users_.figures(); }

 private:
  const Settings& settings_;
  UserStates& users_;
  Revision published_;
};

}  // namespace kahuna::node
