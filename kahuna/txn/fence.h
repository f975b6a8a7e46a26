// A fence lets a transaction commit only while one hold of a lock exists (Attempt::require()).
#pragma once

#include <optional>
#include <string_view>

#include "kahuna/txn/request_sender.h"
#include "runtime/fiber.h"

namespace kahuna::txn {

// The lock's newest token, if a holder has `token`. nullopt: there is no such hold.
Result<std::optional<Revision>> find_hold(Suspend s, RequestSender& sender, std::string_view lock,
                                          Revision token);

}  // namespace kahuna::txn
