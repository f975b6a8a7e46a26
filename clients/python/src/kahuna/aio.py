"""The client for asyncio. Its calls are those of kahuna.Client, with `await`, `async with` and
`async for`. Errors and values are in `kahuna`.
"""

from . import _client
from ._asyncio import EventLoop
from ._elections import Election
from ._leases import Lease
from ._locks import Lock
from ._sequences import Sequence
from ._transactions import Transaction
from ._watches import Watch

__all__ = ["Client", "Election", "Lease", "Lock", "Sequence", "Transaction", "Watch"]


class Client(_client.Client):
    __doc__ = _client.Client.__doc__
    _RUNTIME = EventLoop()
