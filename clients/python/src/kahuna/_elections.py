"""Elections. An election is a lock, and its leader is the holder."""

from collections.abc import Callable

from ._dispatcher import Dispatcher
from ._errors import Closed, LockLost, Unavailable, WrongCluster
from ._locks import Holder, Lock, show_lock
from ._pages import Pages
from ._values import seconds, to_bytes


class Election:
    """It comes from Client.election()."""

    def __init__(self, dispatcher: Dispatcher, name: str) -> None:
        to_bytes(name)
        self.name, self._dispatcher = name, dispatcher

    def campaign(
        self,
        about: str | None = None,
        *,
        ttl: float = 10,
        wait: float | None = None,
        on_lost: Callable[[LockLost], object] | None = None,
    ) -> Lock:
        """Returns a lock as Client.lock() does. Others see `about` while it is held."""
        return Lock(
            self._dispatcher,
            self.name,
            ttl=ttl,
            wait=wait,
            shared=False,
            about=about,
            on_lost=on_lost,
        )

    async def leader(self) -> Holder | None:
        """Returns None if nobody leads."""
        info, _ = await show_lock(self._dispatcher.call, self.name, names_waiters=False)
        return info.holders[0] if info.holders else None

    def observe(self, *, interval: float = 0.2) -> Pages[Holder | None]:
        """Yields the leader or None, now and after each change, until the client is closed.

        It reads the leader every `interval` seconds, so it may miss a shorter leadership.
        """
        return _Observer(self, seconds("interval", interval))


class _Observer(Pages[Holder | None]):
    def __init__(self, election: Election, interval: float) -> None:
        super().__init__()
        self._election, self._interval = election, interval
        self._token: int | None = None  # of the last leader that was yielded; -1: nobody

    async def _fetch(self) -> list[Holder | None]:
        if self._token is not None:
            await self._election._dispatcher.runtime.sleep(self._interval)
        try:
            leader = await self._election.leader()
        except Closed:
            self._has_ended = True
            return []
        except Unavailable as error:  # an observer that has begun outlasts an outage
            if self._token is None or isinstance(error, WrongCluster):
                raise
            return []
        earlier, self._token = self._token, leader.token if leader else -1
        return [leader] if self._token != earlier else []
