// Fits long notes (partition/format/notes.h) into their commit. A note never makes a commit too
// large: without room only its summary is stored.
#pragma once

#include <cstddef>

#include "kahuna/txn/attempt.h"

namespace kahuna::node {

class Service;

// The size of the largest commit that may have long notes.
size_t noted_commit_bytes_max(const Service& service);
txn::CommitAs fit_notes(txn::CommitAs how, const txn::Attempt& attempt, size_t commit_bytes_max);

}  // namespace kahuna::node
