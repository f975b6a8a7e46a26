// The refusals of the memory budget (memory_budget.h), for requests that hold several charges.
#pragma once

#include "runtime/memory_budget.h"

namespace kahuna {

// The budget is full now.
Error no_memory();

// The error for a request that holds and needs `bytes` in all, after the account or another part of
// the budget has refused it. A request that would not fit an idle node gets kTooLarge.
Error refusal_for_request(Error refusal, const CountedPtr<MemoryAccount>& account, size_t bytes);

}  // namespace kahuna
