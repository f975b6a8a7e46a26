// Settings are small records in meta. A kSettingRequest names one by its key. With an empty body it reads
// the value and its revision at the leader. With a body it stores that, if its condition on the revision holds.
// The reply to a read of kRedisMasterSetting has the gathering node's id as its value, if there is such a node.
#pragma once

#include <string>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

struct Setting {
  std::string value;
  Revision revision;
};

class Settings {
 public:
  // All outlive it.
  Settings(Host& host, Meta& meta, Service& service, Router& router);

  // From this node's replica, which may lag. None: it cannot be read now.
  std::optional<Setting> local(std::string_view name) const;
  // Returns the new revision. kInUse: the setting is no longer at `revision`.
  Result<Revision> replace(Suspend s, std::string_view name, Revision revision, std::string value,
                           Time deadline);

 private:
  void serve(Call&& call);

  Meta& meta_;
  Service& service_;
  Router& router_;
  OperationIds ids_;
};

}  // namespace kahuna::node
