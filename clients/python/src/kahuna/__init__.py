"""A client for Kahuna: keys, locks, sequences, transactions, watches and scripts."""

from ._client import Client
from ._errors import (
    AccessDenied,
    Closed,
    Compacted,
    ConditionFailed,
    Conflict,
    InvalidRequest,
    KahunaError,
    LockBusy,
    LockLost,
    NotFound,
    ScriptError,
    Unavailable,
    UnknownOutcome,
    WrongCluster,
)
from ._locks import Lock
from ._scripts import ScriptResult
from ._sequences import Sequence
from ._transactions import Transaction
from ._values import Entry
from ._watches import Event, Watch

__all__ = [
    "AccessDenied",
    "Client",
    "Closed",
    "Compacted",
    "ConditionFailed",
    "Conflict",
    "Entry",
    "Event",
    "InvalidRequest",
    "KahunaError",
    "Lock",
    "LockBusy",
    "LockLost",
    "NotFound",
    "ScriptError",
    "ScriptResult",
    "Sequence",
    "Transaction",
    "Unavailable",
    "UnknownOutcome",
    "Watch",
    "WrongCluster",
]
