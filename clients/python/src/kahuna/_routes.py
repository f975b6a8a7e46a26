"""Remembers which endpoint leads which positions. A wrong route costs a hop, never an answer.

The client uses only its endpoints, since the addresses that nodes advertise may be out of reach.
"""

from bisect import bisect_left, bisect_right
from operator import attrgetter

from ._positions import bucket_of, bucket_start, position_of
from ._protocol import Kind
from ._schema import Request, Route
from ._values import to_text

AVOIDED_S = 5.0  # other nodes may name a failed leader for a while
_OF_ANY_NODE = {Kind.TIMESTAMP, Kind.HOLD, Kind.LIST, Kind.WATCH, Kind.SCRIPT}
_START = attrgetter("start")


class Routes:
    """Its owner serializes the calls."""

    def __init__(self, endpoints: list[str], ephemeral: bool) -> None:
        self._endpoints, self._ephemeral = endpoints, ephemeral
        self._routes: list[Route] = []  # ascending, without overlaps
        self._nodes: dict[str, int] = {}  # of the endpoints that have answered
        self._avoided_until: dict[str, float] = {}

    def on_connected(self, endpoint: str, node: int) -> None:
        self._nodes[endpoint] = node

    def on_failure(self, endpoint: str, now: float) -> None:
        self._avoided_until[endpoint] = now + AVOIDED_S
        # The next leader sends no route with its own answers, so the old routes would stay.
        node = self._nodes.get(endpoint)
        self._routes = [
            each
            for each in self._routes
            if each.leader != node and to_text(each.address) != endpoint
        ]

    def following(self, endpoint: str, now: float) -> str:
        """The next endpoint, if possible one that has not failed lately."""
        at = self._endpoints.index(endpoint)
        others = self._endpoints[at + 1 :] + self._endpoints[:at]
        return min(
            others, key=lambda each: self._avoided_until.get(each, now) > now, default=endpoint
        )

    def learn(self, route: Route) -> None:
        if len(self._endpoints) == 1 or not route.start:
            return
        first = bisect_right(self._routes, route.start, key=_START)
        if first and _reaches(self._routes[first - 1], route.start):
            first -= 1
        end = bisect_left(self._routes, route.end, key=_START) if route.end else None
        self._routes[first:end] = [route]

    def find(self, request: Request, now: float) -> str | None:
        if not self._routes or request.kind in _OF_ANY_NODE:
            return None
        if request.kind == Kind.RANGE:
            position = bucket_start(request.key)
        elif self._ephemeral:
            position = bucket_start(bucket_of(request.key))
        else:
            position = position_of(request.key)
        after = bisect_right(self._routes, position, key=_START)
        route = self._routes[after - 1]
        if not after or not route.leader or not _reaches(route, position):
            return None
        usable = [each for each in self._endpoints if self._avoided_until.get(each, now) <= now]
        for endpoint in usable:
            if self._nodes.get(endpoint) == route.leader or endpoint == to_text(route.address):
                return endpoint
        # An endpoint may name its node in another way. Its handshake shows that.
        return next((each for each in usable if each not in self._nodes), None)


def _reaches(route: Route, position: bytes) -> bool:
    return not route.end or position < route.end
