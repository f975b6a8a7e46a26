// A fence lets a transaction commit only while one hold of a lock exists (Attempt::require()).
#pragma once

#include <string_view>

#include "kahuna/txn/request_sender.h"
#include "runtime/fiber.h"

namespace kahuna::txn {

// Whether a holder of the lock has `token`.
Result<bool> find_hold(Suspend s, RequestSender& sender, std::string_view lock, Revision token);

}  // namespace kahuna::txn
