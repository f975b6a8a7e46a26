#include "kahuna/cli/data/verbs.h"

#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/verbs/add.h"
#include "kahuna/cli/verbs/drain.h"
#include "kahuna/cli/verbs/history.h"
#include "kahuna/cli/verbs/hold.h"
#include "kahuna/cli/verbs/lease.h"
#include "kahuna/cli/verbs/level.h"
#include "kahuna/cli/verbs/list.h"
#include "kahuna/cli/verbs/lock.h"
#include "kahuna/cli/verbs/locks.h"
#include "kahuna/cli/verbs/partitions.h"
#include "kahuna/cli/verbs/run.h"
#include "kahuna/cli/verbs/seq.h"
#include "kahuna/cli/verbs/shell.h"
#include "kahuna/cli/verbs/split.h"
#include "kahuna/cli/verbs/ttl.h"
#include "kahuna/cli/verbs/txn.h"
#include "kahuna/cli/verbs/users.h"
#include "kahuna/cli/verbs/watch.h"

namespace kahuna::cli {

std::vector<std::shared_ptr<Verb>> make_verbs() {
  return {add_verb(),        extend_verb(), persist_verb(), list_verb(),   history_verb(),
          hold_verb(),       lease_verb(),  lock_verb(),    elect_verb(),  renew_verb(),
          unlock_verb(),     locks_verb(),  seq_verb(),     watch_verb(),  txn_verb(),
          script_verb(),     shell_verb(),  split_verb(),   merge_verb(),  drain_verb(),
          partitions_verb(), user_verb(),   role_verb(),    backup_verb(), restore_verb(),
          recover_verb(),    undo_verb(),   export_verb(),  import_verb(), doctor_verb(),
          keyspace_verb(),   top_verb(),    du_verb(),      quota_verb(),  level_verb()};
}

}  // namespace kahuna::cli
