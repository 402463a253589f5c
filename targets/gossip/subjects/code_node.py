"""Runs the user's node on a simulated host, whichever of the two shapes it has."""

from __future__ import annotations

import asyncio
import copy
import functools
import inspect
import ipaddress
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.gossip.checks import rules
from fuzzfarm.targets.gossip.checks.operation_table import METHODS, NOW
from fuzzfarm.targets.gossip.checks.wording import problem
from fuzzfarm.targets.gossip.interface import OWNED, Envelope, Features
from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.binding import Binding, Role
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.world.hosts import Host
from fuzzfarm.targets.toolkit.world.loop import LIFE

ASYNCIO_SHAPE: Final = "async run()"
_PORT: Final = 1
_MADE_WITH: Final = ("host", "name", "address", "seeds", "generation", "rng", "send", "clock")
_NAME_TYPES: Final = (str, tuple, ipaddress.IPv4Address)
_PARAMETERS: Final = {
    "name": "name|node_name|local_name|node_id|id|me|self_id",
    "address": "address|addr",
    "seeds": "seeds|peers|join|others|contacts|bootstrap|neighbors|neighbours",
    "generation": "generation|incarnation|epoch",
    "rng": "rng|random|rand",
    "now": "now|now_s",
    "elapsed": "elapsed|elapsed_s|dt|delta",
    "data": "data|message|msg|payload|packet|datagram",
    "sender": "sender|source|src|peer|origin|from_|address|addr",
    "ttl": "ttl|ttl_s",
}
"""The usual names of a parameter for each role. Any other role has only its own name."""


class _Method(NamedTuple):
    """A function of the node, and the roles of its parameters."""

    function: Callable[..., Any]
    roles: Binding


@functools.lru_cache(64)  # each test case makes new nodes, and signatures are slow to read
def _roles_of(
    function: Callable[..., Any], roles: tuple[str, ...], order: tuple[str, ...], leading: int = 0
) -> Binding:
    """Match a function's parameters. Raise MisfitError if a required one has no role."""
    named = [Role(name, _PARAMETERS.get(name, ""), repeats=True) for name in roles]
    found = binding.match(function, named, order, leading)
    if found.unknown:
        name = getattr(function, "__qualname__", "the node")
        raise MisfitError(f"{name} needs the unknown argument {found.unknown[0]!r}")
    return found


def _method(node: object, operation: str, *more_roles: str, name: str = "") -> _Method:
    """Return the method for an operation, or the one with `name`. Raise MisfitError if none."""
    row = METHODS[operation]
    order = row.order
    roles = tuple(dict.fromkeys((*order, *row.roles, *more_roles, *NOW)))
    names = (name,) if name else row.guessed_names or (operation,)
    for candidate in names:
        found = getattr(node, candidate, None)
        if inspect.iscoroutinefunction(found):
            raise MisfitError(f"{type(node).__name__}.{candidate} must not be async")
        if inspect.ismethod(found):
            return _Method(found, _roles_of(found.__func__, roles, order, 1))
        if callable(found):
            return _Method(found, _roles_of(found, roles, order))
    if isinstance(node, RemoteObject):
        raise MisfitError(f"the program does not list node.{names[0]}")
    raise MisfitError(f"{type(node).__name__} has no method {names[0]}")


class _HostTime(NamedTuple):
    """The virtual time of calls that already run on their host."""

    host: Host

    @property
    def elapsed_s(self) -> float:
        return self.host.world.loop.time()

    def run(self, function: Callable[..., Any], *arguments: object) -> Any:
        return function(*arguments)


class OwnNode(asyncio.DatagramProtocol):
    """The user's node, with the clock, the timer and the socket that a node without I/O needs."""

    def __init__(
        self,
        code: Code,
        features: Features,
        host: Host,
        join: tuple[str, ...],
        secret: bytes = b"fuzzfarm",
    ) -> None:
        """Create the node. Raise MisfitError if it lacks something that its features need."""
        self._code = code
        self._features = features
        self._host = host
        self._time = _HostTime(host)
        self._network = host.world.network
        self._life = LIFE.get()
        self._has_ended = False
        node = self._node = self._create(join, secret)
        host.at_end(self._close)
        runs_itself = inspect.iscoroutinefunction(getattr(node, "run", None))
        self._is_plain = hasattr(node, "tick") or not runs_itself
        if self._is_plain:
            self._tick = _method(node, "tick")
            self._receive = _method(node, "receive")
            self._leave: _Method | None = None
            if features.leaves_within:
                self._leave = _method(node, "leave")
        # An attribute `alive` may also be a flag about the node itself.
        names = METHODS["members"].guessed_names
        views = (name for name in names if not isinstance(getattr(node, name, False), bool))
        view = next(views, "members")
        is_attribute = hasattr(node, view) and not callable(getattr(node, view))
        if is_attribute:
            self._view = _Method(functools.partial(getattr, node, view), Binding())
        else:
            self._view = _method(node, "members", name=view)
        if features.map:
            is_map = any(hasattr(node, name) for name in METHODS["set"].guessed_names)
            store = node if is_map else getattr(node, "store", node)
            self.store = _Store(self, store, features)

    @property
    def shape(self) -> str:
        """The name of the node's shape, which contracts store."""
        if self._is_plain:
            return f"tick({self._tick.roles}), receive({self._receive.roles})"
        return ASYNCIO_SHAPE

    def _create(self, join: tuple[str, ...], secret: bytes) -> Any:
        host = self._host
        factory = self._code.function
        roles = (*_MADE_WITH, "secret", *NOW)
        has_sockets = not hasattr(factory, "tick") and (
            inspect.iscoroutinefunction(getattr(factory, "run", None))
            or "host" in signatures.signature(factory).parameters
        )
        make = _roles_of(factory, roles, ("host" if has_sockets else "name", "seeds"))
        if make.takes("address"):  # the address then identifies the node
            make = _roles_of(factory, roles, ("seeds",))
        if self._features.secret and not make.takes("secret"):
            raise MisfitError("the promise `secret` needs a parameter `secret`")
        seeds = join if has_sockets else [self._name_of(address) for address in join]
        hint = make.hint("seeds").lower()
        kinds = (frozenset, set, tuple)  # "frozenset" contains "set", so it comes first
        collection = next((kind for kind in kinds if kind.__name__ in hint), list)
        values = {
            "host": host.address if "str" in make.hint("host") else host,
            "name": host.name,
            "address": host.address if has_sockets else host.name,
            "seeds": collection(seeds),
            # This outgrows an incarnation number that the node has raised itself.
            "generation": round(1000 * host.monotonic()) + host.lives,
            "rng": host.random,
            "send": self._send,
            "clock": time.time,
            "secret": secret.decode() if "str" in make.hint("secret") else secret,
        }
        self._has_seeds = make.takes("seeds")
        return self.call(_Method(factory, make), **values)

    def _close(self) -> object:
        """Close the node if it has a method for that, and return the result for awaiting."""
        self._has_ended = True
        for name in METHODS["close"].guessed_names:
            if callable(close := getattr(self._node, name, None)):
                roles = [Role(role, _PARAMETERS.get(role, "")) for role in NOW]
                return self.call(_Method(close, binding.match(close, roles)))
        return None

    def call(self, method: _Method, **values: object) -> Any:
        """Call a method from outside the world, as the host's program would."""
        outer = asyncio._get_running_loop()
        asyncio._set_running_loop(self._host.world.loop)  # the node may create a task
        try:
            return self._host.do(self._call, method, self._now() | values)
        finally:
            asyncio._set_running_loop(outer)

    def _call(
        self, method: _Method, values: Mapping[str, object], *, may_reject: bool = False
    ) -> Any:
        call = method.roles.bind(method.function, values)
        return self._code.call(call, time=self._time, may_reject=may_reject)

    def _now(self) -> dict[str, object]:
        now_s = self._host.time()
        return {"now": now_s, "now_ms": round(1000 * now_s), "elapsed": self._features.tick}

    def perform(self, operation: str) -> None:
        """Call a method that takes only the time, and send the messages that it returns."""
        self.send_all(self.call(_method(self._node, operation)))

    def probe(self) -> None:
        """Raise an exception if the results of the node's methods have another shape."""
        if self._is_plain:
            if not self._has_seeds:
                raise MisfitError("its constructor has no parameter `seeds`")
            self.perform("tick")
        else:
            self._host.world.run(0.0)
        self.members()

    def members(self) -> dict[str, bool]:
        """Return whether each known member is considered alive. A node need not list itself."""
        view = self.call(self._view)
        if isinstance(view, Iterable) and not isinstance(view, Mapping | str | bytes):
            view = list(view)
            if all(isinstance(member, _NAME_TYPES) for member in view):
                view = dict.fromkeys(map(self._name_of, view), True)
        if not isinstance(view, Mapping) or any(type(flag) is not bool for flag in view.values()):
            symptom = "the members are no names, or names with a bool"
            raise rules.RESULT_TYPES.broken(problem(symptom, shown(view)))
        return {self._host.name: True} | {self._name_of(member): view[member] for member in view}

    def _name_of(self, member: object) -> str:
        """Return the name of the host that a name or an address, with or without a port, means."""
        if isinstance(member, tuple):
            member = member[0]
        text = str(member).partition(":")[0]
        addresses = self._network.names
        if text in addresses:
            return text
        return next((name for name in addresses if addresses[name] == text), text)

    async def run(self) -> None:
        """Take part in the cluster until cancelled."""
        if not self._is_plain:
            await self._call(_Method(self._node.run, Binding()), {})
            await asyncio.Event().wait()  # `run` may only have started the node's tasks
        self._network.bind(self, (self._host.address, _PORT), None)
        try:
            await asyncio.sleep(self._features.tick * self._host.random.random())
            while True:
                self.send_all(self._call(self._tick, self._now()))
                await asyncio.sleep(self._features.tick)
        except asyncio.CancelledError:
            if self._leave is not None:
                self.send_all(self._call(self._leave, self._now()))
            raise

    def datagram_received(self, data: Any, _address: object) -> None:
        """Pass a message to a node without I/O, which may reject it."""
        values = self._now() | {"data": copy.deepcopy(data.message), "sender": data.sender}
        try:
            replies = self._call(self._receive, values, may_reject=True)
        except RejectionError as rejection:
            report = {"message": "a rejection", "exception": rejection, "life": self._life}
            self._host.world.loop.call_exception_handler(report)
            return
        if not isinstance(replies, bool):
            self.send_all(replies)

    def send_all(self, messages: object) -> None:
        """Send the messages that a method has returned."""
        for peer, message in _pairs(messages):
            self._send(peer, message)

    def _send(self, peer: str, message: object) -> None:
        if self._has_ended:  # a killed node must not announce its departure from `close`
            return
        if self._features.max_datagram and isinstance(message, bytes | bytearray | str):
            self._network.longest_bytes = max(self._network.longest_bytes, _size_of(message))
        address = self._network.names.get(peer)
        if address is None or self._network.way(self._host.address, address).refuses:
            return
        envelope = Envelope.of(self._host.name, copy.deepcopy(message))
        self._network.send((self._host.address, _PORT), (address, _PORT), envelope)


def _size_of(message: bytes | bytearray | str) -> int:
    if isinstance(message, str):
        return len(message.encode(errors="replace"))
    return len(message)


def _is_pair(item: object) -> bool:
    return isinstance(item, tuple | list) and len(item) == 2 and isinstance(item[0], str)


def _pairs(messages: Any) -> Collection[tuple[str, object]]:
    """Return a method's result as (peer, data) pairs. Raise a violation if it is something else."""
    if messages is None:
        return ()
    if isinstance(messages, Iterable) and not isinstance(messages, str | bytes):
        pairs = list(messages.items() if isinstance(messages, Mapping) else messages)
        if all(map(_is_pair, pairs)):
            return pairs
    symptom = "the messages to send are no (peer, data) pairs"
    raise rules.RESULT_TYPES.broken(problem(symptom, shown(messages)))


class _Store:
    """The user's map. Its values are text, unless `set` has the type hint `bytes` for them."""

    def __init__(self, node: OwnNode, store: object, features: Features) -> None:
        self._node = node
        timed = ("ttl",) if features.map == OWNED else ()
        self._set = _method(store, "set", *timed)
        self._get = _method(store, "get")
        self.deletes = bool(timed) or hasattr(store, "delete")
        if self.deletes:
            self._delete = _method(store, "delete")
        if timed and not self._set.roles.takes("ttl"):
            raise MisfitError("an owned map needs set(key, value, ttl)")

    def set(self, key: str, value: bytes, ttl_s: float | None = None) -> None:
        takes_bytes = "bytes" in self._set.roles.hint("value")
        given = value if takes_bytes else value.decode()
        self._spread(self._node.call(self._set, key=key, value=given, ttl=ttl_s))

    def delete(self, key: str) -> None:
        try:
            self._spread(self._node.call(self._delete, key=key))
        except KeyError as error:
            if error.args != (key,):
                raise

    def get(self, key: str) -> bytes | None:
        try:
            value = self._node.call(self._get, key=key)
        except KeyError as error:
            if error.args != (key,):
                raise
            return None
        if value is None or isinstance(value, bytes):
            return value
        return str(value).encode()

    def _spread(self, result: object) -> None:
        """Send the messages of a write, which may instead return a version or a flag."""
        if isinstance(result, list) or inspect.isgenerator(result):
            self._node.send_all(result)
