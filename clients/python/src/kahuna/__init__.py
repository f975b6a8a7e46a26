"""A client for Kahuna: keys, leases, locks, sequences, transactions, watches and scripts."""

from ._blocking import Client, Election, Lease, Lock, Sequence, Transaction, Watch
from ._errors import (
    AccessDenied,
    Closed,
    Compacted,
    ConditionFailed,
    Conflict,
    InvalidRequest,
    KahunaError,
    LeaseLost,
    LockBusy,
    LockLost,
    NotFound,
    ScriptError,
    Unavailable,
    UnknownOutcome,
    WrongCluster,
)
from ._leases import LeaseInfo
from ._listings import Change
from ._locks import Holder, LockInfo
from ._scripts import ScriptResult
from ._values import Entry
from ._watches import Event

__version__ = "0.5.0"  # written by clients/generate.py

__all__ = [
    "AccessDenied",
    "Change",
    "Client",
    "Closed",
    "Compacted",
    "ConditionFailed",
    "Conflict",
    "Election",
    "Entry",
    "Event",
    "Holder",
    "InvalidRequest",
    "KahunaError",
    "Lease",
    "LeaseInfo",
    "LeaseLost",
    "Lock",
    "LockBusy",
    "LockInfo",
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
