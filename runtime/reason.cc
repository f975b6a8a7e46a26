#include "runtime/reason.h"

namespace kahuna {

std::string_view name_of(Reason reason) {
  switch (reason) {
    case Reason::kNone: break;
    case Reason::kLeaseEnded: return "lease-ended";
    case Reason::kSequenceExhausted: return "sequence-exhausted";
    case Reason::kVersionsNotKept: return "versions-not-kept";
    case Reason::kNoMemory: return "no-memory";
    case Reason::kNeverFits: return "never-fits";
    case Reason::kReplyTooLarge: return "reply-too-large";
    case Reason::kQueueTimeout: return "queue-timeout";
    case Reason::kQueueFull: return "queue-full";
    case Reason::kConflict: return "conflict";
    case Reason::kNoLeader: return "no-leader";
    case Reason::kQuota: return "quota";
    case Reason::kSyntax: return "syntax";
    case Reason::kReadOnly: return "read-only";
    case Reason::kEphemeralKeysApart: return "ephemeral-keys-apart";
    case Reason::kUnknownKind: return "unknown-kind";
    case Reason::kLastAttemptUnsupported: return "last-attempt-unsupported";
    case Reason::kTls: return "tls";
    case Reason::kOtherCluster: return "other-cluster";
    case Reason::kClientClosed: return "client-closed";
    case Reason::kTlsMismatch: return "tls-mismatch";
    case Reason::kScriptFailed: return "script-failed";
    case Reason::kUnknownField: return "unknown-field";
    case Reason::kLocked: return "locked";
    case Reason::kWrongType: return "wrong-type";
    case Reason::kStoreLost: return "store-lost";
  }
  return {};
}

}  // namespace kahuna
