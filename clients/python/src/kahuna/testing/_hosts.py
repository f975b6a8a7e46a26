"""The names that an application may use, and the nodes for which they stand."""

import ipaddress
import re
from collections.abc import Iterable, Mapping

from ._failures import SimulationError

PORTS = {2073: "native", 6379: "Redis", 8081: "HTTP", 2379: "etcd"}
LOCALHOST, LOOPBACK, HOSTNAME = "localhost", "127.0.0.1", "simulated"
_LOCAL = (LOCALHOST, LOOPBACK, HOSTNAME, "::1", "::", "0.0.0.0", "")
_PORTS_OF_KAHUNA_LOCAL = {2073: 2073, 2074: 6379, 8081: 8081, 2379: 2379}  # each node adds 10
_FIRST_ADDRESS = ipaddress.ip_address("198.18.0.1")  # RFC 2544 reserves these for tests
HostsOption = Mapping[str, str] | Iterable[str]


def _normal(name: str) -> str:
    if not name.startswith("/"):
        name = name.lower().removesuffix(".").removeprefix("::ffff:")
    return LOCALHOST if name in _LOCAL else name


def _split(text: object) -> tuple[str, int]:
    """The port is 0 if the text has none."""
    pattern = r"(/.+|[\w.-]+|\[[\w:.]+\])(?::(\d{1,5}))?"
    if not isinstance(text, str) or not (found := re.fullmatch(pattern, text.strip())):
        raise SimulationError(f"hosts has {text!r}; write 'name' or 'name:port', without a scheme")
    return _normal(found[1].strip("[]")), int(found[2] or 0)


class Hosts:
    def __init__(self, option: HostsOption, nodes: int) -> None:
        if not isinstance(option, Mapping):
            option = dict.fromkeys([option] if isinstance(option, str) else option, LOCALHOST)
        if nodes not in range(1, 8):
            raise SimulationError(f"nodes is {nodes!r}; pass a number from 1 to 7")
        self._nodes = [f"n{number}" for number in range(1, nodes + 1)]
        self._routes = {
            (LOCALHOST, first + 10 * index): (
                self._nodes[index % nodes] if index else LOCALHOST,
                port,
            )
            for first, port in _PORTS_OF_KAHUNA_LOCAL.items()
            for index in range(3)
        }
        self._routes |= {_split(name): _split(target) for name, target in option.items()}
        for target, _ in self._routes.values():
            if target != LOCALHOST and target not in self._nodes:
                known = ", ".join(self._nodes)
                raise SimulationError(f"hosts maps a name to {target}; use localhost or {known}")
        names = [*self._nodes, *sorted({name for name, _ in self._routes} - {LOCALHOST})]
        self._names = {str(_FIRST_ADDRESS + index): name for index, name in enumerate(names)}
        self._addresses = {name: at for at, name in self._names.items()} | {LOCALHOST: LOOPBACK}

    def address_of(self, name: str) -> str | None:
        try:
            return str(ipaddress.ip_address(name))
        except ValueError:
            return self._addresses.get(_normal(name))

    def name_of(self, host: str) -> str:
        return self._names.get(_normal(host), _normal(host))

    def route(self, name: str, port: int) -> tuple[str, int]:
        target, target_port = self._routes.get((name, port), self._routes.get((name, 0), (name, 0)))
        return target, target_port or port

    def is_cluster(self, target: str, port: int) -> bool:
        return port in PORTS and (target == LOCALHOST or target in self._nodes)

    def has_port(self, port: int) -> bool:
        """Whether the port means the cluster, at any name."""
        return port in PORTS or any(
            port == its and self.is_cluster(*target) for (_, its), target in self._routes.items()
        )

    def node_for(self, target: str, machine: int) -> str:
        """`localhost` spreads the processes over the nodes."""
        return (
            self._nodes[max(machine - 1, 0) % len(self._nodes)] if target == LOCALHOST else target
        )

    def advice(self, name: str, port: int = 6379) -> str:
        ports = ", ".join(f"{number} ({protocol})" for number, protocol in PORTS.items())
        option = [name] if port in PORTS else {f"{name}:{port}" if port else name: "localhost:6379"}
        return (
            f"The simulated cluster is localhost, at the ports {ports}. If the application means "
            f"that cluster, write @simulate(hosts={option}). For another service, start a "
            "server inside the test, and name it as in hosts={'payments:80': 'localhost:9000'}"
        )
