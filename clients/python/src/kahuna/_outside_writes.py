"""The writes that a transaction's body makes outside of its transaction.

Such a write may wait for the transaction's own claims. Renewing them would block both until the
timeout, so the claims lapse while it waits.
"""

from contextvars import ContextVar

# The times at which the open writes of the running body began. None: no claims are renewed.
OUTSIDE_WRITES: ContextVar[list[float] | None] = ContextVar("kahuna_outside_writes", default=None)
